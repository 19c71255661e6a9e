import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { type ConfigSource, loadConfig } from "../../../agent/config/load.ts";
import { everyInterface } from "../../../transport/addresses.ts";

const folder = mkdtempSync(join(tmpdir(), "grapevine-config-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const host = { uid: 1000, home: "/home/u", temporary: "/tmp" };
type Input = Partial<ConfigSource>;
const load = (input: Input) => loadConfig({ flags: {}, env: {}, folder, host, ...input });
const loadDev = (flags: ConfigSource["flags"] = {}, env: ConfigSource["env"] = {}) =>
  load({ flags: { dev: true, ...flags }, env });

function file(text: string): string {
  const path = join(folder, "agent.yaml");
  writeFileSync(path, text);
  return path;
}

function problem(input: Input): { code: string; message: string } {
  try {
    load(input);
  } catch (error) {
    const { short, message } = error as { short: string; message: string };
    return { code: short, message };
  }
  throw new Error("it was accepted");
}

describe("defaults", () => {
  it("are as documented for an agent with an identity", () => {
    const { config, warnings } = load({ flags: { identity: "a.id" } });
    expect(warnings).toEqual([]);
    expect(config).toMatchObject({
      nameGiven: false,
      dataDir: "/home/u/.local/state/grapevine",
      socket: "/tmp/grapevine-1000/agent.sock",
      bind: { host: everyInterface(), port: 7946, movable: false },
      linkBind: { host: everyInterface(), port: 7947 },
      httpProxy: { host: "127.0.0.1", port: 15001 },
      admin: { host: "127.0.0.1", port: 15000 },
      dns: { host: "127.0.0.1", port: 15053 },
      dnsForward: undefined,
      vip: undefined,
      cluster: "default",
      egress: "allow",
      drainTimeoutMs: 15_000,
      logLevel: "info",
      enableExecChecks: false,
      trust: { kind: "identity", file: join(folder, "a.id") },
      services: [],
    });
  });

  it("trust no proxy and allow no host, unless they are named", () => {
    expect(loadDev({}).config).toMatchObject({ allowedHosts: [], trustedProxies: [] });
    const named = {
      "allow-host": ["Shop.example.", "*.example.org", "*"],
      "trusted-proxy": ["10.0.0.5", "fd00::/64"],
    };
    expect(loadDev(named).config).toMatchObject({
      allowedHosts: ["shop.example", "*.example.org", "*"],
      trustedProxies: ["10.0.0.5/32", "fd00::/64"],
    });
    for (const host of ["https://a.example", "a.example:80", "*example.org", "*."]) {
      expect(() => loadDev({ "allow-host": [host] })).toThrow("--allow-host: expects a host");
    }
    for (const network of ["lb.example", "10.0.0.0/33", "10.0.0.0/", "::/129"]) {
      expect(() => loadDev({ "trusted-proxy": [network] })).toThrow("--trusted-proxy: expects");
    }
  });

  it("come with a warning if virtual addresses are on but DNS is off", () => {
    const { warnings } = loadDev({ dns: "off", vip: "127.77.0.0/16" });
    expect(warnings).toEqual([expect.stringMatching("^--vip: has no effect with --dns off")]);
  });

  it("come with a warning instead of virtual addresses outside the loopback range", () => {
    const { config, warnings } = loadDev({ vip: "10.77.0.0/16" });
    expect([config.vip, warnings]).toEqual([
      undefined,
      [expect.stringMatching(/^--vip: .*127.0.0.0\/8/)],
    ]);
  });

  it("use the system's DNS servers for other names unless configured", () => {
    const forward = (...given: string[]) => loadDev({ "dns-forward": given }).config.dnsForward;
    expect(forward("10.0.0.2", "::1")).toEqual([
      { host: "10.0.0.2", port: 53 },
      { host: "::1", port: 53 },
    ]);
    expect(forward("off")).toEqual([]);
    expect(() => forward("off", "10.0.0.2")).toThrow(
      '--dns-forward: "off" cannot be combined with servers',
    );
  });

  it("are loopback addresses that may move with --dev", () => {
    const { config } = loadDev();
    expect(config.bind).toEqual({ host: "127.0.0.1", port: 7946, movable: true });
    expect(config.httpProxy).toEqual({ host: "127.0.0.1", port: 15001, movable: true });
    expect(config.trust).toEqual({ kind: "dev" });
    expect(loadDev({ bind: "127.0.0.1:7" }).config.bind.movable).toBe(false);
  });

  it("of paths follow root, XDG_RUNTIME_DIR and XDG_STATE_HOME", () => {
    const env = { XDG_RUNTIME_DIR: "/run/user/1000", XDG_STATE_HOME: "/state" };
    expect(loadDev({}, env).config).toMatchObject({
      socket: "/run/user/1000/grapevine/agent.sock",
      dataDir: "/state/grapevine",
    });
    const root = loadConfig({ flags: { dev: true }, env: {}, folder, host: { ...host, uid: 0 } });
    expect(root.config).toMatchObject({
      socket: "/run/grapevine/agent.sock",
      dataDir: "/var/lib/grapevine",
    });
  });
});

describe("a user without a home directory", () => {
  const homeless = { ...host, home: undefined };

  it("can run an agent, with a warning that registrations may be lost", () => {
    const { config, warnings } = load({ flags: { identity: "a.id" }, host: homeless });
    expect(config.dataDir).toBe("/tmp/grapevine-1000/state");
    expect(warnings).toEqual([
      "/tmp/grapevine-1000/state may not survive a reboot; choose another directory with " +
        "--data-dir",
    ]);
  });

  it("gets no warning with --dev or --data-dir", () => {
    expect(load({ flags: { dev: true }, host: homeless }).warnings).toEqual([]);
    const flags = { identity: "a.id", "data-dir": "/tmp/a" };
    expect(load({ flags, host: homeless }).warnings).toEqual([]);
  });
});

describe("precedence", () => {
  it("is flag, variable, file", () => {
    const config = file("name: from-file\nzone: from-file\nregion: from-file\n");
    const env = { GRAPEVINE_ZONE: "from-env", GRAPEVINE_REGION: "from-env" };
    const flags = { dev: true, config, region: "from-flag" };
    expect(load({ flags, env }).config).toMatchObject({
      name: "from-file",
      nameGiven: true,
      zone: "from-env",
      region: "from-flag",
    });
  });

  it("puts GRAPEVINE_SOCKET last, because it selects the agent for commands", () => {
    const env = { GRAPEVINE_SOCKET: "/tmp/other.sock" };
    const config = file("socket: /tmp/own.sock\n");
    expect(loadDev({ config }, env).config.socket).toBe("/tmp/own.sock");
    expect(loadDev({ socket: "/tmp/flag.sock" }, env).config.socket).toBe("/tmp/flag.sock");
    expect(loadDev({}, env).config.socket).toBe("/tmp/other.sock");
  });

  it("lets off in a flag override an address in the file", () => {
    const flags = { dev: true, config: file("admin: 127.0.0.1:9\n"), admin: "off" };
    expect(load({ flags }).config.admin).toBeUndefined();
  });

  it("reads the file from GRAPEVINE_CONFIG, and resolves its paths relative to it", () => {
    mkdirSync(join(folder, "etc"), { recursive: true });
    writeFileSync(join(folder, "etc/a.yaml"), "identity: keys/a.id\ndataDir: /var/x\n");
    const { config } = load({ env: { GRAPEVINE_CONFIG: "etc/a.yaml" } });
    expect(config.trust).toEqual({ kind: "identity", file: join(folder, "etc/keys/a.id") });
    expect(config.dataDir).toBe("/var/x");
  });

  it("reads lists from repeated flags and from commas in variables", () => {
    const twice = { join: ["127.0.0.1:1", "[::1]:2", "127.0.0.1:1"], label: ["a=1", "b=2"] };
    expect(loadDev(twice).config).toMatchObject({
      join: ["127.0.0.1:1", "[::1]:2"],
      labels: { a: "1", b: "2" },
    });
    const env = { GRAPEVINE_JOIN: "127.0.0.1:1, localhost:2", GRAPEVINE_DEV: "true" };
    expect(load({ env }).config.join).toEqual(["127.0.0.1:1", "localhost:2"]);
  });

  it("is the same when reloaded from its source", () => {
    const flags = { dev: true, config: file("zone: one\n") };
    const { config } = load({ flags });
    file("zone: two\n");
    expect(loadConfig(config.source).config.zone).toBe("two");
  });
});

describe("mistakes", () => {
  it("name the flag", () => {
    const { code, message } = problem({ flags: { dev: true, "drain-timeout": "15" } });
    expect(code).toBe("config_invalid");
    expect(message).toContain(
      '--drain-timeout: expects a duration such as 250ms, 15s or 1h, not "15"',
    );
  });

  it("name the variable", () => {
    const { message } = problem({ env: { GRAPEVINE_DEV: "1", GRAPEVINE_EGRESS: "no" } });
    expect(message).toContain("GRAPEVINE_EGRESS: expects allow or deny");
  });

  it("are all reported at once", () => {
    const config = file("bind: nowhere\nzone: 'a b'\n");
    const { message } = problem({ flags: { dev: true, config, cluster: "A" } });
    expect(message).toContain(`${config}:1:7: bind: expects HOST:PORT`);
    expect(message).toContain(`${config}:2:7: zone: expects 1 to 63 letters`);
    expect(message).toContain("--cluster: expects a DNS label");
  });

  it("in the name of a variable are warnings with a suggestion", () => {
    const { warnings } = loadDev({}, { GRAPEVINE_ZNOE: "x", GRAPEVINE_CA_PASSPHRASE: "y" });
    expect(warnings).toEqual(["unknown variable GRAPEVINE_ZNOE; did you mean GRAPEVINE_ZONE?"]);
  });

  it("include a missing file", () => {
    const { code, message } = problem({ flags: { dev: true, config: "none.yaml" } });
    expect(code).toBe("config_invalid");
    expect(message).toContain("none.yaml: file not found");
  });

  it("include a socket path that is too long", () => {
    const { message } = problem({ flags: { dev: true, socket: `/tmp/${"x".repeat(120)}` } });
    expect(message).toMatch(/--socket: .* is 125 bytes long; the system's limit/);
  });
});

describe("labels", () => {
  it("that exceed the limit are refused before the agent starts", () => {
    const label = Array.from({ length: 33 }, (_, at) => `key-${at}=value`);
    const { code, message } = problem({ flags: { dev: true, label } });
    expect(code).toBe("config_invalid");
    expect(message).toContain("--label: an agent can have at most 32 labels, not 33");
  });
});

describe("identity", () => {
  it("is required, and the error explains how to create one", () => {
    const { code, message } = problem({});
    expect(code).toBe("identity_missing");
    expect(message).toContain("grapevine ca init");
    expect(message).toContain("--dev");
  });

  it("and --dev exclude each other", () => {
    const { message } = problem({ flags: { dev: true, identity: "a.id" } });
    expect(message).toContain("--dev and --identity exclude each other");
  });

  it.each(["bind", "advertise", "link-bind", "link-advertise", "http-proxy", "admin", "dns"])(
    "of development refuses a --%s that other hosts can reach",
    (flag) => {
      const { code, message } = problem({ flags: { dev: true, [flag]: "10.0.0.1:7000" } });
      expect(code).toBe("config_invalid");
      expect(message).toContain(`--${flag}: 10.0.0.1:7000 is not a loopback address`);
    },
  );

  it("of development can join only agents on this host", () => {
    const { message } = problem({ flags: { dev: true, join: ["seed.example:7946"] } });
    expect(message).toContain("--join: seed.example:7946 is not a loopback address");
  });
});
