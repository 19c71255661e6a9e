/** Nodes with real keys and certificates, whose documents and questions arrive without a network. */
import { SeededRandom } from "../../../core/random.ts";
import type { ControlTransport, Signer } from "../../../core/seams.ts";
import { issueCertificate } from "../../../core/trust/certificate.ts";
import { type Invite, signInvite } from "../../../core/trust/invite.ts";
import { type IssuerLimits, signIssuer } from "../../../core/trust/issuer.ts";
import { signRevocations } from "../../../core/trust/revocations.ts";
import type { NodeId } from "../../../core/types.ts";
import type { MemberView } from "../../../core/view.ts";
import { createKeyRing } from "../../../lab/keys.ts";
import type { OwnerDocument } from "../../../membership/directory/document.ts";
import { inviteProver, type Prover } from "../../../membership/trust/attestor.ts";
import type { Exchange } from "../../../membership/trust/contract.ts";
import { Credentials } from "../../../membership/trust/credentials.ts";
import { Forgers } from "../../../membership/trust/forgers.ts";
import type { Refusal } from "../../../membership/trust/messages.ts";
import { obtainCertificate } from "../../../membership/trust/obtain.ts";
import {
  noticeOf,
  TrustLoop,
  type TrustLoopOptions,
} from "../../../membership/trust/trust-loop.ts";
import { memberView } from "../../agent/views.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

export const MINUTE_MS = 60_000;
const trustDomain = "example.org";
const ring = createKeyRing();
const RIGHTS = {
  services: ["shop/*"],
  workloads: ["shop/*"],
  policies: [],
  gateways: [],
  observe: [],
};

export interface SmallNode {
  readonly signer: Signer;
  readonly credentials: Credentials;
  loop?: TrustLoop;
  state?: MemberView["state"];
  isOutdated?: boolean;
}

export class SmallMesh {
  readonly clock = new VirtualClock();
  readonly root = ring.signer("root");
  /** By name, which is also their address. */
  readonly nodes = new Map<string, SmallNode>();
  #serials = 0;

  /** A node that has only its key. */
  host(name: string): SmallNode {
    const signer = ring.signer(name);
    const credentials = new Credentials(
      { self: signer.id, trustDomain, verifier: ring.verifier },
      { anchors: [this.root.id], certificate: undefined },
      { certificate: undefined, issuer: undefined, histories: [] },
    );
    const node = this.nodes.get(name) ?? { signer, credentials };
    this.nodes.set(name, node);
    return node;
  }

  /** Certifies the node for 100 minutes, and starts it. An issuer signs for 10 minutes. */
  certified(
    name: string,
    limits?: Partial<IssuerLimits>,
    options: Partial<TrustLoopOptions> = {},
  ): SmallNode {
    const { signer, credentials } = this.host(name);
    const notBefore = this.clock.wall();
    const common = {
      trustDomain,
      name,
      notBefore,
      notAfter: notBefore + 100 * MINUTE_MS,
      ...RIGHTS,
    };
    const fields = { ...common, peer: signer.id, zone: "", region: "", serial: this.#serial() };
    credentials.certificate = issueCertificate(fields, this.root);
    const usual = { key: signer.id, names: ["web-*"], regions: [], ttlMsMax: 10 * MINUTE_MS };
    credentials.issuer =
      limits && signIssuer({ ...common, ...usual, ...limits, serial: this.#serial() }, this.root);
    return this.start(name, options);
  }

  invite(changes: Partial<Invite> = {}): (host: SmallNode) => Prover {
    const serial = this.#serial();
    const secret = ring.signer(serial);
    const notBefore = this.clock.wall();
    const fields = {
      trustDomain,
      serial,
      key: secret.id,
      addresses: [],
      roots: [],
      names: "web-*",
      zone: "",
      region: "",
    };
    const bytes = signInvite(
      { ...fields, ...RIGHTS, notBefore, notAfter: notBefore + 100 * MINUTE_MS, ...changes },
      this.root,
    );
    return ({ signer }) => inviteProver(bytes as Uint8Array, secret, signer.id);
  }

  /** Returns "enrolled", or the code and the reason of the refusal. */
  enrol(name: string, prover: (host: SmallNode) => Prover, wished = name): string {
    const host = this.host(name);
    const addresses = [...this.nodes].filter(([, { loop }]) => loop).map(([address]) => address);
    const wish = { name: wished, isNameRequired: true };
    let result = "no result";
    const done = (refusal: Refusal | undefined) => {
      result = refusal ? `${refusal.code}: ${refusal.reason}` : "enrolled";
    };
    obtainCertificate({ ...this.#seams(host), addresses, prover: prover(host), wish }, done);
    this.clock.advance(100);
    return result;
  }

  start(name: string, options: Partial<TrustLoopOptions> = {}): SmallNode {
    const node = this.host(name);
    const nothing = () => undefined;
    node.state = "alive";
    node.loop = new TrustLoop({
      ...this.#seams(node),
      mesh: {
        members: () => this.#members(),
        documentOf: (id) => this.#documentOf(id),
        isInformed: () => true,
        forget: (id) => this.nodes.delete(this.#nameOf(id)),
        redial: nothing,
      },
      random: new SeededRandom(this.nodes.size),
      transport: {} as ControlTransport,
      forgers: new Forgers(() => 0),
      prover: undefined,
      seeds: () => [],
      held: [],
      enrolments: [],
      objectTo: nothing,
      save: nothing,
      saveHeld: nothing,
      saveCredentials: nothing,
      onChange: nothing,
      onSigned: nothing,
      onRefused: nothing,
      onRenewalFailed: nothing,
      onMuted: nothing,
      pause: nothing,
      ...options,
    });
    node.loop.start();
    this.clock.advance(1_000);
    return node;
  }

  kill(name: string): void {
    const node = this.host(name);
    node.loop?.stop();
    node.state = "dead";
    delete node.loop;
  }

  revoke(serial: string): void {
    const now = this.clock.wall();
    const entries = [{ serial, revokedAt: now, notAfter: now + 100 * MINUTE_MS }];
    const list = signRevocations({ trustDomain, number: now, entries }, this.root);
    for (const { credentials } of this.nodes.values()) credentials.revocations.take(list);
  }

  #seams({ signer, credentials }: SmallNode) {
    const { clock } = this;
    const exchange: Exchange = {
      ask: (address, question, done) =>
        void clock.at(clock.now(), () => {
          const loop = this.nodes.get(address)?.loop;
          if (loop === undefined) done("connection refused");
          else loop.answer(question, done);
        }),
      seal: (_recipient, plain) => plain,
      open: (sealed) => sealed,
    };
    return { credentials, signer, clock, exchange, meshName: trustDomain };
  }

  #members(): Map<NodeId, MemberView> {
    const started = [...this.nodes].filter(([, { state }]) => state !== undefined);
    return new Map(
      started.map(
        ([
          bind,
          {
            signer: { id },
            credentials,
            state = "alive",
          },
        ]) => [id, memberView(credentials.own?.name ?? "", { id, bind, state })],
      ),
    );
  }

  #documentOf(id: NodeId): OwnerDocument | undefined {
    const { credentials, isOutdated } = this.nodes.get(this.#nameOf(id)) ?? {};
    if (credentials === undefined) return undefined;
    const { own, certificate } = credentials;
    return {
      name: own?.name,
      certificate,
      trust: isOutdated ? undefined : noticeOf(credentials),
    } as OwnerDocument;
  }

  #nameOf(id: NodeId): string {
    return [...this.nodes].find(([, { signer }]) => signer.id === id)?.[0] ?? "";
  }

  #serial(): string {
    this.#serials += 1;
    return String(this.#serials);
  }
}
