import { describe, expect, it } from "vitest";
import { loadConfig } from "../../agent/config/load.ts";
import { SETTING_KEYS, SETTINGS, type Setting } from "../../agent/config/settings.ts";
import { readConfigText } from "../../agent/config/yaml-file.ts";
import { CHECK_FIELDS } from "../../agent/registrations/check-schema.ts";
import { REGISTRATION_FIELDS, readRegistration } from "../../agent/registrations/schema.ts";
import { propertiesOf, type Schema } from "../../core/schema/schema.ts";
import { settingExample } from "../../packaging/reference/document.ts";
import { configurationSchema } from "../../packaging/reference/json-schema.ts";

const settings = SETTING_KEYS.map((key): [string, Setting<unknown>] => [key, SETTINGS[key]]);

function documented<Name extends string>(fields: Record<Name, Schema>) {
  return propertiesOf(fields) as Record<Name, { readonly examples: readonly unknown[] }>;
}

describe("docs/reference/configuration.md", () => {
  it.each(settings)("shows a valid example of %s", (key, setting) => {
    expect(readConfigText(settingExample(key, setting), "agent.yaml").problems).toEqual([]);
    expect(() => setting.format.read(setting.example)).not.toThrow();
  });

  it.each(settings.filter(([, { fallback }]) => fallback !== undefined))(
    "names the default of %s that an agent uses",
    (key, { flag, fallback = "", kind }) => {
      const host = { uid: 1000, home: "/home/u", temporary: "/tmp" };
      const load = (flags: Record<string, string | boolean>) => {
        const identity = { identity: "/a.id", ...flags };
        const { source: _, ...config } = loadConfig({
          flags: identity,
          env: {},
          folder: "/",
          host,
        }).config;
        // Only an address that was asked for must be free.
        return { ...config, dns: config.dns && { ...config.dns, isOptional: undefined } };
      };
      expect(load({ [flag]: kind === "switch" ? fallback === "true" : fallback }), key).toEqual(
        load({}),
      );
    },
  );

  it("shows valid examples of what a registration and a check may contain", () => {
    const { name, ports, address, unix, servicePort, ...others } = documented(REGISTRATION_FIELDS);
    const given = Object.entries(others).map(([key, { examples }]) => [key, examples[0]]);
    const common = { ...Object.fromEntries(given), name: "web" };
    const read = (more: object) => readRegistration({ ...common, ...more });
    expect(read({ ports: ports.examples[0] })).toMatchObject({ ok: true });
    expect(read({ address: address.examples[0], servicePort: 80 })).toMatchObject({ ok: true });
    expect(read({ unix: unix.examples[0], name: name.examples[0] })).toMatchObject({ ok: true });
    expect(servicePort.examples).toEqual([80]);

    const { path, service, ttlMs, command, serverName, host, headers, type, ...times } =
      documented(CHECK_FIELDS);
    const every = Object.entries(times).map(([key, { examples }]) => [key, examples[0]]);
    const own = {
      http: { path, host, headers },
      tcp: {},
      grpc: { service, host, headers },
      ttl: { ttlMs },
      exec: { command },
      https: { path, serverName },
      grpcs: { service, serverName },
    };
    for (const word of CHECK_FIELDS.type.choices as (keyof typeof own)[]) {
      const fields = Object.entries<{ examples: readonly unknown[] }>(own[word]);
      const extra = fields.map(([key, { examples }]) => [key, examples[0]]);
      const check = { type: word, ...Object.fromEntries([...every, ...extra]) };
      expect(read({ ports: [{ port: 1 }], check })).toMatchObject({ ok: true });
    }
  });
});

describe("the JSON Schema for editors", () => {
  it("has every key that the file may have, and no other", () => {
    const { properties, additionalProperties } = configurationSchema();
    expect(Object.keys(properties as object)).toEqual([...SETTING_KEYS, "services"]);
    expect(additionalProperties).toBe(false);
  });

  it.each(settings)("accepts the example and the default of %s", (_key, setting) => {
    const { format, example, fallback = example } = setting;
    for (const text of [example, fallback]) expect(text).toMatch(format.pattern);
  });
});
