/** A process that hosts actors, and dies as soon as a number of calls to `reset` are in flight. */
import { type ChildProcess, spawn } from "node:child_process";
import { connect, defineActor } from "../../index.ts";

export function spawnDyingHost(socket: string, type: string, calls: number): ChildProcess {
  return spawn(process.execPath, [import.meta.filename, socket, type, `${calls}`]);
}

if (import.meta.main) {
  const [socket = "", name = "", calls] = process.argv.slice(2);
  let inFlight = 0;
  const type = defineActor(name, () => ({
    ok: async () => {},
    reset: () =>
      new Promise(() => {
        inFlight += 1;
        if (inFlight === Number(calls)) process.kill(process.pid, "SIGKILL");
      }),
  }));
  await connect({ socket, actors: [type] });
}
