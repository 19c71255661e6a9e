import { shortId } from "../../core/names.ts";
import type { Definition } from "../command.ts";
import { print, warn } from "../output.ts";

export const command: Definition = {
  summary: "remove a dead or departed member from the mesh",
  details:
    "MEMBER is a name, an id, or the end of an id as shown by `grapevine members`. If " +
    "several members share a name, the dead or departed one is removed.",
  positionals: [{ name: "MEMBER", required: true, complete: "members" }],
  examples: ["grapevine forget b"],
  async run(call) {
    const [member = ""] = call.positionals;
    const path = `/v1/members/${encodeURIComponent(member)}` as const;
    const forgotten = await call.agent().request("DELETE", path);
    const { id, name, namesakes = [] } = forgotten;
    warn(
      call,
      namesakes.map((other) => `another member is named ${name}: ${shortId(other.id)}`),
    );
    const which = namesakes.length === 0 ? member : `${name} (${shortId(id)})`;
    return print(call, forgotten, () => `forgot ${which}\n`);
  },
};
