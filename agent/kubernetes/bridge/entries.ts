/** A ConfigMap or a Secret in which the bridges keep text. Each writes only its own entries. */
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import type { DataObject } from "../installation.ts";
import type { Labels } from "../objects.ts";

export class Entries {
  readonly name: string;
  readonly #api: KubernetesApi;
  readonly #collection: string;
  readonly #encoding: "base64" | "utf8";

  constructor(api: KubernetesApi, namespace: string, kind: "configmaps" | "secrets", name: string) {
    this.name = name;
    this.#api = api;
    this.#collection = `/api/v1/namespaces/${namespace}/${kind}`;
    this.#encoding = kind === "secrets" ? "base64" : "utf8";
  }

  /** Undefined if the object does not exist. */
  async read(): Promise<Labels | undefined> {
    const object = await this.#api.find<DataObject>(`${this.#collection}/${this.name}`);
    return object && recode(object.data ?? {}, this.#encoding, "utf8");
  }

  /** Returns false, and changes nothing, if the object exists. */
  async create(entries: Labels): Promise<boolean> {
    const data = recode(entries, "utf8", this.#encoding);
    try {
      await this.#api.create(this.#collection, { metadata: { name: this.name }, data });
      return true;
    } catch (error) {
      if (hasStatus(error, 409)) return false;
      throw error;
    }
  }

  /** For an entry that both bridges change. It rejects if the other has come between. */
  async update(key: string, change: (text: string) => string): Promise<void> {
    const path = `${this.#collection}/${this.name}`;
    const { metadata, data: stored = {} } = await this.#api.get<DataObject>(path);
    const text = change(recode(stored, this.#encoding, "utf8")[key] ?? "");
    const data = recode({ [key]: text }, "utf8", this.#encoding);
    await this.#api.patch(path, { metadata: { resourceVersion: metadata.resourceVersion }, data });
  }

  async write(entries: Labels): Promise<void> {
    const stored = await this.read();
    if (stored === undefined && (await this.create(entries))) return;
    if (Object.entries(entries).every(([key, text]) => stored?.[key] === text)) return;
    const data = recode(entries, "utf8", this.#encoding);
    await this.#api.patch(`${this.#collection}/${this.name}`, { data });
  }
}

function recode(entries: Labels, from: BufferEncoding, to: BufferEncoding): Labels {
  return Object.fromEntries(
    Object.entries(entries).map(([key, text]) => [key, Buffer.from(text, from).toString(to)]),
  );
}
