/** Renders docs/reference/configuration.md from the definitions that the agent uses to read its configuration. */
import { OTHER_VARIABLES } from "../../agent/config/other-variables.ts";
import { SETTING_KEYS, SETTINGS, type Setting, variableOf } from "../../agent/config/settings.ts";
import { CHECK_FIELDS } from "../../agent/registrations/check-schema.ts";
import { REGISTRATION_FIELDS } from "../../agent/registrations/schema.ts";
import { propertiesOf } from "../../core/schema/schema.ts";
import { sentence } from "./json-schema.ts";
import { code, generatedNote, table } from "./markdown.ts";

const RELOADABLE = SETTING_KEYS.filter((key) => SETTINGS[key].isReloadable === true);

const INTRODUCTION = `${generatedNote("agent/config/settings.ts")}
# Configuration

An agent reads its settings from flags, environment variables and a YAML file, in this order of
precedence:

\`\`\`sh
grapevine agent --config /etc/grapevine/agent.yaml --log-level debug
\`\`\`

\`\`\`yaml
# yaml-language-server: $schema=/usr/lib/grapevine/app/agent.schema.json
identity: /etc/grapevine/identity
join: ["10.0.0.1:7946", "10.0.0.2:7946"]
services:
  - name: web
    ports: [{ port: 8080 }]
    check: { type: http, path: /healthz }
\`\`\`

The first line is for editors with a YAML language server, which then complete and check the file.
Every package contains the schema, the npm package as \`grapevine/agent.schema.json\`.

Unknown keys and invalid values are errors, reported with their line. \`grapevine agent --check\` finds
them without starting an agent.

\`grapevine reload\` applies changes to ${listed([...RELOADABLE, "services"])}, and names
the settings that need a restart.

- An **address** is \`HOST:PORT\`, with IPv6 addresses in brackets: \`[::1]:7946\`. Port 0 lets the system
  choose where an agent listens.
- A **duration** is a number with a unit, \`ms\`, \`s\`, \`m\`, \`h\` or \`d\`: \`250ms\`, \`1m30s\`.
- A **DNS label** has 1 to 63 of \`a-z\`, \`0-9\` and \`-\`, with no \`-\` at either end. A **name** has 1 to 63
  letters, digits, \`.\`, \`_\` and \`-\`.
- A relative **path** in the file is relative to the file's directory, otherwise to the working directory.
- A **list** is a YAML list, a repeated flag, or a variable with commas.
`;

export function configurationDocument(): string {
  const sections = [
    INTRODUCTION,
    "## Settings\n",
    ...SETTING_KEYS.map((key) => settingSection(key, SETTINGS[key])),
    "## Services\n",
    "`services` is a list of instances on this host to register. Each needs `name` and one of `ports`,\n" +
      "`address` and `unix`. The [local API](api.md) takes the same fields.\n",
    fieldTable(propertiesOf(REGISTRATION_FIELDS)),
    "### `check`\n",
    "An instance with a check receives requests after its first success.\n",
    fieldTable(propertiesOf(CHECK_FIELDS)),
    "## Other environment variables\n",
    variableTable(),
  ];
  return sections.join("\n");
}

function settingSection(key: string, setting: Setting<unknown>): string {
  const { flag, placeholder, summary, details, kind, format } = setting;
  return [
    `### \`${key}\`\n`,
    `${[sentence(summary), details].filter(Boolean).join(" ")}\n`,
    `- Type: ${format.type}${kind === "many" ? " (list)" : ""}`,
    `- Default: ${defaultOf(setting)}`,
    `- Example: \`${settingExample(key, setting)}\``,
    `- Flag: \`${`--${flag} ${placeholder}`.trimEnd()}\``,
    `- Variable: \`${variableOf(flag)}\`\n`,
  ].join("\n");
}

function defaultOf({ fallback, derived = "none" }: Setting<unknown>): string {
  if (fallback !== undefined) return `\`${fallback}\``;
  return derived.replaceAll(/[$/][\w$/.-]+/g, "`$&`");
}

/** A line of the YAML file. */
export function settingExample(key: string, { kind, example }: Setting<unknown>): string {
  if (kind === "many") return `${key}: ["${example}"]`;
  if (kind === "pairs") return `${key}: { ${example.replace("=", ": ")} }`;
  return `${key}: ${example}`;
}

interface Field {
  readonly type: string | readonly string[];
  readonly description: string;
  readonly examples: readonly unknown[];
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
}

function fieldTable(fields: object): string {
  const rows = Object.entries<Field>(fields as Record<string, Field>).map(([key, field]) => [
    `\`${key}\``,
    typeOf(field),
    field.default === undefined ? "" : code(field.default),
    code(field.examples[0]),
    field.description,
  ]);
  return table(["field", "type", "default", "example", "meaning"], rows);
}

function typeOf({ type, enum: words, minimum, maximum }: Field): string {
  if (words !== undefined) return `one of ${words.map(code).join(", ")}`;
  const name = typeof type === "string" ? type : type.join(" or ");
  return minimum === undefined ? name : `${name}, ${minimum} to ${maximum}`;
}

function variableTable(): string {
  const rows = Object.entries(OTHER_VARIABLES).map(
    ([name, { type, fallback, example, summary }]) => [
      `\`${name}\``,
      type,
      fallback,
      code(example),
      sentence(summary),
    ],
  );
  return table(["variable", "type", "default", "example", "meaning"], rows);
}

function listed(keys: readonly string[]): string {
  return keys
    .map((key) => `\`${key}\``)
    .join(", ")
    .replace(/, (?=[^,]+$)/, " and ");
}
