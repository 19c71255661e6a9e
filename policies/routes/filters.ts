/** The compiled filters of a rule or of one of its backends. */
import type { HeaderEdit } from "../../core/http/header-edits.ts";
import { fieldText, targetText } from "../../core/http/syntax.ts";
import type { Backend } from "../../core/router/routing.ts";
import type { Random } from "../../core/seams.ts";
import type {
  Filter,
  HeaderModifier,
  PathModifier,
  RequestMirror,
  RequestRedirect,
} from "../documents/filters.ts";
import type { ResolveBackend } from "./backends.ts";
import { Cors } from "./cors.ts";
import { Split } from "./split.ts";

export interface Filters {
  /** Set if a filter cannot be applied. Requests then fail, because filters must not be skipped. */
  readonly problem: string | undefined;
  readonly cors: Cors | undefined;
  readonly redirect: RequestRedirect | undefined;
  readonly rewrite: { readonly hostname?: string; readonly path?: PathModifier } | undefined;
  readonly requestEdits: readonly HeaderEdit[];
  readonly responseEdits: readonly HeaderEdit[];
  readonly mirrors: readonly Mirror[];
}

export function readFilters(
  specs: readonly Filter[] = [],
  resolve: ResolveBackend,
  random: Random,
): Filters {
  const only = <Key extends keyof Filter>(key: Key) => specs.find((spec) => spec[key])?.[key];
  const cors = only("cors");
  const mirrors = specs.flatMap(({ requestMirror }) => requestMirror ?? []);
  const unknown = specs.find(({ type }) => !SUPPORTED.includes(type));
  return {
    problem: unknown && `this version does not support the filter ${unknown.type}`,
    cors: cors && new Cors(cors),
    redirect: withEncodedPath(only("requestRedirect")),
    rewrite: withEncodedPath(only("urlRewrite")),
    requestEdits: editsOf(only("requestHeaderModifier")),
    responseEdits: editsOf(only("responseHeaderModifier")),
    // A mirror with an invalid reference is omitted; the route's status reports it.
    mirrors: mirrors.flatMap((mirror) => {
      const to = resolve(mirror.backendRef);
      return to === undefined ? [] : [new Mirror(to, mirror, random)];
    }),
  };
}

export const SUPPORTED: readonly string[] = [
  "RequestHeaderModifier",
  "ResponseHeaderModifier",
  "RequestMirror",
  "RequestRedirect",
  "URLRewrite",
  "CORS",
];

function editsOf({ set = [], add = [], remove = [] }: HeaderModifier = {}): readonly HeaderEdit[] {
  return [
    ...set.map(({ name, value }) => editOf("set", name, value)),
    ...add.map(({ name, value }) => editOf("add", name, value)),
    ...remove.map((name): HeaderEdit => ({ kind: "remove", name, value: "" })),
  ];
}

function editOf(kind: "set" | "add", name: string, value: string): HeaderEdit {
  return { kind, name, value: fieldText(value) };
}

function withEncodedPath<Spec extends { readonly path?: PathModifier }>(spec: Spec | undefined) {
  if (spec?.path === undefined) return spec;
  const { replaceFullPath = "", replacePrefixMatch = "" } = spec.path;
  const path = {
    ...spec.path,
    replaceFullPath: targetText(replaceFullPath),
    replacePrefixMatch: targetText(replacePrefixMatch),
  };
  return { ...spec, path };
}

/** Selects an exact share of the requests. */
class Mirror {
  readonly to: Backend;
  readonly #split: Split<boolean>;

  constructor(to: Backend, { percent, fraction }: RequestMirror, random: Random) {
    const copied = fraction?.numerator ?? percent ?? 100;
    const all = fraction?.denominator ?? 100;
    this.to = to;
    this.#split = new Split([true, false], [copied, all - copied], random);
  }

  takesNext(): boolean {
    return this.#split.next() === true;
  }
}
