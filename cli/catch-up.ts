/** Lets a restored authority learn from an export what it has signed since its backup. */
import { plural } from "../observe/format.ts";
import type { CatchUp } from "../transport/identity/catch-up.ts";
import type { CertificateFile } from "../transport/identity/certificate-file.ts";
import type { Call } from "./command.ts";
import { warn } from "./output.ts";

export async function catchUpWith(
  call: Call,
  dir: string,
  passphrase: string | undefined,
  file: CertificateFile,
): Promise<CatchUp> {
  const { catchUp } = await import("../transport/identity/catch-up.ts");
  const learnt = catchUp(dir, passphrase, file);
  const { certificates, revocations, recertified, isRootOutdated } = learnt;
  const lacked = [
    ...(revocations === 0 ? [] : [plural(revocations, "revocation")]),
    ...(certificates.length === 0 ? [] : [`the newest certificates of ${certificates.join(", ")}`]),
  ];
  if (lacked.length > 0) {
    warn(call, `${dir} is an older copy of the authority; added ${lacked.join(" and ")}`);
  }
  if (recertified.length > 0) {
    warn(call, [
      `${dir} had certified ${recertified.join(", ")} without knowing of a revocation; its list ` +
        'now has those certificates, too. Apply it with "grapevine revoke"',
    ]);
  }
  if (isRootOutdated) {
    warn(call, [
      `the mesh has a newer root than ${dir}, so it may refuse what this copy certifies; use the ` +
        "copy that has rotated the root",
    ]);
  }
  return learnt;
}
