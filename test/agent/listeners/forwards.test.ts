import { beforeEach, describe, expect, it } from "vitest";
import { Forwards } from "../../../agent/listeners/forwards.ts";
import type { ServicePort } from "../../../agent/listeners/service-listener.ts";
import type { ServiceKey, ServiceProtocol } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";

const DB = "default/db" as ServiceKey;
const FORWARD = { service: DB, port: undefined, listen: "127.0.0.1:5000" };

function viewWith(protocol: ServiceProtocol): MeshView {
  return { services: new Map([[DB, { protocol, instances: [] }]]) } as unknown as MeshView;
}

let stored: Map<string, unknown>;
let isFull: boolean;
let isTaken: boolean;
/** Protocols of the listeners that are open. */
let open: ServiceProtocol[];
let forwards: Forwards;

/** A disk takes a moment for each change. */
async function write(change: () => void): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 5));
  if (isFull) throw new Error("the disk is full");
  change();
}

beforeEach(() => {
  stored = new Map();
  isFull = false;
  isTaken = false;
  open = [];
  const listener = (protocol: ServiceProtocol) => {
    open.push(protocol);
    const close = async () => {
      open.splice(open.indexOf(protocol), 1);
    };
    return { address: FORWARD.listen, port: 5000, close } as never;
  };
  forwards = new Forwards({
    openListener: async (_address, _name, target) => {
      if (isTaken) throw new Error("the port is in use");
      return listener((target as ServicePort).protocol);
    },
    state: {
      forwards: () => [...stored].map(([key, document]) => ({ key, document })),
      putForward: (key, document) => write(() => stored.set(key, document)),
      deleteForward: async (key) => {
        await write(() => stored.delete(key));
        return true;
      },
    },
    view: () => viewWith("http"),
    onChange: () => {},
  });
});

describe("a forward", () => {
  it("stays removed if its service turns out to use another protocol meanwhile", async () => {
    await forwards.add(FORWARD);
    await Promise.all([forwards.remove(DB, undefined), forwards.onView(viewWith("tcp"))]);
    expect([open, stored.size, forwards.list()]).toEqual([[], 0, []]);
  });

  it("opens once its port is free, if it was taken when the agent started", async () => {
    stored.set(FORWARD.listen, { service: DB, port: null, protocol: "http" });
    isTaken = true;
    expect(await forwards.restore()).toEqual([expect.stringContaining("in use")]);
    expect(forwards.list()).toEqual([{ ...FORWARD, problem: expect.stringContaining("in use") }]);
    isTaken = false;
    await expect.poll(() => forwards.list()).toEqual([FORWARD]);
  });

  it("is closed again if it cannot be stored", async () => {
    isFull = true;
    await expect(forwards.add(FORWARD)).rejects.toThrow("full");
    expect([open, forwards.list()]).toEqual([[], []]);
  });

  it("is stored when it is acknowledged, also to the second who asks for it", async () => {
    const all = [forwards.add(FORWARD), forwards.add(FORWARD)];
    expect((await all[1])?.created).toBe(false);
    expect(stored.size).toBe(1);
    await Promise.all(all);
  });
});
