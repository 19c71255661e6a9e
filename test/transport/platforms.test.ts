/** Platforms that the tests do not run on, as far as a process can pretend to be one. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";

async function outputOf(script: string): Promise<string> {
  const args = ["--input-type=module", "-e", script];
  const cwd = new URL("../../transport", import.meta.url);
  return (await promisify(execFile)(process.execPath, args, { cwd })).stdout.trim();
}

it.each([
  ["x64", "12 4"],
  ["arm64", "16 8"],
])("an epoll_event has the size and the offset of its data that %s has", async (arch, layout) => {
  const output = await outputOf(`
    Object.defineProperty(process, "arch", { value: "${arch}" });
    const { EVENT_WORDS, EVENT_ID } = await import("./loop/system-calls.ts");
    console.log(\`\${4 * EVENT_WORDS} \${4 * EVENT_ID}\`);`);
  expect(output).toBe(layout);
});

it("a Secret is sealed and opened where glibc is too old for libsodium", async () => {
  const output = await outputOf(`
    process.dlopen = () => { throw new Error("version GLIBC_2.33 not found"); };
    const { loadSodium } = await import("./crypto/sodium.ts");
    const { openSealed, sealFor } = await import("./crypto/sealed-box.ts");
    const { KeySigner, newSeed } = await import("./identity/signing.ts");
    const seed = newSeed();
    const { publicKey } = new KeySigner(seed);
    const sealed = sealFor(publicKey, Buffer.from("hidden"));
    const plain = openSealed(sealed, Uint8Array.from([...seed, ...publicKey]));
    console.log(loadSodium().sodium === undefined ? Buffer.from(plain).toString() : "it has loaded");`);
  expect(output).toBe("hidden");
});
