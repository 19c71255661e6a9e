/**
 * The history of a policy, on any agent. One that joined later, or was away, asks others for the
 * versions that it lacks. It needs no trust in them: the version in force names their hashes.
 */
import { decode, encode } from "../../core/codec.ts";
import type { PolicyKey, PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { MemberView } from "../../core/view.ts";
import { type PolicyStatement, readPolicy } from "../../membership/policies/statement.ts";
import type { PolicyVersion } from "../../observe/contract.ts";
import { isSecret } from "../policies/changes.ts";
import { changeBy, HISTORY_VERSIONS_MAX, type PolicyHistory } from "../policies/history.ts";
import { withoutSeals } from "../policies/secrets.ts";
import { type IsRevoked, signatureOf } from "../policies/signature.ts";
import { type Asker, ask, forEachPeer, peersOf } from "./ask.ts";

const KIND = "policy-versions";
/** A call of a link has room for 256 KiB. */
const ANSWER_BYTES_MAX = 224 * 1024;
const ASKED_MAX = 32;

export interface ObjectHistory {
  /** The version in force first. `object` is null for a deletion. */
  readonly versions: readonly (PolicyVersion & { readonly object: PolicyObject | null })[];
  /** How many of the last versions no agent has provided. */
  readonly missing: number;
}

export interface VersionSources {
  readonly asker: Asker;
  readonly history: PolicyHistory;
  readonly isRevoked: IsRevoked;
  /** Whether its signatures and certificates were valid when it was accepted. */
  readonly isGenuine: (statement: PolicyStatement) => boolean;
}

export class PolicyVersions {
  readonly #sources: VersionSources;

  constructor(sources: VersionSources) {
    this.#sources = sources;
  }

  async of(key: PolicyKey): Promise<ObjectHistory> {
    const { asker } = this.#sources;
    // Those that have run longest have seen most.
    const peers = peersOf(asker.view()).peers.sort((one, other) => one.epoch - other.epoch);
    await forEachPeer(peers.slice(0, ASKED_MAX), async (peer) => {
      for (let isUseful = true; isUseful; ) isUseful = await this.#fetch(key, peer);
    });
    return this.#known(key);
  }

  #known(key: PolicyKey): ObjectHistory {
    const { history, isRevoked } = this.#sources;
    const statements = history.versions(key);
    const replaced = new Set(statements.flatMap(({ basis }) => basis));
    const versions = statements.map((statement, at) => {
      const { object, basis, hash } = statement;
      const former = statements.find((each) => each.hash === basis[0]);
      return {
        ...signatureOf(statement, isRevoked),
        change: changeBy(statement, former),
        state: at === 0 ? "current" : replaced.has(hash) ? "replaced" : "conflict",
        replaces: basis[0] ?? null,
        object: object !== null && isSecret(key) ? withoutSeals(object) : object,
      } as const;
    });
    return { versions, missing: history.missing(key).length };
  }

  /** The answer to another agent; undefined if it asks for something else. */
  answer({ kind, hashes }: Record<string, unknown>): Uint8Array | undefined {
    if (kind !== KIND || !Array.isArray(hashes)) return undefined;
    const messages: Uint8Array[] = [];
    let bytes = 0;
    for (const hash of hashes.slice(0, HISTORY_VERSIONS_MAX)) {
      const message = typeof hash === "string" && this.#sources.history.find(hash)?.message;
      if (!message) continue;
      bytes += message.length;
      if (bytes > ANSWER_BYTES_MAX) break;
      messages.push(message);
    }
    return encode({ messages });
  }

  /** Resolves with whether the peer had something new. */
  async #fetch(key: PolicyKey, peer: MemberView): Promise<boolean> {
    const { asker, history, isGenuine } = this.#sources;
    const hashes = history.missing(key);
    if (hashes.length === 0) return false;
    const { reply } = await ask(asker, peer, { kind: KIND, hashes });
    const fields = reply && decode(reply);
    const messages = isRecord(fields) ? fields["messages"] : undefined;
    for (const message of Array.isArray(messages) ? messages.slice(0, hashes.length) : []) {
      const statement = message instanceof Uint8Array ? readPolicy(new Uint8Array(message)) : "";
      if (typeof statement === "string" || !hashes.includes(statement.hash)) continue;
      if (isGenuine(statement)) history.keep(statement);
    }
    return history.missing(key).length < hashes.length;
  }
}
