/** Commands for operators of a running agent: status, maintenance, forwards. */
import { describe, expect, it } from "vitest";
import { STATUS } from "./rows.ts";
import { FakeAgent, grapevine } from "./terminal.ts";

/** An instance here, and one elsewhere. */
const INSTANCES = [
  { id: "a-8080", agent: "a" },
  { id: "b-8080", agent: "b" },
];
const SERVICE = { namespace: "default", name: "web", instances: INSTANCES };
describe("status", () => {
  it("shows why an agent is not ready", async () => {
    const body = { ...STATUS, ready: false, reasons: ["certificate expired"] };
    await using agent = await FakeAgent.start({ "GET /v1/status": { body } });
    expect((await agent.run(["status"])).out).toContain("not ready: certificate expired");
  });

  it("shows if encryption is slow because libsodium is missing", async () => {
    const encryption = { library: "portable", problem: "GLIBC_2.33 not found" };
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { ...STATUS, encryption } },
    });
    const { out } = await agent.run(["status"]);
    expect(out).toMatch(/^encryption +slower, .* libsodium .*: GLIBC_2\.33 not found$/m);
  });

  it("shows why epoll is not used", async () => {
    const dataLoop = { loop: "net", problem: "Cannot find module 'koffi'" };
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { ...STATUS, dataLoop } },
    });
    const { out } = await agent.run(["status"]);
    expect(out).toMatch(/^data loop +net, because epoll .*: Cannot find module 'koffi'$/m);
  });

  it("shows why TLS does not use epoll", async () => {
    const tlsLoop = { loop: "net", problem: "Cannot find function 'SSL_read'" };
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { ...STATUS, tlsLoop } },
    });
    const { out } = await agent.run(["status"]);
    expect(out).toMatch(/^TLS +slower, because OpenSSL .*: Cannot find\s+function 'SSL_read'$/m);
  });

  it("shows the threads that serve requests", async () => {
    const dataThreads = { running: 2, wanted: 3, restarts: 1, problem: "" };
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { ...STATUS, dataThreads } },
    });
    const { out } = await agent.run(["status"]);
    expect(out).toMatch(/^data threads +2 of 3 running; 1 have crashed and were replaced/m);
  });
});

describe("maintenance", () => {
  const PATH = "/v1/maintenance";

  it("applies to the whole host, or to the only local instance of a service", async () => {
    await using agent = await FakeAgent.start({
      [`PUT ${PATH}`]: { body: { inFlight: 0 } },
      [`DELETE ${PATH}`]: { body: {} },
      "GET /v1/services/default/web": { body: SERVICE },
      "GET /v1/status": { body: STATUS },
    });
    const run = async (text: string) => (await agent.run(["maintenance", ...text.split(" ")])).out;
    expect(await run("on --reason disk")).toBe(
      "this host is in maintenance; no requests in flight\n",
    );
    expect(await run("on web")).toContain("web/a-8080 is in maintenance");
    expect(await run("off web --instance x")).toBe("web/x is back in service\n");
    const orders = agent.received.filter(({ path }) => path === PATH);
    expect(orders.map(({ method, body }) => [method, body])).toEqual([
      ["PUT", { reason: "disk" }],
      ["PUT", { service: "default/web", instance: "a-8080" }],
      ["DELETE", { service: "default/web", instance: "x" }],
    ]);
  });

  it("is shown by status", async () => {
    const web = { service: "default/web", instance: "one", reason: "" };
    const maintenance = [{ service: null, instance: null, reason: "disk" }, web];
    await using agent = await FakeAgent.start({
      "GET /v1/status": { body: { ...STATUS, maintenance } },
    });
    const { out } = await agent.run(["status"]);
    expect(out).toMatch(/^maintenance +this host: disk\nmaintenance +default\/web\/one$/m);
  });

  it.each(["", "maybe", "on --instance x"])("%j is wrong usage", async (text) => {
    const words = ["maintenance", ...text.split(" ").filter(Boolean)];
    expect((await grapevine(words)).code).toBe(2);
  });
});

describe("a forward", () => {
  it("warns about an unknown service and suggests a similar name", async () => {
    await using agent = await FakeAgent.start({
      "PUT /v1/forwards": { body: { listen: "127.0.0.1:9" } },
      "GET /v1/services": { body: [SERVICE] },
    });
    const forward = async (name: string) => await agent.run(["forward", name, "127.0.0.1:9"]);
    expect((await forward("web")).err).toBe("");
    expect(await forward("wbe")).toMatchObject({
      code: 0,
      err: "grapevine: warning: service default/wbe does not exist yet; did you mean default/web?\n",
    });
    expect((await forward("orders")).err).toContain("service default/orders does not exist yet");
    // Sharing a namespace is no similarity.
    expect((await forward("nope")).err).not.toContain("did you mean");
  });
});
