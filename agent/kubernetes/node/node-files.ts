/** Small files that both agents of a node share. Each can be rebuilt, so one that cannot be read counts as absent. */
import { isRecord } from "../../../core/trust/fields.ts";
import { FileFolder } from "../../../transport/storage/file-folder.ts";

const VERSION = 1;
/** Changes come in bursts. */
const WRITE_DELAY_MS = 500;

export class NodeFiles {
  readonly #folder: FileFolder;
  readonly #waiting = new Map<string, unknown>();
  #timer: NodeJS.Timeout | undefined;
  #lastError = "";
  #problem = "";

  constructor(folder: string, slot: number) {
    const onError = ({ message }: Error) => {
      this.#lastError = message;
    };
    this.#folder = new FileFolder(folder, onError, `.${slot}`);
  }

  /** Why the last write has failed; "" if it has not. */
  get problem(): string {
    return this.#problem;
  }

  read(name: string): unknown {
    const file = this.#folder.readJson(`${name}.json`);
    return isRecord(file) && file["version"] === VERSION ? file["content"] : undefined;
  }

  write(name: string, content: unknown): void {
    this.#waiting.set(name, content);
    this.#timer ??= setTimeout(() => void this.flush(), WRITE_DELAY_MS);
  }

  async flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const [name, content] of this.#waiting) {
      this.#folder.writeJson(`${name}.json`, { version: VERSION, content });
    }
    this.#waiting.clear();
    this.#problem = (await this.#folder.flush()) ? "" : this.#lastError;
  }
}
