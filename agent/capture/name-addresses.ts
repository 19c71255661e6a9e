/**
 * The addresses of names in captured namespaces. They need no listeners of their own. They are stored, because
 * a program that has cached one must not reach another service there after the agent restarts.
 */
import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type AddressBlock, parseAddressBlock } from "../../core/dns/address-block.ts";
import { VirtualAddresses } from "../../core/dns/virtual-addresses.ts";
import { type AddressBook, isOffered } from "../../core/dns/zone.ts";
import { type MeshTarget, meshHostOf, parseMeshHost } from "../../core/names.ts";
import type { MeshView } from "../../core/view.ts";
import { NAMES_BLOCK } from "../../transport/capture/contract.ts";
import type { CaptureUpdate } from "../listeners/captured-targets.ts";

const FILE = "captured-names.json";
const FORMAT_VERSION = 1;

export interface NameAddressesOptions {
  readonly dataDir: string;
  /** Resolves once all threads know it. */
  readonly tell: (update: CaptureUpdate) => Promise<void>;
  readonly warn: (text: string) => void;
}

export class NameAddresses implements AddressBook {
  readonly block = parseAddressBlock(NAMES_BLOCK) as AddressBlock;
  readonly #options: NameAddressesOptions;
  readonly #path: string;
  readonly #addresses: VirtualAddresses;
  /** Resolves once all assigned addresses may be used. */
  published: Promise<void>;

  constructor(options: NameAddressesOptions) {
    this.#options = options;
    this.#path = join(options.dataDir, FILE);
    this.#addresses = new VirtualAddresses(this.block, this.#read());
    this.published = this.#tell();
  }

  addressOf(name: string): string | undefined {
    return this.#addresses.addressOf(name);
  }

  nameOf(address: string): string | undefined {
    return this.#addresses.nameOf(address);
  }

  /** Resolves once a connection to the target's address reaches it. */
  assign(target: MeshTarget, view: MeshView): Promise<void> {
    const isKept = (name: string) => {
      const known = parseMeshHost(name);
      return known !== undefined && isOffered(known, view);
    };
    if (this.#addresses.assign([meshHostOf(target)], isKept)) {
      this.published = this.published
        .then(() => Promise.all([this.#tell(), this.#store()]))
        .then(() => {});
    }
    return this.published;
  }

  #tell(): Promise<void> {
    const names = this.#addresses.entries().flatMap(([name, address]) => {
      const target = parseMeshHost(name);
      return target === undefined ? [] : [[address, target] as const];
    });
    return this.#options.tell({ kind: "captureNames", names });
  }

  async #store(): Promise<void> {
    const text = JSON.stringify({ version: FORMAT_VERSION, addresses: this.#addresses.entries() });
    try {
      await writeFile(`${this.#path}.new`, text, { mode: 0o600 });
      await rename(`${this.#path}.new`, this.#path);
    } catch (error) {
      this.#warn(error);
    }
  }

  #read(): [string, string][] {
    try {
      const { version, addresses } = JSON.parse(readFileSync(this.#path, "utf8"));
      if (version !== FORMAT_VERSION) throw new Error(`${this.#path} has format ${version}`);
      return (addresses as unknown[][]).map(([name, address]) => [String(name), String(address)]);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") this.#warn(error);
      return [];
    }
  }

  #warn(error: unknown): void {
    this.#options.warn(
      `names may get other addresses after a restart: ${(error as Error).message}`,
    );
  }
}
