/** Reads what the labels of a container say about its place in the mesh. */
import { parseServiceName, serviceKey } from "../../core/names.ts";
import { closest } from "../../core/schema/closest.ts";
import type { Container } from "../../transport/capture/contract.ts";
import type { Registration } from "../registrations/registration.ts";
import { readRegistration } from "../registrations/schema.ts";

const PREFIX = "grapevine.dev/";
const NAMES = ["workload", "service", "ports", "version", "check", "check-host"];
const ABOUT_SERVICE = ["ports", "version", "check-host", "check"];
const PORT = /^(\d{1,5})(?::(\d{1,5}))?(?:\/(http|h2c|grpc|tcp))?$/;
const ID_CHARS = 12;
/** A container that has just started gets requests this soon after it listens. */
const CHECK_INTERVAL_MS = 1_000;

export interface Labelled {
  /** Undefined if its calls cannot be captured. */
  readonly workload: string | undefined;
  /** One for each protocol. */
  readonly instances: readonly Registration[];
  /** What is wrong with the labels, or "". */
  readonly problem: string;
}

class InvalidLabel extends Error {
  constructor(name: string, why: string) {
    super(`label ${PREFIX}${name}: ${why}`);
  }
}

/** A mistake in the description of its service does not keep a container's own calls out of the mesh. */
export function readLabels(container: Container): Labelled {
  let workload: string | undefined;
  try {
    workload = readWorkload(container);
    for (const name of Object.keys(container.labels)) checkName(name.slice(PREFIX.length));
    if (workload === undefined)
      throw new InvalidLabel("workload", "missing; set it to NAMESPACE/NAME");
    return { workload, instances: readInstances(container), problem: "" };
  } catch (error) {
    if (!(error instanceof InvalidLabel)) throw error;
    return { workload, instances: [], problem: error.message };
  }
}

function checkName(name: string): void {
  if (NAMES.includes(name)) return;
  const near = closest(name, NAMES);
  const hint = near === undefined ? `use ${NAMES.join(", ")}` : `did you mean ${near}?`;
  throw new InvalidLabel(name, `unknown; ${hint}`);
}

function readWorkload(container: Container): string | undefined {
  return readName(container, "workload") ?? readName(container, "service");
}

function readName({ labels, imageLabels }: Container, label: string): string | undefined {
  const text = labels[PREFIX + label];
  if (text === undefined) return undefined;
  // Otherwise, whoever builds an image could choose its identity.
  if (imageLabels.includes(PREFIX + label)) {
    throw new InvalidLabel(label, "it comes from the image; set it on the container only");
  }
  const name = parseServiceName(text);
  if (name !== undefined) return serviceKey(name.namespace, name.name);
  throw new InvalidLabel(
    label,
    `${JSON.stringify(text)} is not NAME or NAMESPACE/NAME in a-z, 0-9 and "-"`,
  );
}

function readInstances(container: Container): Registration[] {
  const { id, labels, addresses } = container;
  const name = readName(container, "service");
  if (name === undefined) {
    const useless = ABOUT_SERVICE.find((label) => labels[PREFIX + label] !== undefined);
    if (useless !== undefined)
      throw new InvalidLabel(useless, `has no effect without ${PREFIX}service`);
    return [];
  }
  const byProtocol = Map.groupBy(readPorts(labels[`${PREFIX}ports`]), ({ protocol }) => protocol);
  const [host] = addresses;
  if (host === undefined) {
    throw new InvalidLabel("service", "the container has no address; connect it to a network");
  }
  const path = labels[`${PREFIX}check`];
  if (path !== undefined && !byProtocol.has("http") && !byProtocol.has("h2c")) {
    throw new InvalidLabel("check", "needs a port that speaks http or h2c");
  }
  const checkHost = labels[`${PREFIX}check-host`];
  if (checkHost !== undefined && path === undefined) {
    throw new InvalidLabel("check-host", `has no effect without ${PREFIX}check`);
  }
  return [...byProtocol].map(([protocol, ports]) => {
    const isAsked = path !== undefined && (protocol === "http" || protocol === "h2c");
    const read = readRegistration({
      name,
      id: `${id.slice(0, ID_CHARS)}${byProtocol.size > 1 ? `-${protocol}` : ""}`,
      protocol,
      ports: ports.map(({ port, servicePort }) => ({ port, servicePort })),
      version: labels[`${PREFIX}version`] ?? "",
      check: {
        ...(isAsked ? { type: "http", path, host: checkHost } : { type: "tcp" }),
        intervalMs: CHECK_INTERVAL_MS,
      },
    });
    if (!read.ok) {
      const { path: field = "", message = "" } = read.problems[0] ?? {};
      throw new InvalidLabel(
        ABOUT_SERVICE.find((label) => field.replace(".", "-").startsWith(label)) ?? "service",
        message,
      );
    }
    const targets = ports.map(({ port, servicePort }) => ({ servicePort, target: { host, port } }));
    return { ...read.registration, ports: targets };
  });
}

function readPorts(text: string | undefined) {
  const form = "a list of PORT[:SERVICE_PORT][/http|h2c|grpc|tcp], such as 8080:80,6379/tcp";
  if (text === undefined) throw new InvalidLabel("ports", `missing; give ${form}`);
  const ports = text.split(",").map((each) => {
    const [, port, servicePort = port, protocol = "http"] = PORT.exec(each.trim()) ?? [];
    if (port === undefined)
      throw new InvalidLabel("ports", `${JSON.stringify(text)} is not ${form}`);
    return { servicePort: Number(servicePort), port: Number(port), protocol };
  });
  const twice = ports.find(
    (each, at) => ports.findIndex(({ servicePort }) => servicePort === each.servicePort) < at,
  );
  if (twice !== undefined)
    throw new InvalidLabel("ports", `service port ${twice.servicePort} is listed twice`);
  return ports;
}
