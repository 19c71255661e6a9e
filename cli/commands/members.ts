/** `grapevine members`: lists the members of the mesh, as this agent sees them. */
import type { MemberShape } from "../../agent/api/shapes.ts";
import { shortId } from "../../core/names.ts";
import { type Definition, switchFlag } from "../command.ts";
import { formatAge, stateCell } from "../format.ts";
import { print } from "../output.ts";
import { formatTable } from "../text-table.ts";

const WIDTH = 80;
/** How long members that left or were replaced are listed without --all. */
const LEFT_SHOWN_MS = 10 * 60_000;

export const command: Definition = {
  summary: "list the members of the mesh",
  details:
    "Members that left more than ten minutes ago are listed only with --all, as are those that " +
    "have been gone for as long and were replaced under their name. The table shows the end of " +
    "each id; --json has all members, with their full ids.",
  flags: [switchFlag("all", "include members that left long ago")],
  examples: ["grapevine members", "grapevine members --json"],
  async run(call) {
    const all = await call.agent().get("/v1/members");
    const isShown = ({ status, replaced, sinceMs }: MemberShape) =>
      call.values.has("all") || (status !== "left" && !replaced) || sinceMs < LEFT_SHOWN_MS;
    const members = all.filter(isShown);
    return print(call, all, () =>
      formatTable(
        members,
        [
          {
            title: "NAME",
            cell: ({ name, self }) => `${name || "?"}${self ? " (this agent)" : ""}`,
            cut: true,
          },
          { title: "STATUS", cell: (member) => stateCell(stateOf(member)) },
          { title: "SINCE", right: true, cell: ({ sinceMs }) => formatAge(sinceMs) },
          { title: "ADDRESS", cell: ({ bind }) => bind },
          { title: "ID", cell: ({ id }) => ({ text: shortId(id), style: "dim" }) },
          { title: "ZONE", cell: ({ zone }) => zone, optional: true },
          { title: "REGION", cell: ({ region }) => region, optional: true },
          { title: "VERSION", cell: ({ version }) => version, optional: true },
        ],
        call.terminal.style,
        WIDTH,
      ),
    );
  },
};

/** The most urgent state first: other members refuse one without a valid certificate. */
function stateOf(member: MemberShape): string {
  const { status, leaving, expired, revoked, replaced, maintenance } = member;
  if (revoked) return "revoked";
  if (replaced) return "replaced";
  if (expired && status !== "left") return "expired";
  if (status !== "alive") return status;
  if (leaving) return "leaving";
  return maintenance === undefined ? status : "maintenance";
}
