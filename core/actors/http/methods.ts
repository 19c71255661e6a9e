/** The methods of an actor type that HTTP may call, and how its hosts publish them. */
import { GrapevineError } from "../../errors.ts";
import { ACTOR_HTTP_TAG, type InstanceView, type ServiceView } from "../../view.ts";

/** They are a path segment that needs no escapes. */
const METHOD = /^[A-Za-z_$][\w$]{0,127}$/;
const LIST_CHARS_MAX = 1_024;
/** The longest value of a tag in the directory. */
const TAG_CHARS_MAX = 256;

type Tags = InstanceView["tags"];

/** Throws invalid_argument. */
export function checkHttpMethods(type: string, methods: unknown): readonly string[] {
  const refuse = (why: string) => new GrapevineError("invalid_argument", `${type}: http ${why}`);
  if (!Array.isArray(methods)) throw refuse("is a list of names of methods");
  const at = methods.findIndex((name) => typeof name !== "string" || !METHOD.test(name));
  if (at >= 0)
    throw refuse(`lists ${String(methods[at])}; names consist of letters, digits, _ and $`);
  const names = [...new Set<string>(methods)];
  if (names.join().length <= LIST_CHARS_MAX) return names;
  throw refuse(`lists too many methods; their names may have ${LIST_CHARS_MAX} characters in all`);
}

export function httpTags(methods: readonly string[] = []): Tags {
  const list = methods.join();
  const tags: Record<string, string> = {};
  for (let part = 0; part * TAG_CHARS_MAX < list.length; part += 1) {
    tags[tagOf(part)] = list.slice(part * TAG_CHARS_MAX, (part + 1) * TAG_CHARS_MAX);
  }
  return tags;
}

function tagOf(part: number): string {
  return part === 0 ? ACTOR_HTTP_TAG : `${ACTOR_HTTP_TAG}-${part}`;
}

function listedBy({ tags }: InstanceView): readonly string[] {
  let list = "";
  for (let part = 0; tags[tagOf(part)] !== undefined; part += 1) list += tags[tagOf(part)];
  return list === "" ? [] : list.split(",");
}

const known = new WeakMap<ServiceView, readonly string[]>();

/** Those that all hosts list: any of them may own a key, and the others may not validate their input. */
export function httpMethodsOf(service: ServiceView): readonly string[] {
  let methods = known.get(service);
  if (methods === undefined) {
    const [first = [], ...others] = service.instances.map(listedBy);
    methods = first.filter((name) => others.every((list) => list.includes(name)));
    known.set(service, methods);
  }
  return methods;
}
