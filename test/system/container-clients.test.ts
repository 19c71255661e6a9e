/** The quick snippets of docs/guides/applications.md in a captured container. `npm run applications` runs all. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ApplicationContainer } from "../applications/container.ts";
import { readClients } from "../applications/document.ts";
import { lacksProgram } from "../applications/host.ts";
import { lacksContainers } from "../containers/host.ts";

const GREETINGS: Readonly<Record<string, RegExp>> = {
  curl: /^hello from orders to .*\/ns\/default\/sa\/caller$/,
  Node: /^hello from orders to .*\/ns\/default\/sa\/caller$/,
  psql: /hello from db$/,
  "redis-cli": /^hello from cache$/,
  gRPC: /^hello from greeter to .*\/ns\/default\/sa\/caller$/,
};

describe.skipIf(lacksContainers()).each([0, 2])(
  "a client in a container, with %i data threads",
  (threads) => {
    let container: ApplicationContainer;
    beforeAll(async () => {
      container = await ApplicationContainer.start(threads);
    }, 120_000);
    afterAll(() => container?.[Symbol.asyncDispose]());

    for (const client of readClients()) {
      const greeting = GREETINGS[client.name];
      if (greeting === undefined) continue;
      it.skipIf(lacksProgram(client))(`${client.name} reaches its service by name`, async () => {
        expect(await container.run(client)).toMatch(greeting);
      });
    }
  },
);
