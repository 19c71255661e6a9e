import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { type Difference, differencesOf, formatDifferences } from "../policy-differences.ts";
import { FILE_FLAGS, readPolicyFiles } from "../policy-files.ts";
import { NAMESPACE_FLAG, namespaceOf } from "../policy-history.ts";

interface Compared {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** "unknown" for a Secret, which is encrypted in the mesh. */
  readonly change: "created" | "changed" | "unchanged" | "unknown";
  readonly differences: readonly Difference[];
}

const WORDS = {
  created: "would be created",
  changed: "would change",
  unknown: "exists; its content is encrypted and cannot be compared",
} as const;

export const command: Definition = {
  summary: "show what applying policy files would change",
  details:
    "Compares field by field with the versions in force. Exits with 1 if an object would be " +
    "created or changed. The content of a Secret is neither compared nor shown.",
  flags: [...FILE_FLAGS, NAMESPACE_FLAG],
  examples: ["grapevine policy diff -f routes.yaml"],
  async run(call) {
    const { objects } = await readPolicyFiles(call);
    const { isSecret, wantedPolicies } = await import("../../agent/policies/changes.ts");
    const { keyOf } = await import("../../membership/policies/policy-store.ts");
    const namespace = await namespaceOf(call);
    const listed = await call.agent().get("/v1/policies");
    const inForce = new Map(
      wantedPolicies(
        listed.map(({ conflicts: _, ...object }) => object),
        namespace,
      ).map(({ key, object }) => [keyOf(key), object]),
    );
    const compared = wantedPolicies(objects, namespace).map(({ key, object }): Compared => {
      const { group: _, ...name } = key;
      const current = inForce.get(keyOf(key));
      const differences = isSecret(key) ? [] : differencesOf(current, object);
      if (current === undefined) return { ...name, change: "created", differences };
      const change = isSecret(key) ? "unknown" : differences.length > 0 ? "changed" : "unchanged";
      return { ...name, change, differences };
    });
    const describe = ({ kind, namespace: space, name, change, differences }: Compared) =>
      change === "unchanged"
        ? ""
        : `${kind} ${space === "" ? name : `${space}/${name}`} ${WORDS[change]}\n` +
          formatDifferences(differences, call.terminal.style);
    print(call, compared, () => compared.map(describe).join("") || "no differences\n");
    return compared.some(({ change }) => change === "created" || change === "changed") ? 1 : 0;
  },
};
