/**
 * Adapts the agent's database to its users: registrations, and data learned from other agents,
 * which only speeds up the next start.
 */

import { parseServiceName } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { NodeId } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { PolicyStore } from "../../membership/policies/policy-store.ts";
import { readKeptPolicy } from "../../membership/policies/statement.ts";
import type { KnownPeer, StoredState } from "../../node/contract.ts";
import { decidingFormat, FORMAT_MAX, storedFormatOf } from "../../policies/stored-format.ts";
import type { PolicyFormats } from "../../transport/storage/policy-table.ts";
import type { AgentState } from "../../transport/storage/state.ts";
import type { RegistrationStore } from "../registrations/store.ts";

/** The log names this many of the objects that raise the format. */
const REASONS_MAX = 20;

/** `tell` receives a line for the log whenever the objects that prevent a rollback change. */
export function policyFormats(tell: (message: string) => void): PolicyFormats {
  let told = "";
  const of = (messages: readonly Uint8Array[]) => {
    // Replaced versions are deleted later than their successors are stored.
    const store = new PolicyStore();
    const statements = messages.map(readKeptPolicy).filter((each) => typeof each !== "string");
    for (const statement of decidingFormat(statements)) {
      if (store.noveltyOf(statement) === "new") store.put(statement);
    }
    const inForce = [...store.objects()].map(([current]) => current as PolicyDocument);
    const { format, reasons } = storedFormatOf(inForce);
    const more = reasons.length > REASONS_MAX ? [`${reasons.length - REASONS_MAX} more`] : [];
    const why = [...reasons.slice(0, REASONS_MAX), ...more].join("; ");
    if (why !== told) {
      const effect = why === "" ? "open again" : `refuse, because they would ignore that ${why}`;
      tell(`the data directory has format ${format}, which older releases ${effect}`);
    }
    told = why;
    return format;
  };
  return { max: FORMAT_MAX, of };
}

/** The guard of a Unix socket is stored beside its registration: older releases refuse unknown fields. */
export function registrationStore(state: AgentState): RegistrationStore {
  const guards = new Map(Object.entries(state.socketGuards()));
  const keepGuard = async (key: string, within: string | undefined) => {
    if (guards.get(key) === within) return;
    const former = guards.get(key);
    const set = (value: string | undefined) =>
      value === undefined ? guards.delete(key) : guards.set(key, value);
    set(within);
    await state.putSocketGuards(Object.fromEntries(guards)).catch((error: unknown) => {
      set(former);
      throw error;
    });
  };
  return {
    put: async (key, value) => {
      const { within, ...document } = value as { readonly within?: string };
      // In this order, a crash in between never leaves a socket without its guard.
      if (within !== undefined) await keepGuard(key, within);
      await state.putRegistration(registrationKey(key), document);
      await keepGuard(key, within);
    },
    delete: async (key) => {
      await state.deleteRegistration(registrationKey(key));
      await keepGuard(key, undefined);
    },
    all: () =>
      state.registrations().map(({ namespace, name, id, document }) => {
        const key = `${namespace}/${name}/${id}`;
        const within = guards.get(key);
        return [
          key,
          within === undefined ? document : { ...(document as object), within },
        ] as const;
      }),
  };
}

function registrationKey(key: string) {
  const slash = key.lastIndexOf("/");
  const service = parseServiceName(key.slice(0, slash));
  if (service === undefined) throw new Error(`assertion failed: ${key} is not a registration key`);
  return { ...service, id: key.slice(slash + 1) };
}

/** The last known addresses and directory statements of other agents. */
export class MeshCache {
  readonly #state: AgentState;
  readonly #self: NodeId;
  readonly #binds = new Map<NodeId, string>();
  /** How to delete each entry that is being restored. */
  readonly #lent = new Map<Uint8Array, () => void>();

  constructor(state: AgentState, self: NodeId) {
    this.#state = state;
    this.#self = self;
    for (const { id, bind } of state.knownPeers()) this.#binds.set(id, bind);
  }

  peers(): readonly KnownPeer[] {
    return [...this.#binds].map(([id, bind]) => ({ id, bind }));
  }

  /** Lends what is on disk to `restore`, which may `discard` parts of it. */
  lend(restore: (stored: StoredState) => void): void {
    const state = this.#state;
    const policies = state.policies().map(({ hash, bytes }) => {
      this.#lent.set(bytes, () => state.keepPolicy(hash, undefined));
      return bytes;
    });
    const documents = state.documents().map((document) => {
      this.#lent.set(document.bytes, () => state.deleteDocument(document));
      return document.bytes;
    });
    restore({ policies, documents, peers: this.peers() });
    this.#lent.clear();
  }

  discard(message: Uint8Array): void {
    this.#lent.get(message)?.();
  }

  keepStatement(owner: NodeId, message: Uint8Array, part: number): void {
    if (owner !== this.#self) this.#state.putDocument({ owner, part }, message);
  }

  forget(owner: NodeId): void {
    this.#binds.delete(owner);
    this.#state.forgetOwner(owner);
  }

  /** Stores new and changed addresses of live members. */
  onView(view: MeshView, wallMs: number): void {
    for (const { id, bind, state, self } of view.members.values()) {
      if (self || bind === "" || state !== "alive" || this.#binds.get(id) === bind) continue;
      this.#binds.set(id, bind);
      this.#state.putKnownPeer({ id, bind, lastSeen: wallMs });
    }
  }
}
