/**
 * The history of a policy, on any agent. One that joined later, or was away, asks others for the
 * versions that it lacks. It needs no trust in them: the version in force names their hashes.
 */
import { decode, encode } from "../../core/codec.ts";
import type { PolicyKey, PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { MemberView } from "../../core/view.ts";
import { type PolicyStatement, readPolicy } from "../../membership/policies/statement.ts";
import type { PolicyVersion, Unheard } from "../../observe/contract.ts";
import { isSecret } from "../policies/changes.ts";
import { changeBy, HISTORY_VERSIONS_MAX, type PolicyHistory } from "../policies/history.ts";
import { withoutSeals } from "../policies/secrets.ts";
import { type IsRevoked, signatureOf } from "../policies/signature.ts";
import { livePeers, type Queries } from "../queries/queries.ts";

const KIND = "policy-versions";
/** A call of a link has room for 256 KiB. */
const ANSWER_BYTES_MAX = 224 * 1024;
const HISTORY_ASKED_MAX = 32;

/** Unheard agents are listed only if versions are missing. */
export interface ObjectHistory extends Unheard {
  /** The version in force first. `object` is null for a deletion. */
  readonly versions: readonly (PolicyVersion & { readonly object: PolicyObject | null })[];
  /** How many of the last versions no agent has provided. */
  readonly missing: number;
}

export interface VersionSources {
  readonly queries: Queries;
  readonly history: PolicyHistory;
  readonly isRevoked: IsRevoked;
  /** Whether its signatures and certificates were valid when it was accepted. */
  readonly isGenuine: (statement: PolicyStatement) => boolean;
}

export class PolicyVersions {
  readonly #sources: VersionSources;

  constructor(sources: VersionSources) {
    this.#sources = sources;
    sources.queries.handle(KIND, ({ hashes }) => this.#answer(hashes));
  }

  async of(key: PolicyKey): Promise<ObjectHistory> {
    const { queries, history } = this.#sources;
    const { silent, notAsked } = await queries.askAll({
      // Those that have run longest have seen most.
      peers: livePeers(queries.view()).sort((one, other) => one.epoch - other.epoch),
      askedMax: HISTORY_ASKED_MAX,
      ask: (peer) => this.#fetch(key, peer),
    });
    const versions = this.#known(key);
    const missing = history.missing(key).length;
    if (missing === 0) return { versions, missing, silent: [], notAsked: [] };
    return { versions, missing, silent, notAsked };
  }

  #known(key: PolicyKey): ObjectHistory["versions"] {
    const { history, isRevoked } = this.#sources;
    const statements = history.versions(key);
    const replaced = new Set(statements.flatMap(({ basis }) => basis));
    return statements.map((statement, at) => {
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
  }

  #answer(hashes: unknown): Uint8Array | undefined {
    if (!Array.isArray(hashes)) return undefined;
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

  /** Asks as long as the peer has something new. Resolves with undefined if it stops answering. */
  async #fetch(key: PolicyKey, peer: MemberView): Promise<true | undefined> {
    const { queries, history, isGenuine } = this.#sources;
    const hashes = history.missing(key);
    if (hashes.length === 0) return true;
    const { reply } = await queries.ask(peer, { kind: KIND, hashes });
    const fields = reply && decode(reply);
    const messages = isRecord(fields) ? fields["messages"] : undefined;
    if (!Array.isArray(messages)) return undefined;
    for (const message of messages.slice(0, hashes.length)) {
      const statement = message instanceof Uint8Array ? readPolicy(new Uint8Array(message)) : "";
      if (typeof statement === "string" || !hashes.includes(statement.hash)) continue;
      if (isGenuine(statement)) history.keep(statement);
    }
    return history.missing(key).length < hashes.length ? await this.#fetch(key, peer) : true;
  }
}
