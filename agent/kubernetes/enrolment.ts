/** A node's side of enrolment: it shows a bridge the token of its agent's pod. Its key stays on the node. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { maySpeakFor, permits } from "../../core/trust/certificate.ts";
import type { WallMillis } from "../../core/types.ts";
import { backoffMs } from "../../membership/detector/backoff.ts";
import type { Prover } from "../../membership/trust/attestor.ts";
import { Credentials } from "../../membership/trust/credentials.ts";
import type { Refusal } from "../../membership/trust/messages.ts";
import { obtainCertificate } from "../../membership/trust/obtain.ts";
import type { TrustLoop } from "../../membership/trust/trust-loop.ts";
import { SystemClock } from "../../transport/clock.ts";
import { systemRandom } from "../../transport/entropy.ts";
import { HostFiles } from "../../transport/identity/host-files.ts";
import { KeySigner, KeyVerifier } from "../../transport/identity/signing.ts";
import type { KubernetesApi } from "../../transport/kubernetes/api.ts";
import { follow } from "../../transport/kubernetes/follow.ts";
import type { AgentConfig } from "../config/config.ts";
import { exchangeOf } from "../identity/enrol.ts";
import { meshOf } from "../identity/trust.ts";
import {
  agentNameOf,
  clusterOf,
  type DataObject,
  isBridgeOf,
  isGatewayNode,
  type PublishedTrust,
  readTrustMap,
  TOKEN_METHOD,
  TRUST_MAP,
} from "./installation.ts";
import type { KubernetesObject } from "./objects.ts";
import type { PodRights } from "./rights.ts";

const FIRST_RETRY_MS = 200;
const RETRY_MS_MAX = 5_000;
/** A right that the bridge keeps withholding must not make it sign all day. */
const RENEWAL_PAUSE_MS_MAX = 60_000;
const CHECK_MS = 25;
/** An agent with a valid certificate waits no longer for the API server. */
const LOOKUP_MS = 2_000;
const FORMER_PREFIX = "former-";

export interface EnrolmentOptions {
  readonly api: KubernetesApi;
  /** Where Grapevine is installed. */
  readonly namespace: string;
  readonly node: string;
  readonly slot: number;
  readonly tokenFile: string;
  readonly logger: Logger;
  /** The agent has started with its stored certificate, and the cluster turns out to have another root. */
  readonly onNewRoot: () => void;
  /** By default, from the environment. */
  readonly cluster?: string;
}

/** Resolves once the data directory has a valid certificate. It waits for a bridge as long as it takes. */
export async function enrolNode(
  config: AgentConfig,
  options: EnrolmentOptions,
): Promise<{ readonly cluster: string }> {
  const { cluster = clusterOf(process.env), logger } = options;
  const random = systemRandom();
  for (let failures = 0, said = ""; ; failures += 1) {
    const problem = await attemptEnrolment(config, { ...options, cluster });
    if (problem === undefined) return { cluster };
    if (problem !== said) logger.warn(`cannot enrol yet, and will keep trying: ${problem}`);
    said = problem;
    await sleep(backoffMs(FIRST_RETRY_MS, RETRY_MS_MAX, failures, random));
  }
}

/** Returns why the node has no certificate yet. */
async function attemptEnrolment(
  config: AgentConfig,
  { api, namespace, node, slot, tokenFile, logger, cluster, onNewRoot }: Required<EnrolmentOptions>,
): Promise<string | undefined> {
  const name = agentNameOf(cluster, node, slot);
  const files = new HostFiles(config.dataDir);
  const stored = storedCredentials(files);
  const isValid = stored?.isValid(Date.now() as WallMillis) === true && stored.own?.name === name;
  const path = `/api/v1/namespaces/${namespace}/configmaps/${TRUST_MAP}`;
  const lookUp = (signal?: AbortSignal) =>
    api.find<DataObject>(path, signal).then(readTrustMap, (error: Error) => error);
  const hasSameRoot = ({ roots }: PublishedTrust) =>
    stored?.roots.current.some((root) => roots.includes(root)) === true;
  const published = await lookUp(isValid ? AbortSignal.timeout(LOOKUP_MS) : undefined);
  // The stored certificate may be that of an earlier installation.
  if (published === undefined) return `no bridge has published its root in ${TRUST_MAP}`;
  if (published instanceof Error) {
    if (!isValid) return published.message;
    void whenPublished(lookUp).then((late) => hasSameRoot(late) || onNewRoot());
    return undefined;
  }
  const { trustDomain, seeds } = published;
  const isSameRoot = hasSameRoot(published);
  // The mesh would hand a known key its certificate with the former name.
  const isSameMesh = isSameRoot && stored?.own?.name === name;
  if (stored !== undefined && !isSameMesh) {
    logger.warn(
      `the cluster has a new root or name; moved the state to ${setAside(config.dataDir)}`,
    );
  }
  const signer = new KeySigner(files.ensureSeed());
  const credentials = isSameMesh ? (stored as Credentials) : newCredentials(signer, published);
  if (!isValid || !isSameMesh) {
    credentials.certificate = undefined;
    const options = {
      credentials,
      signer,
      clock: new SystemClock(),
      exchange: exchangeOf(),
      meshName: meshOf(config, trustDomain),
      addresses: seeds,
      prover: tokenProver(cluster, tokenFile),
      wish: { name, isNameRequired: true },
    };
    const refusal = await new Promise<Refusal | undefined>((done) => {
      obtainCertificate(options, done);
    });
    if (refusal !== undefined) return refusal.reason;
    logger.info(`obtained a certificate for ${name}`);
  }
  const { anchors } = credentials.given;
  const anchoring = { id: signer.id, trustDomain, anchors, distrusted: [], seeds };
  files.writeTrust({ ...anchoring, ...credentials.stored() });
  return undefined;
}

async function whenPublished(
  lookUp: () => Promise<PublishedTrust | Error | undefined>,
): Promise<PublishedTrust> {
  for (let pauseMs = FIRST_RETRY_MS; ; pauseMs = Math.min(RETRY_MS_MAX, pauseMs * 2)) {
    await sleep(pauseMs, undefined, { ref: false });
    const published = await lookUp();
    if (published !== undefined && !(published instanceof Error)) return published;
  }
}

function storedCredentials(files: HostFiles): Credentials | undefined {
  const seed = files.readSeed();
  const trust = seed && files.readTrust(new KeySigner(seed).id);
  if (trust === undefined) return undefined;
  const node = { self: trust.id, trustDomain: trust.trustDomain, verifier: new KeyVerifier() };
  return new Credentials(node, { anchors: trust.anchors, certificate: undefined }, trust);
}

function newCredentials({ id }: KeySigner, { trustDomain, roots }: PublishedTrust): Credentials {
  return new Credentials(
    { self: id, trustDomain, verifier: new KeyVerifier() },
    { anchors: roots, certificate: undefined },
    { certificate: undefined, issuer: undefined, histories: [] },
  );
}

/** The policies of an earlier installation would stay in force on this node alone. */
function setAside(dataDir: string): string {
  const entries = readdirSync(dataDir).filter((entry) => !entry.startsWith(FORMER_PREFIX));
  const folder = join(dataDir, FORMER_PREFIX + Date.now());
  mkdirSync(folder, { mode: 0o700 });
  for (const entry of entries) renameSync(join(dataDir, entry), join(folder, entry));
  return folder;
}

function tokenProver(cluster: string, tokenFile: string): Prover {
  return {
    method: TOKEN_METHOD,
    isRepeated: true,
    isFor: ({ name }) => isBridgeOf(cluster, name),
    // The kubelet replaces the file. Without it, the bridge's refusal names the problem.
    prove: () => (existsSync(tokenFile) ? readFileSync(tokenFile) : new Uint8Array()),
  };
}

export interface NodeRightsOptions {
  readonly cluster: string;
  readonly tokenFile: string;
  /** The agent has a new certificate. */
  readonly onChange: () => void;
}

/** Renews the certificate of a running node in place, until it covers the node's pods. */
export class NodeRights {
  readonly #loop: TrustLoop;
  readonly #credentials: Credentials;
  readonly #onChange: () => void;
  readonly #stopped = new AbortController();
  #wanted: PodRights = { workloads: [], services: [] };
  #isGateway: boolean | undefined;
  #seen: Uint8Array | undefined;
  #askedWith: Uint8Array | undefined;
  #timer: NodeJS.Timeout | undefined;
  #attempts = 0;
  #nextAttemptAt = 0;

  constructor(loop: TrustLoop, credentials: Credentials, options: NodeRightsOptions) {
    this.#loop = loop;
    this.#credentials = credentials;
    this.#onChange = options.onChange;
    this.#seen = credentials.certificate;
    loop.renewer.proveWith(tokenProver(options.cluster, options.tokenFile));
  }

  require(wanted: PodRights): void {
    if (JSON.stringify(wanted) === JSON.stringify(this.#wanted)) return;
    this.#wanted = wanted;
    this.#restart();
  }

  /** Also renews when the node gains or loses the label for Gateways. */
  followNode(api: KubernetesApi, node: string, onProblem: (problem: string) => void): void {
    void follow<KubernetesObject>(api, "/api/v1/nodes", {
      fieldSelector: `metadata.name=${node}`,
      signal: this.#stopped.signal,
      onProblem,
      onChange: (nodes) => {
        if (this.#isGateway === nodes.some(isGatewayNode)) return;
        this.#isGateway = nodes.some(isGatewayNode);
        this.#restart();
      },
    });
  }

  /** `workload`: "NAMESPACE/ACCOUNT". */
  mayCall(workload: string): boolean {
    const [namespace = "", name = ""] = workload.split("/");
    const { own } = this.#credentials;
    return own !== undefined && maySpeakFor(own, namespace, name);
  }

  mayOffer(service: string): boolean {
    const [namespace = "", name = ""] = service.split("/");
    return permits(this.#credentials.own?.services ?? [], namespace, name);
  }

  stop(): void {
    this.#stopped.abort();
    clearTimeout(this.#timer);
  }

  get #isCovered(): boolean {
    const { workloads, services } = this.#wanted;
    const servesGateways = (this.#credentials.own?.gateways.length ?? 0) > 0;
    return (
      servesGateways === (this.#isGateway ?? servesGateways) &&
      workloads.every((workload) => this.mayCall(workload)) &&
      services.every((service) => this.mayOffer(service))
    );
  }

  #restart(): void {
    this.#attempts = 0;
    this.#nextAttemptAt = 0;
    this.#checkIn(0);
  }

  #checkIn(delayMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#stopped.signal.aborted) this.#timer = setTimeout(() => this.#check(), delayMs);
  }

  #check(): void {
    const isCovered = this.#isCovered;
    if (!isCovered && performance.now() >= this.#nextAttemptAt) {
      // The bridge may have seen a pod or a Service a moment later than this node.
      const wasAnswered = this.#askedWith !== this.#credentials.certificate;
      this.#askedWith = this.#credentials.certificate;
      const longestMs = wasAnswered ? RENEWAL_PAUSE_MS_MAX : RETRY_MS_MAX;
      const pauseMs = Math.min(longestMs, FIRST_RETRY_MS * 2 ** this.#attempts);
      this.#nextAttemptAt = performance.now() + pauseMs;
      this.#attempts += 1;
      this.#loop.renewer.renewNow();
    }
    // A routine renewal may also change the rights.
    this.#checkIn(isCovered ? RETRY_MS_MAX : Math.min(FIRST_RETRY_MS, CHECK_MS * this.#attempts));
    if (this.#seen === this.#credentials.certificate) return;
    this.#seen = this.#credentials.certificate;
    this.#onChange();
  }
}
