import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { readTls } from "../../../agent/telemetry/otlp/collector.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";

it("reads the PEM files for a collector as PowerShell saves them", async () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-pem-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = { cert: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  writeFileSync(files.cert, `\ufeff${EXAMPLE_CERT.replaceAll("\n", "\r\n")}`, "utf16le");
  writeFileSync(files.key, `\ufeff${EXAMPLE_KEY.replaceAll("\n", "\r\n")}`, "utf16le");
  const options = await readTls(files);
  expect(() => createSecureContext(options)).not.toThrow();
});

it("refuses an empty file of roots, with which Node would trust the public ones", async () => {
  await expect(readTls({ ca: "/dev/null" })).rejects.toThrow(
    "cannot read /dev/null: it is empty or not in PEM form",
  );
});

it("names a PEM file without an end", async () => {
  await expect(readTls({ ca: "/dev/zero" })).rejects.toThrow(/\/dev\/zero: .* than 16 MiB/);
});
