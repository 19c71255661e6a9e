/**
 * The identity of a bridge. Its key is in a Secret, so that a certificate from an offline root outlasts
 * the pod. As an issuer, it signs its own certificate, which may then sign policies for a day at a time.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { issueDelegated } from "../../../core/trust/certificate.ts";
import { findExcess, type IssuerCertificate, readIssuer } from "../../../core/trust/issuer.ts";
import { formatUtc } from "../../../core/trust/utc.ts";
import type { WallMillis } from "../../../core/types.ts";
import { liveOriginOf } from "../../../membership/trust/attestor.ts";
import { Credentials } from "../../../membership/trust/credentials.ts";
import type { TrustLoop } from "../../../membership/trust/trust-loop.ts";
import { newSerial } from "../../../transport/identity/authority.ts";
import type { CertificateFile } from "../../../transport/identity/certificate-file.ts";
import { writeSecretFile } from "../../../transport/identity/files.ts";
import { HostFiles } from "../../../transport/identity/host-files.ts";
import { KeySigner, KeyVerifier } from "../../../transport/identity/signing.ts";
import { makeFolder } from "../../../transport/storage/make-folder.ts";
import { addressEntry, seedsIn, TRUST_MAP, trustEntries } from "../installation.ts";
import { Entries } from "./entries.ts";
import { askOperator, type SourceOptions, signWithClusterRoot } from "./issuer-source.ts";

const BRIDGES_SECRET = "grapevine-bridges";
const RETRY_MS = 1_000;
/** Before the agent's own renewal at half of the life, which a bridge therefore never needs. */
const RENEWED_AT_SHARE = 1 / 3;
const WARNED_AT_SHARE = 2 / 3;

export interface IdentityOptions extends Omit<SourceOptions, "signer"> {
  readonly region: string;
  readonly logger: Logger;
}

export class BridgeIdentity {
  readonly #options: IdentityOptions;
  readonly #files: HostFiles;
  readonly #secret: Entries;
  readonly #map: Entries;

  constructor(options: IdentityOptions) {
    const { api, settings, dataDir } = options;
    this.#options = options;
    this.#files = new HostFiles(dataDir);
    this.#secret = new Entries(api, settings.namespace, "secrets", BRIDGES_SECRET);
    this.#map = new Entries(api, settings.namespace, "configmaps", TRUST_MAP);
  }

  /** Resolves once the data directory has valid certificates. It waits as long as that takes. */
  async establish(): Promise<void> {
    for (let said = ""; ; await sleep(RETRY_MS)) {
      try {
        return await this.#establish();
      } catch (error) {
        const { message } = error as Error;
        if (message !== said) this.#options.logger.warn(`the bridge waits: ${message}`);
        said = message;
      }
    }
  }

  /** Renews what is due, and tells the nodes the roots and where this bridge is. */
  async maintain(loop: TrustLoop, credentials: Credentials, address: string): Promise<void> {
    const { settings } = this.#options;
    const renewOwn = () => {
      const limits = limitsOf(credentials);
      const isNeeded = typeof limits !== "string" && this.#needsCertificate(credentials, limits);
      const objection = isNeeded ? loop.custody.adopt(this.#certify(credentials)) : undefined;
      if (objection !== undefined) throw new Error(`cannot renew the bridge: ${objection}`);
    };
    // First, because it needs no API server.
    renewOwn();
    const { trustDomain, roots } = credentials;
    const published = trustEntries({ trustDomain, roots: roots.current });
    await this.#map.write({ ...published, ...addressEntry(settings.name, address) });
    const limits = limitsOf(credentials);
    if (settings.isAuthorityOffline || typeof limits === "string" || isDue(limits)) {
      const file = await this.#fetch();
      loop.take([...(file?.histories ?? []), ...issuersIn(file)]);
      renewOwn();
    }
    await this.#store("trust");
    const latest = limitsOf(credentials);
    if (typeof latest === "string") throw new Error(latest);
    if (!isDue(latest, WARNED_AT_SHARE)) return;
    const remedy = `sign ${settings.name}.req in the ConfigMap ${TRUST_MAP} again`;
    throw new Error(
      `its certificate as an issuer ends at ${formatUtc(latest.notAfter)}; ${remedy}`,
    );
  }

  /** HOST:PORT of all bridges of the cluster. */
  async seeds(): Promise<string[]> {
    return seedsIn({ data: (await this.#map.read()) ?? {} });
  }

  async #establish(): Promise<void> {
    const { settings, dataDir } = this.#options;
    makeFolder(dataDir, 0o700);
    const kept = await this.#secret.read();
    for (const kind of ["key", "trust"] as const) {
      const text = kept?.[`${settings.name}.${kind}.json`];
      if (text !== undefined) writeSecretFile(this.#files.pathOf(kind), text);
    }
    const { id } = this.#signer();
    await this.#store("key");
    const file = await this.#fetch();
    if (file === undefined) {
      throw new Error(
        `sign ${settings.name}.req in the ConfigMap ${TRUST_MAP} with "grapevine ca sign --issuer", ` +
          `and add the result as ${settings.name}.crt`,
      );
    }
    const { trustDomain, roots: anchors } = file;
    const stored = this.#files.readTrust(id);
    const histories = [...(stored?.histories ?? []), ...file.histories];
    const credentials = new Credentials(
      { self: id, trustDomain, verifier: new KeyVerifier() },
      { anchors, certificate: undefined },
      { certificate: undefined, issuer: undefined, histories },
    );
    // The mesh may have delivered a later certificate than that of the file.
    const offered = [...(stored?.issuer ? [stored.issuer] : []), ...issuersIn(file)];
    const rank = (bytes: Uint8Array) => {
      const limits = credentials.judgeIssuer(id, bytes, Date.now() as WallMillis);
      return typeof limits === "string" ? 0 : limits.notBefore;
    };
    credentials.issuer = offered.sort((one, other) => rank(one) - rank(other)).at(-1);
    credentials.certificate = this.#certify(credentials);
    const seeds = await this.seeds();
    const anchoring = { id, trustDomain, anchors, distrusted: [], seeds };
    this.#files.writeTrust({ ...anchoring, ...credentials.stored() });
  }

  #signer(): KeySigner {
    return new KeySigner(this.#files.ensureSeed());
  }

  #fetch(): Promise<CertificateFile | undefined> {
    const options: SourceOptions = { ...this.#options, signer: this.#signer() };
    const { isAuthorityOffline } = options.settings;
    return isAuthorityOffline ? askOperator(options) : signWithClusterRoot(options);
  }

  #store(kind: "key" | "trust"): Promise<void> {
    const text = readFileSync(this.#files.pathOf(kind), "utf8");
    return this.#secret.write({ [`${this.#options.settings.name}.${kind}.json`]: text });
  }

  #needsCertificate({ own }: Credentials, limits: IssuerCertificate): boolean {
    if (own?.delegation?.issuer.serial !== limits.serial) return true;
    return isDue(own) && own.notAfter < limits.notAfter;
  }

  /** Throws why the bridge's certificate as an issuer does not permit its own. */
  #certify(credentials: Credentials): Uint8Array {
    const { settings, region } = this.#options;
    const { name } = settings;
    const limits = limitsOf(credentials);
    if (typeof limits === "string") throw new Error(`${name}.crt is unusable: ${limits}`);
    const { policies, observe, trustDomain, key: peer } = limits;
    const rights = { services: [], workloads: [], gateways: [], policies, observe };
    const grant = { name, zone: "", region, ...rights };
    const excess = policies.length === 0 ? "any policies" : findExcess(limits, grant);
    if (excess !== undefined) throw new Error(`${name}.crt does not let it certify ${excess}`);
    const notBefore = Math.max(Date.now(), limits.notBefore);
    const notAfter = Math.min(notBefore + limits.ttlMsMax, limits.notAfter);
    const validity = { notBefore, notAfter, grantedAt: notBefore, serial: newSerial() };
    const fields = { ...grant, ...validity, trustDomain, peer, origin: liveOriginOf(peer) };
    return issueDelegated(fields, credentials.issuer as Uint8Array, this.#signer());
  }
}

/** Returns why the agent is no issuer, or its limits. */
export function limitsOf(credentials: Credentials): IssuerCertificate | string {
  const { self, issuer } = credentials;
  if (issuer === undefined) return "it was signed without --issuer";
  return credentials.judgeIssuer(self, issuer, Date.now() as WallMillis);
}

function issuersIn(file: CertificateFile | undefined): Uint8Array[] {
  return (file?.certificates ?? []).filter((bytes) => readIssuer(bytes) !== undefined);
}

function isDue(
  { notBefore, notAfter }: Pick<IssuerCertificate, "notBefore" | "notAfter">,
  share = RENEWED_AT_SHARE,
): boolean {
  return Date.now() >= notBefore + (notAfter - notBefore) * share;
}
