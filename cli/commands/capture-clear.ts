/** `grapevine capture clear`: removes the rules that a stopped agent has left behind. */
import { plural } from "../../observe/format.ts";
import { type Definition, repeatedFlag } from "../command.ts";
import { print } from "../output.ts";

const USUAL_FOLDERS = ["/run/netns", "/run/docker/netns"];

export const command: Definition = {
  summary: "remove the rules that a stopped agent has left in containers, pods and on this host",
  details:
    "While an agent is stopped, the calls that it used to capture wait for it. After this command " +
    "they bypass the mesh, and guarded ports are open. It needs root and no agent. Rules that a " +
    "running agent uses are kept, and the exit code is then 1.",
  flags: [
    repeatedFlag(
      "netns-dir",
      "DIR",
      "where network namespaces are mounted, besides those of processes; may be repeated",
      { fallback: USUAL_FOLDERS.join(", "), complete: "file" },
    ),
  ],
  examples: ["grapevine capture clear"],
  async run(call) {
    const { checkPrivileges } = await import("../../agent/capture/privileges.ts");
    const { clearLeftovers } = await import("../../transport/capture/leftovers.ts");
    checkPrivileges("grapevine capture clear", ["NET_ADMIN", "SYS_ADMIN"]);
    const given = call.values.many("netns-dir");
    const found = clearLeftovers(given.length > 0 ? given : USUAL_FOLDERS);
    const pathsOf = (isInUse: boolean) =>
      found.filter((each) => each.isInUse === isInUse).map(({ path }) => path);
    const [cleared, kept] = [pathsOf(false), pathsOf(true)];
    print(call, { cleared, kept }, () => {
      const rest =
        kept.length === 0 ? "" : `; an agent still captures ${kept.length}: stop it first`;
      return `cleared ${plural(cleared.length, "network namespace")}${rest}\n`;
    });
    return kept.length === 0 ? 0 : 1;
  },
};
