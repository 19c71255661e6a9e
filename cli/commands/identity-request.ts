/** `grapevine identity request`: asks for a certificate, for a key that stays on this host. */
import { readLabel } from "../../agent/config/values.ts";
import { outputFlag } from "../authority.ts";
import { type Call, type Definition, usageError, valueFlag } from "../command.ts";
import { type FoundHost, findHost, HOST_FLAGS } from "../host-identity.ts";
import { print } from "../output.ts";
import { outputFile } from "../output-file.ts";
import { reading } from "../registration-flags.ts";

export const command: Definition = {
  summary: "create a request for a certificate; the key stays on this host",
  details:
    "Uses the key of this host's agent, or creates one in the data directory (mode 0600). Take the " +
    "request, which is not secret, to `grapevine ca sign`.",
  flags: [
    valueFlag("name", "NAME", "name to propose; by default, that of the running agent"),
    outputFlag("file to write"),
    ...HOST_FLAGS,
  ],
  examples: ["grapevine identity request --name web-17 -o web-17.req"],
  async run(call) {
    const { terminal, values } = call;
    const given = values.one("name");
    const name = given === undefined ? undefined : reading("name", () => readLabel(given));
    const { refuseOverwriting, writeRequestFile } = await import(
      "../../transport/identity/certificate-file.ts"
    );
    const output = values.one("output") ?? "";
    const path = outputFile("request", output, terminal.folder);
    refuseOverwriting(path, "request");
    const host = await findHost(call);
    const { bytes, key } = host.isRunning ? await askAgent(call, name) : await signHere(host, name);
    const request = writeRequestFile(path, bytes);
    return print(
      call,
      { path, name: request.name, id: request.peer },
      () =>
        `requested a certificate for ${request.name} (${request.peer}); the key stays ${key}\n` +
        `next, at the authority: grapevine ca sign ${output} --services LIST -o ${request.name}.crt\n`,
    );
  },
};

async function askAgent(call: Call, name: string | undefined) {
  const answer = await call.agent().request("POST", "/v1/certificates/request", { body: { name } });
  return {
    bytes: Buffer.from(answer.request, "base64"),
    key: "with the running agent",
  };
}

async function signHere({ dataDir, file }: FoundHost, name: string | undefined) {
  if (name === undefined) throw usageError("--name NAME is missing");
  const { signOfflineRequest } = await import("../../core/trust/request.ts");
  const { readBundle } = await import("../../transport/identity/bundle.ts");
  const { HostFiles } = await import("../../transport/identity/host-files.ts");
  const { KeySigner } = await import("../../transport/identity/signing.ts");
  const files = new HostFiles(dataDir);
  const seed = file === undefined ? files.ensureSeed() : readBundle(file).seed;
  return {
    bytes: signOfflineRequest(name, new KeySigner(seed)),
    key: `in ${file ?? files.pathOf("key")}`,
  };
}
