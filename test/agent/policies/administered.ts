/** The administration of policies on an agent without peers. */

import { PolicyAdministration } from "../../../agent/policies/administration.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, WallMillis } from "../../../core/types.ts";
import { PolicyReplica } from "../../../membership/policies/replica.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import {
  fakeSigner,
  fakeVerifier,
  nodeId as peerId,
} from "../../membership/directory/directory-mesh.ts";
import { memberView, meshView } from "../views.ts";

export function administered(): PolicyAdministration {
  const check = () => ({ ok: true, mayOffer: () => true, mayDecide: () => true });
  const view = meshView({ members: [memberView("a", { self: true })] });
  const random = new SeededRandom(2);
  const replica = new PolicyReplica({
    random,
    verifier: fakeVerifier,
    checkCertificate: check,
    isReadable: () => true,
  });
  const ignore = () => undefined;
  const output = { send: ignore, persist: ignore, changed: ignore, refused: ignore };
  return new PolicyAdministration({
    replica,
    spread: (statements) => replica.accept(statements, 0 as Millis, output),
    persist: async () => {},
    identity: () => {
      return { name: "a", signer: fakeSigner(peerId("a")), certificate: new Uint8Array() };
    },
    check,
    isRevoked: () => false,
    wall: () => Date.now() as WallMillis,
    view: () => view,
    routing: () => new CompiledRouting(replica.documents(), random),
    random,
    gatewayAgents: () => [],
    unusableAddresses: () => [],
    records: () => [],
    namespace: "default",
  });
}
