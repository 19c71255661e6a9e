/** The JSON Schema of the configuration file, for completion and validation in editors. */
import { SETTING_KEYS, SETTINGS, type Setting } from "../../agent/config/settings.ts";
import { PAIR_KEY, PAIR_VALUE_LENGTH_MAX } from "../../agent/config/values.ts";
import { REGISTRATION_FIELDS } from "../../agent/registrations/schema.ts";
import { propertiesOf } from "../../core/schema/schema.ts";

type Schema = Readonly<Record<string, unknown>>;

export function configurationSchema(): Schema {
  const settings = SETTING_KEYS.map((key) => [key, describe(SETTINGS[key])]);
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "Configuration of a Grapevine agent",
    type: "object",
    properties: { ...Object.fromEntries(settings), services: declaredServices() },
    additionalProperties: false,
  };
}

function describe(setting: Setting<unknown>): Schema {
  const { summary, details = "", fallback, kind } = setting;
  const description = `${sentence(summary)} ${details}`.trimEnd();
  const isPlain = kind === "switch" || kind === "number";
  const standard = isPlain && fallback !== undefined ? unquoted(fallback) : fallback;
  return { description, ...shapeOf(setting), default: standard };
}

/** The value that YAML reads: a boolean, a number or a word. */
function unquoted(text: string): unknown {
  return /^(?:true|false|\d+)$/.test(text) ? JSON.parse(text) : text;
}

function shapeOf({ kind, format }: Setting<unknown>): Schema {
  const { pattern, words } = format;
  const text = words.length > 0 ? { enum: words } : { type: "string", pattern: pattern.source };
  switch (kind) {
    case "one":
      return text;
    case "number":
      return { enum: words.map(unquoted) };
    case "many":
      return { type: "array", items: text };
    case "pairs":
      return {
        type: "object",
        propertyNames: { pattern: PAIR_KEY.source },
        additionalProperties: { type: "string", maxLength: PAIR_VALUE_LENGTH_MAX },
      };
    case "switch":
      return { type: "boolean" };
    default:
      return kind satisfies never;
  }
}

function declaredServices(): Schema {
  const { leaseMs: _, ...properties } = propertiesOf(REGISTRATION_FIELDS);
  return {
    type: "array",
    description: "Instances on this host to register.",
    items: {
      type: "object",
      properties,
      required: ["name"],
      oneOf: ["ports", "address", "unix"].map((place) => ({ required: [place] })),
      additionalProperties: false,
    },
  };
}

/** A summary from the help, as a sentence. */
export function sentence(summary: string): string {
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
}
