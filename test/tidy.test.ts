/** The house rules, applied to this repository. test/tidy/rules.test.ts proves that each can fail. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { LOCAL_ERRORS, REQUEST_ERRORS } from "../core/errors.ts";
import { POOL_DEFAULTS } from "../core/inbound/http1-pool.ts";
import { LINK_DEFAULTS } from "../core/link/config.ts";
import { MEMBERSHIP_PRESETS } from "../membership/detector/config.ts";
import { ANTI_ENTROPY_DEFAULTS } from "../membership/directory/anti-entropy.ts";
import { DIRECTORY_DEFAULTS } from "../membership/directory/directory.ts";
import { BREAKER_DEFAULTS } from "../policies/breaker.ts";
import { LATENCY_DEFAULTS } from "../policies/latency.ts";
import { RETRY_DEFAULTS } from "../policies/retry.ts";
import { LISTENER_LIMITS } from "../transport/http/listener-server.ts";
import * as rules from "./tidy/rules.ts";
import { readRepository } from "./tidy/source.ts";

const ROOT = fileURLToPath(new URL("..", import.meta.url)).replace(/\/$/, "");
const files = readRepository(ROOT);

describe("the repository", () => {
  const checks: readonly (readonly [string, rules.Rule])[] = [
    ["imports only along the table of the architecture", rules.importTable],
    ["orders the folders of core, policies and agent without circles", rules.subfolderOrder],
    ["keeps the parts of an agent in its daemon", rules.partsStayInDaemon],
    [
      "keeps the code of each kind of policy from importing their table",
      rules.kindsUseTheirSchemas,
    ],
    ["keeps the daemon small", rules.daemonStaysSmall],
    ["keeps time, randomness and I/O out of the pure folders", rules.pureFolders],
    ["imports restricted packages only where allowed", rules.guests],
    ["has short functions", rules.shortFunctions],
    ["writes object literals plainly", rules.plainLiterals],
    ["has no unused exports", rules.deadExports],
    ["has no unused files", rules.deadFiles],
    ["has no leftovers", rules.leftovers],
    ["names its files and exports well", rules.names],
    ["tests every pure file", rules.pureFilesAreTested],
  ];
  it.each(checks)("%s", (_title, rule) => {
    expect(rule(files)).toEqual([]);
  });

  it("names its long files", () => {
    for (const line of rules.longFiles(files)) process.stdout.write(`${line}\n`);
  });

  it("documents every error, and no other", () => {
    const codes = [...Object.keys(REQUEST_ERRORS), ...Object.keys(LOCAL_ERRORS)];
    const document = readFileSync(`${ROOT}/docs/reference/errors.md`, "utf8");
    expect(rules.errorsAreDocumented(codes, document)).toEqual([]);
  });

  it("documents no bound that does not exist", () => {
    const { region, pushEnabled, antiEntropy, ...directory } = DIRECTORY_DEFAULTS;
    expect([region, pushEnabled, antiEntropy]).toHaveLength(3);
    const configurations = [
      ...[LINK_DEFAULTS, LISTENER_LIMITS, POOL_DEFAULTS, MEMBERSHIP_PRESETS.lan, directory],
      ...[ANTI_ENTROPY_DEFAULTS, BREAKER_DEFAULTS, RETRY_DEFAULTS, LATENCY_DEFAULTS],
    ];
    const settings = configurations.flatMap((configuration) => Object.keys(configuration));
    const document = readFileSync(`${ROOT}/docs/reference/limits.md`, "utf8");
    expect(rules.limitsExist(files, settings, document)).toEqual([]);
  });
});
