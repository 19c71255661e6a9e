/** Everything that capture needs privileges for: entering namespaces, their sockets and their rules. */
import { closeSync } from "node:fs";
import { CallerSockets } from "./caller-sockets.ts";
import { CaptureStart } from "./capture-start.ts";
import { forgetConnections } from "./conntrack.ts";
import {
  CAPTURE_PORT,
  FIRST_DNS_PORT,
  HOST_NAMESPACE,
  type NamespaceRules,
  type ParentRequest,
  RELAY_PORT,
  RESOLVERS_MAX,
} from "./contract.ts";
import { LoadedTable } from "./loaded-table.ts";
import {
  currentAddresses,
  isNamespace,
  openNamespace,
  surveyNamespaces,
  within,
} from "./namespaces.ts";
import { NftablesSession } from "./nftables.ts";
import { type Exposure, PublishedGuard } from "./published-guard.ts";
import { captureTable, guardTable, ownedDnsTable, TABLES, targetSets } from "./rules.ts";
import { bindLoopback, createForwardingSocket, type SocketKind } from "./sockets.ts";

/** What the agent may ask for: this host's namespace, those that `adopt` was given, or any. */
export type Scope = "host" | "containers" | "node";

export interface Outcome {
  readonly value?: unknown;
  /** The caller closes them. */
  readonly descriptors?: readonly number[];
}

interface Entered {
  readonly descriptor: number;
  readonly table: LoadedTable;
  /** Only containers have it. */
  readonly start: CaptureStart | undefined;
}

export class Privileged {
  readonly #scope: Scope;
  /** By path. */
  readonly #entered = new Map<string, Entered>();
  #targets = targetSets([]);
  readonly #callerSockets = new CallerSockets();
  #guard: LoadedTable | undefined;
  #hostDns: { readonly session: NftablesSession; readonly text: string } | undefined;
  readonly #published: PublishedGuard | undefined;

  /** `engine`: whose containers are captured. */
  constructor(scope: Scope, engine?: "docker" | "podman") {
    this.#scope = scope;
    this.#published = engine && new PublishedGuard(TABLES[engine]);
  }

  /** Lets the agent name this namespace by `path`, until `abandon`. Takes over the descriptor. */
  adopt(path: string, descriptor: number): Entered {
    const table = new LoadedTable(descriptor, TABLES.capture);
    const isContainer = this.#scope === "containers";
    const hasRules = isContainer && table.exists();
    const start = isContainer ? new CaptureStart(descriptor, hasRules) : undefined;
    const entered = { descriptor, table, start };
    this.#entered.set(path, entered);
    // What an earlier agent has guarded stays so until this one has got to it.
    if (hasRules) this.#published?.note(path, table.readPorts("guarded"));
    return entered;
  }

  /** Resolves once the adopted container's lookups are captured. */
  async whenCaptured(path: string): Promise<void> {
    await this.#entered.get(path)?.start?.captured;
  }

  /** For all adopted namespaces. */
  expose(exposures: readonly Exposure[]): void {
    this.#published?.expose(exposures);
  }

  /** Removes the rules. An open descriptor would keep the namespace of a deleted container alive. */
  abandon(path: string): void {
    const entered = this.#entered.get(path);
    if (entered === undefined) return;
    this.#entered.delete(path);
    this.#published?.note(path, []);
    entered.start?.withdraw();
    try {
      if (entered.table.remove() && this.#scope === "node")
        within(entered.descriptor, forgetConnections);
    } finally {
      closeSync(entered.descriptor);
    }
  }

  /** Throws if the request is invalid, not permitted, or fails. */
  handle(request: ParentRequest): Outcome {
    switch (request.kind) {
      case "targets":
        this.#targets = targetSets(request.targets, request.refused);
        return {};
      case "load":
        return { value: this.#load(request.path, request.rules, request.verify) };
      case "unload":
        this.#unload(request.path);
        return {};
      case "guard":
        this.#permit(this.#scope === "node", "guarding addresses");
        this.#guard ??= new LoadedTable(openNamespace(HOST_NAMESPACE), TABLES.guard);
        if (request.addresses.length === 0 && !request.closed?.length) this.#guard.remove();
        else this.#guard.load(guardTable(request.addresses, request.closed), true);
        return {};
      case "caller":
        this.#permit(this.#scope === "node", "calling from another address");
        return { descriptors: [this.#callerSockets.open(request.path, request.address)] };
      case "survey":
        this.#permit(this.#scope === "node", "listing namespaces");
        return { value: surveyNamespaces(request.folder, new Set(request.known)) };
      default:
        return within(this.#enter(request.path).descriptor, () => handleWithin(request));
    }
  }

  #load(path: string, rules: NamespaceRules, verify: boolean): boolean {
    const isHost = this.#scope === "host";
    const isGuarding = rules.guardedPorts.length > 0 || rules.openPorts !== undefined;
    this.#permit(!isHost || !isGuarding, "guarding the host's ports");
    const { table, start } = this.#enter(path);
    table.load(captureTable(rules, this.#targets, !isHost), verify);
    if (isHost) this.#redirectHostDns(rules.isCapturing ? rules.resolvers : []);
    this.#published?.guard(path, rules.guardedPorts, verify);
    if (rules.isCapturing && rules.resolvers.length > 0) return start?.announce() ?? false;
    start?.withdraw();
    return false;
  }

  #unload(path: string): void {
    // The watcher of the engine decides when a container's namespace is given up.
    if (this.#scope === "containers") {
      this.#entered.get(path)?.start?.withdraw();
      this.#entered.get(path)?.table.remove();
      this.#published?.guard(path, [], false);
    } else if (this.#scope === "host" || this.#entered.has(path) || isNamespace(path)) {
      this.#enter(path);
      this.#redirectHostDns([]);
      this.abandon(path);
    }
  }

  /** A host must keep resolving names when its agent is gone. */
  #redirectHostDns(resolvers: readonly string[]): void {
    const text = resolvers.length === 0 ? "" : ownedDnsTable(resolvers);
    if (text === (this.#hostDns?.text ?? "")) return;
    this.#hostDns?.session.close();
    this.#hostDns = undefined;
    if (text === "") return;
    const session = new NftablesSession();
    try {
      session.run(text);
      this.#hostDns = { session, text };
    } catch (error) {
      session.close();
      throw error;
    }
  }

  #enter(path: string): Entered {
    const known = this.#entered.get(path);
    if (known !== undefined) return known;
    const isOwn = this.#scope === "host" && path === HOST_NAMESPACE;
    this.#permit(this.#scope === "node" || isOwn, `entering ${path}`);
    return this.adopt(path, openNamespace(path));
  }

  #permit(isPermitted: boolean, what: string): void {
    if (!isPermitted) throw new Error(`${what} is not permitted to this agent`);
  }
}

function handleWithin(request: ParentRequest): Outcome {
  switch (request.kind) {
    case "addresses":
      return { value: currentAddresses() };
    case "forwarder":
      return { descriptors: [createForwardingSocket(request)] };
    case "listen":
    case "relay":
      return bindAll(request.kind === "relay" ? RELAY_PORT : CAPTURE_PORT, [
        { isTcp: true, isIPv6: false },
        { isTcp: true, isIPv6: true, isOptional: true },
      ]);
    case "resolver": {
      const { index, isIPv6 } = request;
      if (!(index >= 0 && index < RESOLVERS_MAX)) throw new Error(`no resolver ${index}`);
      return bindAll(FIRST_DNS_PORT + index, [
        { isTcp: true, isIPv6 },
        { isTcp: false, isIPv6 },
      ]);
    }
    default:
      throw new Error("unknown request");
  }
}

function bindAll(port: number, kinds: readonly (SocketKind & { isOptional?: boolean })[]): Outcome {
  const descriptors: number[] = [];
  for (const kind of kinds) {
    try {
      descriptors.push(bindLoopback(kind, port));
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException;
      if (kind.isOptional === true && code === "EAFNOSUPPORT") continue;
      for (const each of descriptors) closeSync(each);
      throw new Error(`cannot listen on port ${port} in the namespace: ${message}`, { cause });
    }
  }
  return { descriptors };
}
