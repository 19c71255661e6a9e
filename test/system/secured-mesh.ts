/** Agents with real certificates, and the commands of a page of the manual. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type AgentProcess, type CommandResult, Fleet } from "../support/fleet.ts";

const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
/** Words of the manual's commands that name a file. */
const FILE = /\.(?:yaml|id|html|csv)$|^\.\//;

export class SecuredMesh extends Fleet {
  file(name: string): string {
    return join(this.directory, name);
  }

  write(name: string, content: string | object): void {
    writeFileSync(this.file(name), typeof content === "string" ? content : JSON.stringify(content));
  }

  /** Runs a command as the manual writes it, with its files in this mesh's directory. */
  run(agent: AgentProcess | undefined, line: string): Promise<CommandResult> {
    const words = line.replace(/^grapevine /, "").split(/ +/);
    const args = words.map((word) => (FILE.test(word) ? this.file(word) : word));
    return this.command(agent, args, PASSPHRASE);
  }

  /** Its standard output; throws if it fails. */
  async output(agent: AgentProcess | undefined, line: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(agent, line);
    if (code !== 0) throw new Error(`${line} ended with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  /** Makes an authority, and an identity for each name with the flags of `ca issue`. */
  async certify(identities: Readonly<Record<string, string>>): Promise<void> {
    await this.output(undefined, "ca init ./ca --trust-domain example.org");
    for (const [name, flags] of Object.entries(identities)) {
      await this.output(undefined, `ca issue --ca ./ca --name ${name} ${flags} -o ${name}.id`);
    }
  }

  async revoke(agent: AgentProcess, name: string): Promise<void> {
    await this.output(undefined, `ca revoke --ca ./ca --name ${name}`);
    await this.output(agent, "revoke ./ca/revocations.json");
  }

  member(name: string, seed?: AgentProcess, ...args: string[]): Promise<AgentProcess> {
    return this.agent(name, {
      args: ["--identity", this.file(`${name}.id`), ...args],
      ...(seed === undefined ? {} : { join: seed.bind }),
    });
  }
}

/** The first block of a language under a heading of a page in docs/guides/. */
export function blockUnder(page: string, heading: string, language: string): string {
  const text = readFileSync(new URL(`../../docs/guides/${page}`, import.meta.url), "utf8");
  const section = text.split(`\n## ${heading}\n`)[1] ?? "";
  const block = section.split(`\`\`\`${language}\n`)[1]?.split("```")[0];
  if (block === undefined) throw new Error(`${page} has no ${language} under ${heading}`);
  return block;
}

export function commandsUnder(page: string, heading: string): readonly string[] {
  const lines = blockUnder(page, heading, "sh").trim().split("\n");
  return lines.map((line) => line.replace(/ +#.*/, ""));
}
