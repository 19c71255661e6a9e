/**
 * The snippets of docs/guides/applications.md that need nothing but what is installed for the tests, in
 * every way that the document promises. `npm run applications` runs the others, too.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readClients, WAYS } from "../applications/document.ts";
import { ApplicationHost, lacksProgram, outcomeOf } from "../applications/host.ts";
import { CAN_HAVE_PRIVATE_RESOLVER } from "../applications/private-resolver.ts";

const QUICK = new Set(["curl", "Node", "psql", "redis-cli", "gRPC"]);
const clients = readClients().filter(({ name }) => QUICK.has(name));

it("knows the clients that are tested here", () => {
  expect(clients.map(({ name }) => name)).toEqual([...QUICK]);
});

describe.runIf(CAN_HAVE_PRIVATE_RESOLVER)("an unmodified client on another agent's host", () => {
  let host: ApplicationHost;
  beforeAll(async () => {
    host = await ApplicationHost.start();
  });
  afterAll(() => host?.[Symbol.asyncDispose]());

  for (const client of clients) {
    it.skipIf(lacksProgram(client))(`${client.name} reaches its service as promised`, async () => {
      for (const way of WAYS) {
        const printed = await host.run(client, way);
        const reached = outcomeOf(printed, way);
        expect([way, reached, printed]).toEqual([way, client.promised[way], printed]);
      }
    });
  }
});
