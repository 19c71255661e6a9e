import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { ServiceKey } from "../../../core/types.ts";
import { findProgram, isMissing } from "../../programs/programs.ts";
import { until } from "../../support/polling.ts";
import { Rig } from "./rig.ts";

const PARAMS = "include /etc/nginx/proxy_params;";
const LOCATIONS = {
  stock: PARAMS,
  bare: "",
  persistent: `${PARAMS} proxy_http_version 1.1; proxy_set_header Connection "";`,
  secure: "proxy_set_header Host $host; proxy_set_header X-Forwarded-Proto https;",
};
const VISITOR = [
  "Host: shop.example.org",
  "User-Agent: Mozilla/5.0",
  "Origin: https://pay.example.com",
  "Sec-Fetch-Site: cross-site",
].flatMap((field) => ["-H", field]);

describe.skipIf(isMissing("nginx", "curl"))("nginx in front of a forward", () => {
  const rig = new Rig();
  const folder = mkdtempSync(join(tmpdir(), "grapevine-nginx-"));
  const socket = join(folder, "socket");
  let stop = async (): Promise<unknown> => undefined;

  beforeAll(async () => {
    await rig.serve("web", ({ headers }, response) => {
      response.end(`${headers["x-forwarded-proto"]}://${headers["x-forwarded-host"]}`);
    });
    const service = "default/web" as ServiceKey;
    const mode = { kind: "service", service, port: 80, refusesPages: true } as const;
    const { address } = await rig.listen({ mode });
    const locations = Object.entries(LOCATIONS).map(
      ([name, lines]) => `location /${name} { proxy_pass http://${address}; ${lines} }`,
    );
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${name};`,
    );
    writeFileSync(
      join(folder, "nginx.conf"),
      `daemon off; master_process off; pid pid; events {} http { access_log off;
      ${temporary.join(" ")} server { listen unix:${socket}; ${locations.join(" ")} } }`,
    );
    const flags = ["-p", folder, "-c", "nginx.conf", "-e", "stderr"];
    const nginx = spawn(findProgram("nginx") as string, flags, { stdio: "inherit" });
    const exited = once(nginx, "exit");
    stop = () => Promise.all([nginx.kill(), exited]);
    await until(() => existsSync(socket));
  });

  afterAll(async () => {
    await stop();
    await rig.close();
    rmSync(folder, { recursive: true });
  });

  it.each([
    ["stock", /^http:\/\/shop.example.org$/],
    ["bare", /^http:\/\/127.0.0.1:\d+$/],
    ["persistent", /^http:\/\/shop.example.org$/],
    ["secure", /^https:\/\/shop.example.org$/],
  ])("serves a visitor with the %s configuration", async (location, origin) => {
    const flags = ["-s", "--noproxy", "*", "--unix-socket", socket, ...VISITOR];
    const { stdout } = await promisify(execFile)("curl", [...flags, `http://nginx/${location}`]);
    expect(stdout).toMatch(origin);
  });
});
