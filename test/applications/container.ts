/** A captured container in which the snippets of docs/guides/applications.md call their services by name. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { ContainerHost, ROOT } from "../containers/host.ts";
import { runContainer, startDns } from "../containers/servers.ts";
import type { Client } from "./document.ts";
import { commandOf } from "./host.ts";

export class ApplicationContainer implements AsyncDisposable {
  readonly #host: ContainerHost;

  private constructor(host: ContainerHost) {
    this.#host = host;
  }

  /** `libraries`: a folder with packages for Python and Java. Without it, only programs in /usr and Node run. */
  static async start(threads: number, libraries?: string): Promise<ApplicationContainer> {
    const tools = libraries === undefined ? { mounts: [], env: {} } : toolchains(libraries);
    const host = await ContainerHost.start(tools.mounts);
    try {
      symlinkSync(join(ROOT, "node_modules"), join(host.folder, "files/node_modules"));
      await Promise.all([host.startEngine(), startDns(host)]);
      await host.startAgent(`--dev --capture podman --data-threads ${threads}`);
      await host.start(`node ${ROOT}/test/applications/served/main.ts`, /^ready$/m);
      const env = Object.entries(tools.env).map(([name, value]) => `--env '${name}=${value}'`);
      await runContainer(host, "client", { workload: "caller" }, env.join(" "));
      await host.whenCaptured("client");
      return new ApplicationContainer(host);
    } catch (error) {
      await host[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The client's output, including errors. */
  async run(client: Client): Promise<string> {
    const [file, ...command] = commandOf(client);
    const path = this.#host.write(file, client.code);
    return (await this.#host.attempt(`podman exec client ${command.join(" ")} ${path}`)).text;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#host[Symbol.asyncDispose]();
  }
}

function toolchains(libraries: string) {
  const ask = (program: string, ...args: string[]) =>
    spawnSync(program, args, { encoding: "utf8" }).stdout?.trim() ?? "";
  const python = ask("python3", "-c", "import sys; print(sys.base_prefix)");
  const [go, modules] = ask("go", "env", "GOROOT", "GOMODCACHE").split("\n");
  const dotnet = ask("sh", "-c", 'found=$(command -v dotnet) && dirname "$(realpath "$found")"');
  const java = readdirSync("/etc").flatMap((name) =>
    name.startsWith("java") ? join("/etc", name) : [],
  );
  const mounts = [libraries, python, go, modules, dotnet, ...java].flatMap((path) =>
    path && existsSync(path) ? path : [],
  );
  const env = {
    PATH: [`${python}/bin`, `${go}/bin`, dotnet, dirname(process.execPath), "/usr/bin"].join(":"),
    PYTHONPATH: libraries,
    CLASSPATH: `${libraries}/*`,
    DOTNET_SYSTEM_GLOBALIZATION_INVARIANT: "1",
    DOTNET_CLI_TELEMETRY_OPTOUT: "1",
    GOMODCACHE: modules,
    GOFLAGS: "-buildvcs=false",
  };
  return { mounts, env };
}
