/**
 * Decides which lists of roots and which certificates a running node takes, and when it starts to use its
 * own. It moves to a new root only once every live member trusts that root, so that nobody refuses it.
 */
import type { Clock } from "../../core/seams.ts";
import {
  type Certificate,
  isNewer,
  readCertificate,
  rootOf,
} from "../../core/trust/certificate.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import { type RootHistory, readHistory, shortenHistory } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import type { KnownMesh, Save } from "./contract.ts";
import type { Credentials, StoredCredentials } from "./credentials.ts";
import { isDelivered, nameLive, nameOutdated, rootsUsedBy } from "./fleet.ts";
import { type Delivery, HeldCertificates, readDelivery } from "./held.ts";

export interface CustodyOptions {
  readonly credentials: Credentials;
  readonly mesh: KnownMesh;
  readonly clock: Clock;
  /** As given to saveHeld before the last stop. */
  readonly held: readonly Uint8Array[];
  readonly saveHeld: Save<readonly Uint8Array[]>;
  readonly saveCredentials: Save<StoredCredentials>;
  /** Why the running node cannot switch to this certificate of its own. */
  readonly objectTo: (certificate: Certificate) => string | undefined;
  /** The credentials have changed, and connections must follow. */
  readonly onChange: (what: "certificate" | "issuer" | "roots") => void;
}

export class Custody {
  readonly held: HeldCertificates;
  readonly #options: CustodyOptions;
  #savedVersion: number;
  #isUnsaved = false;
  #storageProblem = "";
  #waiting = "";

  constructor(options: CustodyOptions) {
    this.#options = options;
    this.held = new HeldCertificates(options.credentials);
    for (const delivery of options.held.flatMap((bytes) => readDelivery(bytes) ?? [])) {
      this.held.take(delivery, options.clock.wall());
    }
    this.#savedVersion = this.held.version;
  }

  /** Why the node does not use, or could not store, what it has received; "" if all is well. */
  get problem(): string {
    return this.#storageProblem || this.#waiting;
  }

  get storageProblem(): string {
    return this.#storageProblem;
  }

  statements(): Uint8Array[] {
    const held = this.held.all().map(({ bytes }) => bytes);
    return [...this.#options.credentials.roots.histories(), ...held];
  }

  /** Returns true if the statement is new, false if it is not, or why it is refused. */
  take(bytes: Uint8Array): boolean | string {
    const { credentials, mesh, clock } = this.#options;
    const delivery = readDelivery(bytes);
    if (delivery !== undefined) {
      return !isDelivered(delivery, mesh) && this.held.take(delivery, clock.wall());
    }
    const verdict = credentials.roots.take(bytes);
    if (verdict === true) this.#changed("roots");
    return verdict;
  }

  /**
   * Returns as much of an operator's history as no live member suffers from, and why that is not all.
   * `objectTo` may find further reasons against a history.
   */
  screen(
    bytes: Uint8Array,
    objectTo: (history: RootHistory) => string | undefined,
  ): { readonly harmless: Uint8Array | undefined; readonly why: string | undefined } {
    const history = this.#options.credentials.roots.check(bytes);
    if (typeof history !== "object") return { harmless: undefined, why: history || undefined };
    const why = this.#findVictims(history) ?? objectTo(history);
    if (why === undefined) return { harmless: bytes, why };
    const shorter = shortenHistory(history, history.lists.length - 1);
    return { harmless: readHistory(shorter) && this.screen(shorter, objectTo).harmless, why };
  }

  /** Uses a certificate that an issuer has just signed. Returns why that is not possible. */
  adopt(bytes: Uint8Array): string | undefined {
    const { credentials, objectTo } = this.#options;
    const certificate = readCertificate(bytes);
    const objection = certificate === undefined ? "it is malformed" : objectTo(certificate);
    if (objection !== undefined) return objection;
    credentials.certificate = bytes;
    this.#changed("certificate");
    return undefined;
  }

  /** Starts to use what is held for this node, as far as the mesh is ready for it. */
  review(): void {
    const { credentials, clock } = this.#options;
    this.#waiting = "";
    for (const delivery of this.held.of(credentials.self)) {
      this.#waiting = this.#use(delivery) ?? this.#waiting;
    }
    // The certificate of the identity file may outlast one that no issuer renews any more.
    const { certificate: given } = credentials.given;
    const isSpare = given !== undefined && given !== credentials.certificate;
    if (
      isSpare &&
      !credentials.isValid(clock.wall()) &&
      credentials.isBetter(given, clock.wall())
    ) {
      this.adopt(given);
    }
  }

  /** Drops what nobody waits for any more, and writes what has changed. */
  tidy(): void {
    const { credentials, mesh, clock, saveHeld } = this.#options;
    for (const delivery of this.held.all()) {
      const isOver =
        delivery.notAfter <= clock.wall() || !credentials.roots.current.includes(delivery.root);
      if (isOver || isDelivered(delivery, mesh)) this.held.drop(delivery);
    }
    if (this.#isUnsaved) this.#save();
    if (this.held.version === this.#savedVersion) return;
    const problem = saveHeld(this.held.all().map(({ bytes }) => bytes));
    if (problem === undefined) this.#savedVersion = this.held.version;
    if (!this.#isUnsaved) this.#storageProblem = problem ?? "";
  }

  /** Returns why the node does not use it yet. */
  #use(delivery: Delivery): string | undefined {
    const { credentials, clock } = this.#options;
    const { kind, bytes, root } = delivery;
    const wall = clock.wall();
    if (kind === "node") {
      if (!credentials.isBetter(bytes, wall)) return undefined;
      return this.#findDoubters(root) ?? this.#testDisk() ?? this.adopt(bytes);
    }
    const used = credentials.issuer && readIssuer(credentials.issuer);
    if ((used && !isNewer(delivery, used)) || this.held.problemOf(delivery, wall)) return undefined;
    const obstacle = this.#findDoubters(root) ?? this.#testDisk();
    if (obstacle !== undefined) return obstacle;
    credentials.issuer = bytes;
    this.#changed("issuer");
    return undefined;
  }

  /** Other agents drop a certificate once its owner uses it, so the owner must not lose it in a restart. */
  #testDisk(): string | undefined {
    const { credentials, clock } = this.#options;
    this.#save();
    return this.#isUnsaved && credentials.isValid(clock.wall()) ? this.#storageProblem : undefined;
  }

  #findDoubters(root: NodeId): string | undefined {
    const { credentials, mesh, clock } = this.#options;
    const { own } = credentials;
    if (own === undefined || rootOf(own) === root || !credentials.isValid(clock.wall())) {
      return undefined;
    }
    if (!mesh.isInformed()) return "it does not know the mesh yet";
    const names = nameLive(mesh, ({ trust }) => trust?.roots.includes(root) !== true);
    return names === "" ? undefined : `its new root is not trusted yet by ${names}`;
  }

  #findVictims({ retired }: RootHistory): string | undefined {
    const { mesh, credentials, clock } = this.#options;
    const outdated = nameOutdated(mesh);
    if (outdated !== "") {
      return `these members run a release that cannot follow a new root: ${outdated}; upgrade them`;
    }
    const names = nameLive(mesh, (document) =>
      rootsUsedBy(document, credentials, clock.wall()).some((root) => retired.has(root)),
    );
    if (names === "") return undefined;
    return `these members still depend on the old root: ${names}; renew their certificates first`;
  }

  /** A full disk must not keep the node from using a certificate that it needs. */
  #changed(what: "certificate" | "issuer" | "roots"): void {
    this.#save();
    this.#options.onChange(what);
  }

  #save(): void {
    const { credentials, saveCredentials } = this.#options;
    const problem = saveCredentials(credentials.stored());
    this.#isUnsaved = problem !== undefined;
    this.#storageProblem = problem ?? "";
  }
}
