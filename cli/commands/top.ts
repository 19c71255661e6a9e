import { type Definition, switchFlag } from "../command.ts";
import { print, warnOfUnheard } from "../output.ts";
import { SORTS, topScreen } from "../top-screen.ts";

const INTERVAL_MS = 2_000;
/** Services listed where there is no screen to fill. */
const ROWS_MAX = 100;
/** Lines that the frame and the findings need. */
const OTHER_LINES = 14;
const HOME = "\x1b[H";
const CLEAR_LINE = "\x1b[K";
const CLEAR_REST = "\x1b[J";
const CLEAR_SCREEN = "\x1b[2J";

export const command: Definition = {
  summary: "show a live list of services and their problems",
  details:
    "Shows the same figures as the dashboard, refreshed every two seconds. Press s to change the " +
    "order, q or Ctrl-C to quit. Prints once if the output is not a terminal, or with --once or " +
    "--json.",
  flags: [switchFlag("once", "print once and exit")],
  examples: ["grapevine top", "grapevine top --once --json"],
  async run(call) {
    const { terminal, values, json } = call;
    const agent = call.agent();
    const ask = async () => await agent.get("/v1/mesh/overview");
    if (values.has("once") || json || terminal.rows === undefined) {
      const overview = await ask();
      warnOfUnheard(call, overview.unheard, "their requests are not counted");
      const options = { sort: "trouble", rowsMax: ROWS_MAX } as const;
      return print(call, overview, () => topScreen(overview, terminal, options));
    }
    let sort = 0;
    let wake = () => {};
    const stop = new AbortController();
    const release = terminal.onKey((key) => {
      if (key === "q" || key === "\x03") stop.abort();
      if (key === "s") sort = (sort + 1) % SORTS.length;
      wake();
    });
    const rowsMax = Math.max(5, terminal.rows - OTHER_LINES);
    terminal.out(CLEAR_SCREEN);
    try {
      while (!stop.signal.aborted && !terminal.signal.aborted) {
        const order = SORTS[sort] ?? "trouble";
        const screen = topScreen(await ask(), terminal, { sort: order, rowsMax });
        const lines = `${screen}\ns order: ${order}   q quit`.split("\n");
        terminal.out(`${HOME}${lines.join(`${CLEAR_LINE}\n`)}${CLEAR_LINE}${CLEAR_REST}`);
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, INTERVAL_MS);
          wake = () => {
            clearTimeout(timer);
            resolve();
          };
        });
      }
    } finally {
      release();
      terminal.out("\n");
    }
    return 0;
  },
};
