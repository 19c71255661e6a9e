/** What operators do with the certificates and roots of a running mesh. */
import { setTimeout as sleep } from "node:timers/promises";
import { GrapevineError } from "../../core/errors.ts";
import { titleOf } from "../../core/policy.ts";
import type { Signer } from "../../core/seams.ts";
import { isNewer, readKeptCertificate, rootOf } from "../../core/trust/certificate.ts";
import { signOfflineRequest } from "../../core/trust/request.ts";
import type { RootHistory } from "../../core/trust/roots.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { PolicyStatement } from "../../membership/policies/statement.ts";
import { isLive, type KnownMesh } from "../../membership/trust/contract.ts";
import type { Credentials } from "../../membership/trust/credentials.ts";
import { isDelivered, nameLive, rootsUsedBy } from "../../membership/trust/fleet.ts";
import { type Delivery, readDelivery } from "../../membership/trust/held.ts";
import type { TrustLoop } from "../../membership/trust/trust-loop.ts";
import type { CertificateFile } from "../../transport/identity/certificate-file.ts";

/** How long an installation waits for live members to confirm it. */
const CONFIRM_MS_MAX = 15_000;
const POLL_MS = 50;

export interface TrustStatus {
  readonly isDevelopment: boolean;
  /** The newest last. `members`: the live ones whose certificates depend on it. */
  readonly roots: readonly {
    readonly root: NodeId;
    readonly superseded: boolean;
    readonly members: number;
  }[];
  /** The issuer that has signed this agent's certificate; null if the authority has. */
  readonly signedBy: string | null;
  /** The names of the live issuers. */
  readonly issuers: readonly string[];
  /** Why this agent cannot renew, use or store a certificate; "" if all is well. */
  readonly problem: string;
}

export interface InstalledRow {
  readonly name: string;
  readonly id: NodeId;
  readonly kind: Delivery["kind"];
  /** "held": the host is away, and gets it on its return. "unconfirmed": it is live, but does not use it. */
  readonly result: "installed" | "held" | "unconfirmed" | "superseded" | "refused";
  readonly why: string;
}

export interface Installation {
  readonly roots: readonly NodeId[];
  /** Why a list of roots is not in force, or not yet everywhere; "" if all are. */
  readonly rootsProblem: string;
  readonly certificates: readonly InstalledRow[];
}

export interface AdministrationSources {
  readonly loop: TrustLoop;
  readonly credentials: Credentials;
  readonly mesh: KnownMesh;
  readonly signer: Signer;
  readonly isDevelopment: boolean;
  readonly policies: () => Iterable<readonly PolicyStatement[]>;
}

export class IdentityAdministration {
  readonly #sources: AdministrationSources;

  constructor(sources: AdministrationSources) {
    this.#sources = sources;
  }

  status(): TrustStatus {
    const { credentials, mesh, loop, isDevelopment } = this.#sources;
    const counts = new Map(credentials.roots.current.map((root) => [root, 0]));
    for (const member of mesh.members().values()) {
      const document = isLive(member) ? mesh.documentOf(member.id) : undefined;
      for (const root of new Set(
        document && rootsUsedBy(document, credentials, Date.now() as WallMillis),
      )) {
        if (counts.has(root)) counts.set(root, (counts.get(root) ?? 0) + 1);
      }
    }
    const isSuperseded = (root: NodeId) => credentials.roots.isSuperseded(root);
    return {
      isDevelopment,
      roots: [...counts]
        .map(([root, members]) => ({ root, superseded: isSuperseded(root), members }))
        .sort((one, other) => Number(other.superseded) - Number(one.superseded)),
      signedBy: credentials.own?.delegation?.issuer.name ?? null,
      issuers: loop
        .issuers()
        .filter((each) => each.isLive)
        .map((each) => each.certificate.name)
        .sort(),
      problem: loop.renewer.problem || loop.custody.problem,
    };
  }

  /** A request for the authority, by default under the present name. */
  request(name = this.#sources.credentials.own?.name ?? ""): Uint8Array {
    return signOfflineRequest(name, this.#sources.signer);
  }

  /** Members that are away count too: they will need their certificates when they return. */
  export(isAll: boolean): CertificateFile {
    const { credentials, mesh } = this.#sources;
    const { trustDomain, roots, self } = credentials;
    const documents = (isAll ? [...mesh.members().keys()] : [self])
      .flatMap((member) => mesh.documentOf(member) ?? [])
      .sort((one, other) => (one.name < other.name ? -1 : 1));
    const certificates = documents.flatMap(({ certificate, trust, owner }) => {
      const isIssuer = trust?.issuer !== undefined && readDelivery(trust.issuer)?.owner === owner;
      return isIssuer ? [certificate, trust.issuer as Uint8Array] : [certificate];
    });
    const revocations = credentials.revocations.all().map(({ message }) => message);
    return {
      trustDomain,
      roots: roots.current,
      histories: roots.histories(),
      certificates,
      revocations,
    };
  }

  /** Resolves once the live members use what is for them, or after a while. Throws `conflict` or `storage_failed`. */
  async install(file: Pick<CertificateFile, "histories" | "certificates">): Promise<Installation> {
    const { loop, credentials } = this.#sources;
    const refusals = file.histories.flatMap((history) => this.#installRoots(history) ?? []);
    if (refusals.length > 0 && file.certificates.length === 0) {
      throw new GrapevineError("conflict", `the list of roots is refused: ${refusals.join("; ")}`);
    }
    // What an issuer has signed is with its host already.
    const deliveries = file.certificates.flatMap((bytes) => readDelivery(bytes) ?? []);
    const verdicts = loop.take(deliveries.map(({ bytes }) => bytes));
    loop.custody.tidy();
    if (loop.custody.storageProblem !== "") {
      throw new GrapevineError("storage_failed", loop.custody.storageProblem);
    }
    const rows = () => deliveries.map((delivery, at) => this.#rowOf(delivery, verdicts[at]));
    const lagging = () => (file.histories.length === 0 ? "" : this.#nameLagging());
    const until = performance.now() + CONFIRM_MS_MAX;
    const isOpen = () => lagging() !== "" || rows().some(({ result }) => result === "unconfirmed");
    while (isOpen() && performance.now() < until) await sleep(POLL_MS);
    const late = lagging() === "" ? [] : [`not confirmed yet by ${lagging()}`];
    const rootsProblem = [...refusals, ...late].join("; ");
    return { roots: credentials.roots.current, rootsProblem, certificates: rows() };
  }

  #installRoots(bytes: Uint8Array): string | undefined {
    const { loop } = this.#sources;
    const { harmless, why } = loop.custody.screen(bytes, (history) =>
      this.#findLatePolicy(history),
    );
    if (harmless !== undefined) loop.take([harmless]);
    return why;
  }

  /** New members would refuse a policy that was signed under a root after the list that drops it. */
  #findLatePolicy({ retired }: RootHistory): string | undefined {
    for (const versions of this.#sources.policies()) {
      const late = versions.find(({ certificate, acceptorCertificate, acceptedAt }) =>
        [certificate, acceptorCertificate].some((bytes) => {
          const signer = readKeptCertificate(bytes);
          const retiredAt = signer && retired.get(rootOf(signer));
          return retiredAt !== undefined && acceptedAt >= retiredAt;
        }),
      );
      if (late === undefined) continue;
      return (
        `${titleOf(late)} was applied under the old root after the list was signed; run ` +
        '"grapevine ca rotate --finish" again'
      );
    }
    return undefined;
  }

  #nameLagging(): string {
    const { mesh, credentials } = this.#sources;
    const { current, retired } = credentials.roots;
    const newest = current.at(-1) as NodeId;
    return nameLive(mesh, ({ trust }) => {
      return (
        trust !== undefined &&
        (!trust.roots.includes(newest) || trust.roots.some((root) => retired.has(root)))
      );
    });
  }

  #rowOf(delivery: Delivery, verdict: boolean | string | undefined): InstalledRow {
    const { mesh } = this.#sources;
    const { name, owner: id, kind } = delivery;
    const row = (result: InstalledRow["result"], why = "") => ({ name, id, kind, result, why });
    if (typeof verdict === "string") return row("refused", verdict);
    const [member, document] = [mesh.members().get(id), mesh.documentOf(id)];
    const used = readKeptCertificate(document?.certificate);
    if (isDelivered(delivery, mesh)) {
      const isLater = kind === "node" && used !== undefined && isNewer(used, delivery);
      return isLater ? row("superseded", "it has a newer one") : row("installed");
    }
    if (document !== undefined && document.trust === undefined) {
      return row(
        "refused",
        'its release cannot receive certificates; upgrade it, or use "grapevine ca issue --renew"',
      );
    }
    if (member === undefined || !isLive(member))
      return row("held", "it gets the certificate when it returns");
    const offered = readKeptCertificate(delivery.bytes);
    const isOther =
      offered && used && (offered.name !== used.name || offered.region !== used.region);
    return isOther
      ? row("held", "another name or region takes effect when its agent restarts")
      : row("unconfirmed", `see "grapevine status" on ${name}`);
  }
}
