import { expect, it } from "vitest";
import { SeededRandom } from "../../../core/random.ts";
import type { Routing } from "../../../core/router/routing.ts";
import { gatewayPorts } from "../../../policies/gateways/gateway-routing.ts";
import { gateway, HTTP, stored, withSpec } from "../../policies/review/objects.ts";
import { Mesh } from "../proxy-mesh.ts";
import { NO_ROUTES } from "../router/fakes.ts";

it.each([
  [
    "is refused if it has a client certificate",
    { tls: { backend: { clientCertificateRef: { name: "client" } } } },
    403,
  ],
  ["passes without one", {}, 200],
])("a request for a Gateway that its agent may not serve %s", (_name, spec, status) => {
  const route = withSpec("HTTPRoute", {
    parentRefs: [{ name: "edge" }],
    rules: [{ backendRefs: [{ name: "web", port: 80 }] }],
  });
  const documents = stored(gateway({ listeners: [HTTP], ...spec }), route);
  const [port] = gatewayPorts(documents, new SeededRandom(1));
  const routes: Routing = { ...NO_ROUTES, find: () => port?.requests };
  const mesh = new Mesh(
    1,
    { "shop/web": "http" },
    (socket) => socket.write("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"),
    [],
    undefined,
    routes,
  );
  mesh.keepRemoteInstances();
  mesh.http().write("GET / HTTP/1.1\r\nHost: web.shop.mesh\r\n\r\n");
  mesh.run(500);
  expect(mesh.records).toMatchObject([{ status }]);
});
