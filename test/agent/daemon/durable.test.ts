import { expect, it } from "vitest";
import { policyFormats } from "../../../agent/daemon/durable.ts";
import type { PolicyKey, PolicyObject } from "../../../core/policy.ts";
import type { WallMillis } from "../../../core/types.ts";
import {
  acceptPolicy,
  nextVersion,
  type PolicyDraft,
  type PolicyStatement,
  readPolicy,
  signPolicy,
} from "../../../membership/policies/statement.ts";
import { fakeSigner, nodeId } from "../../membership/directory/directory-mesh.ts";

const KEY = { group: "grapevine.dev", kind: "AccessPolicy", namespace: "shop", name: "orders" };

function version(object: PolicyObject | null, ...former: PolicyStatement[]): PolicyStatement {
  return versionOf(KEY, object, former);
}

function versionOf(
  key: PolicyKey,
  object: PolicyObject | null,
  former: PolicyStatement[] = [],
): PolicyStatement {
  const [signer, now, certificate] = [fakeSigner(nodeId("a")), 1 as WallMillis, Uint8Array.of(1)];
  const signed = signPolicy(
    nextVersion(former, key, object, now) as PolicyDraft,
    certificate,
    signer,
  );
  return readPolicy(acceptPolicy(signed, now, certificate, signer)) as PolicyStatement;
}

it("takes the format from the versions in force, and logs each change once", () => {
  const log: string[] = [];
  const { of } = policyFormats((message) => log.push(message));
  const ordinary = version({ spec: { deny: [{ methods: ["DELETE"] }] } });
  const protective = version({ spec: { deny: [{ methods: ["delete"] }] } }, ordinary);
  const deleted = version(null, protective);
  const damaged = Uint8Array.of(1, 2, 3);
  expect(of([ordinary.message, damaged])).toBe(1);
  expect(of([protective.message, ordinary.message])).toBe(2);
  expect(of([protective.message])).toBe(2);
  expect(of([deleted.message, protective.message])).toBe(1);
  expect(log).toEqual([
    expect.stringMatching(/format 2, .* AccessPolicy shop\/orders denies a method in lower case$/),
    "the data directory has format 1, which older releases open again",
  ]);
});

it("lets a Service raise the format only while its version in force has a selector", () => {
  const { of } = policyFormats(() => {});
  const key = { group: "", kind: "Service", namespace: "shop", name: "orders" };
  const policy = version({ spec: { targetRefs: [{ kind: "Service", name: "orders" }] } });
  const plain = versionOf(key, { spec: {} });
  const selecting = versionOf(key, { spec: { selector: { app: "other" } } }, [plain]);
  const plainAgain = versionOf(key, { spec: {} }, [selecting]);
  const formatOf = (...all: PolicyStatement[]) =>
    of([policy, ...all].map(({ message }) => message));
  expect(formatOf(plain)).toBe(1);
  expect(formatOf(plain, selecting)).toBe(2);
  expect(formatOf(selecting, plainAgain)).toBe(1);
  expect(formatOf(selecting, versionOf(key, null, [selecting]))).toBe(1);
});
