/** The few requests of Docker's Engine API that capture needs. Podman serves them, too. */
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";

const ANSWER_MS_MAX = 15_000;

type Labels = Readonly<Record<string, string>> | null;

export interface ListedContainer {
  readonly Id: string;
  readonly Labels?: Labels;
}

export interface InspectedContainer {
  readonly Id: string;
  readonly Name: string;
  readonly Image: string;
  readonly ResolvConfPath?: string;
  readonly Config: { readonly Labels?: Labels };
  readonly State: {
    readonly Status: string;
    readonly Pid: number;
    readonly Health?: { readonly Status?: string } | null;
  };
  /** "container:ID" for one that has joined the network of another. */
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: {
    /** By "PORT/PROTOCOL" of the container. */
    readonly Ports?: Readonly<
      Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>
    > | null;
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string }>
    > | null;
  };
}

/** The files that an engine mounts into a container, such as /etc/resolv.conf, are in `parent`/ID/`inner`. */
export interface ContainerFolders {
  readonly parent: string;
  readonly inner: string;
}

interface EngineEvent {
  readonly Action?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Labels };
}

export class EngineClient {
  readonly #socketPath: string;

  constructor(socketPath: string) {
    this.#socketPath = socketPath;
  }

  /** Also those that are stopping, which Podman does not count as running. */
  async list(): Promise<readonly ListedContainer[]> {
    const listed = await this.#read("/containers/json?all=true");
    if (!Array.isArray(listed)) throw new Error("it does not list containers");
    return listed;
  }

  /** Undefined if it has been removed. */
  async inspect(id: string): Promise<InspectedContainer | undefined> {
    return (await this.#read(`/containers/${encodeURIComponent(id)}/json`)) as InspectedContainer;
  }

  async imageLabels(id: string): Promise<Labels | undefined> {
    const image = await this.#read(`/images/${encodeURIComponent(id)}/json`);
    return (image as { Config?: { Labels?: Labels } } | undefined)?.Config?.Labels;
  }

  async containerFolders(): Promise<ContainerFolders> {
    const podman = (await this.#read("/v3.0.0/libpod/info")) as
      | { store: { runRoot: string; graphDriverName: string } }
      | undefined;
    if (podman !== undefined) {
      const { runRoot, graphDriverName } = podman.store;
      return { parent: join(runRoot, `${graphDriverName}-containers`), inner: "userdata" };
    }
    const { DockerRootDir } = (await this.#read("/info")) as { DockerRootDir: string };
    return { parent: join(DockerRootDir, "containers"), inner: "" };
  }

  /** Reports the id of each container that may have changed after `since`. Settles when the stream ends. */
  async follow(since: Date, onChange: (id: string) => void, signal: AbortSignal): Promise<void> {
    const path = `/events?since=${Math.floor(since.getTime() / 1_000)}`;
    const response = await this.#open(path, signal);
    if (response.statusCode !== 200) throw await refusal(response);
    for await (const line of createInterface({ input: response })) {
      if (line.trim() === "") continue;
      const { Action = "", Actor } = JSON.parse(line) as EngineEvent;
      // Each run of a health check causes some of these.
      if (!Action.startsWith("exec")) onChange(Actor?.Attributes?.["container"] ?? Actor?.ID ?? "");
    }
  }

  async #read(path: string): Promise<unknown> {
    const response = await this.#open(path, AbortSignal.timeout(ANSWER_MS_MAX));
    if (response.statusCode === 200) return JSON.parse(await text(response));
    const error = await refusal(response);
    if (response.statusCode === 404) return undefined;
    throw error;
  }

  #open(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      get({ socketPath: this.#socketPath, path, signal, agent: false }, resolve).on(
        "error",
        reject,
      );
    });
  }
}

async function refusal(response: IncomingMessage): Promise<Error> {
  const body = (await text(response)).trim().slice(0, 200);
  return new Error(`it answers with status ${response.statusCode}: ${body}`);
}
