/** The addresses of names in captured namespaces. They need no listeners of their own. */
import { type AddressBlock, parseAddressBlock } from "../../core/dns/address-block.ts";
import { VirtualAddresses } from "../../core/dns/virtual-addresses.ts";
import { type AddressBook, isOffered } from "../../core/dns/zone.ts";
import { type MeshTarget, meshHostOf, parseMeshHost } from "../../core/names.ts";
import type { MeshView } from "../../core/view.ts";
import { NAMES_BLOCK } from "../../transport/capture/contract.ts";
import type { CaptureUpdate } from "../listeners/captured-targets.ts";
import { AddressFile } from "./address-file.ts";

const FILE = "captured-names.json";

export interface NameAddressesOptions {
  readonly dataDir: string;
  /** Resolves once all threads know it. */
  readonly tell: (update: CaptureUpdate) => Promise<void>;
  readonly warn: (text: string) => void;
}

export class NameAddresses implements AddressBook {
  readonly block = parseAddressBlock(NAMES_BLOCK) as AddressBlock;
  readonly #options: NameAddressesOptions;
  readonly #file: AddressFile;
  readonly #addresses: VirtualAddresses;
  /** Resolves once all assigned addresses may be used. */
  published: Promise<void>;

  constructor(options: NameAddressesOptions) {
    this.#options = options;
    this.#file = new AddressFile(options.dataDir, FILE, options.warn);
    this.#addresses = new VirtualAddresses(this.block, this.#file.read());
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
      // The write starts at once, so that a burst of new names shares a few syncs of the disk.
      const stored = this.#file.write(this.#addresses.entries());
      this.published = this.published.then(() => this.#tell()).then(() => stored);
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
}
