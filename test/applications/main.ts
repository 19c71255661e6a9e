/**
 * Runs every snippet of docs/guides/applications.md in every way and compares the results with the table
 * there. Requires Linux, root and the languages; missing ones are reported and skipped. Python
 * packages are installed in a temporary directory. Arguments: the clients to run, as named in the
 * table; default all.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { lacksContainers } from "../containers/host.ts";
import { ApplicationContainer } from "./container.ts";
import { type Client, readClients, WAYS } from "./document.ts";
import { ApplicationHost, GO_MODULE, lacksProgram, outcomeOf } from "./host.ts";
import { CAN_HAVE_PRIVATE_RESOLVER } from "./private-resolver.ts";

const PYTHON_PACKAGES = ["requests", "httpx", "aiohttp"];
const JAVA_PROJECT = fileURLToPath(new URL("pom.xml", import.meta.url));
/** The command that prints the version of each language. */
const VERSIONS: Readonly<Record<string, readonly string[]>> = {
  python: ["python3", "--version"],
  go: ["go", "version"],
  java: ["java", "--version"],
  csharp: ["dotnet", "--version"],
};

function isInstalled(client: Client): boolean {
  const [program, ...args] = VERSIONS[client.language] ?? ["true"];
  return !lacksProgram(client) && spawnSync(program ?? "", args).status === 0;
}

/** Downloads the modules and archives of gRPC, while names can still be resolved. False if that fails. */
function fetchLibraries({ name }: Client, folder: string): boolean {
  const copy = ["dependency:copy-dependencies", `-DoutputDirectory=${folder}`];
  const commands: Readonly<Record<string, readonly string[]>> = {
    "grpc-go": ["go", "-C", GO_MODULE, "build", "google.golang.org/grpc"],
    "grpc-java": ["mvn", "-q", "-B", "-f", JAVA_PROJECT, ...copy],
  };
  const [program = "true", ...args] = commands[name] ?? [];
  return spawnSync(program, args, { stdio: "inherit" }).status === 0;
}

/** Returns the number of failures. */
async function runInContainer(
  clients: readonly Client[],
  threads: number,
  libraries: string,
): Promise<number> {
  const way = `by name in a container, ${threads} data threads`;
  if (lacksContainers()) {
    process.stdout.write(`${way}: not tested\n`);
    return 0;
  }
  await using container = await ApplicationContainer.start(threads, libraries);
  let failures = 0;
  for (const client of clients) {
    const printed = await container.run(client);
    const isRight = outcomeOf(printed, "name") === "yes";
    if (!isRight) failures += 1;
    process.stdout.write(`${client.name}, ${way}: ${isRight ? "yes" : `no:\n${printed}`}\n`);
  }
  return failures;
}

async function main(): Promise<number> {
  if (!CAN_HAVE_PRIVATE_RESOLVER) {
    process.stderr.write("the snippets need a mount namespace: Linux, as root\n");
    return 1;
  }
  const packages = mkdtempSync(join(tmpdir(), "grapevine-python-"));
  let failures = 0;
  try {
    const install = ["-m", "pip", "install", "--quiet", "--target", packages, ...PYTHON_PACKAGES];
    execFileSync("python3", install, { stdio: "inherit" });
    await using host = await ApplicationHost.start();
    const chosen = process.argv.slice(2);
    const tested: Client[] = [];
    for (const client of readClients()) {
      if (chosen.length > 0 && !chosen.includes(client.name)) continue;
      if (!isInstalled(client) || !fetchLibraries(client, packages)) {
        process.stdout.write(`${client.name}: not tested\n`);
        continue;
      }
      tested.push(client);
      for (const way of WAYS) {
        const printed = await host.run(client, way, {
          PYTHONPATH: packages,
          CLASSPATH: `${packages}/*`,
        });
        const reached = outcomeOf(printed, way);
        const isRight = reached === client.promised[way];
        if (!isRight) failures += 1;
        const found = isRight ? "" : `, not ${client.promised[way]}:\n${printed}`;
        process.stdout.write(`${client.name}, ${way}: ${reached}${found}\n`);
      }
    }
    for (const threads of [0, 2]) failures += await runInContainer(tested, threads, packages);
  } finally {
    rmSync(packages, { recursive: true, force: true });
  }
  return failures === 0 ? 0 : 1;
}

process.exitCode = await main();
