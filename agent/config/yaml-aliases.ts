/** Replaces the aliases of a YAML document by the nodes that they name, within limits. */
import {
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Node,
  type Pair,
} from "yaml";
import { NESTING_MAX, TOO_DEEP } from "./input-limits.ts";

/** The text that all aliases of a file stand for. A few lines could otherwise expand to gigabytes. */
const ALIAS_CHARS_MAX = 4 * 1024 * 1024;

export class YamlRefusal extends Error {
  readonly offset: number;

  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

interface Expanded {
  readonly node: unknown;
  readonly levels: number;
  /** With the text of the aliases inside it. */
  readonly chars: number;
}

/** One for each file, whose documents share the limit. */
export class AliasExpansion {
  /** Null while the anchor's own node is being read. */
  readonly #anchors = new Map<string, Expanded | null>();
  #aliasChars = 0;

  /** Throws a `YamlRefusal`. */
  expand(root: Node | null): void {
    this.#anchors.clear();
    this.#visit(root, 0);
  }

  #visit(node: unknown, depth: number): Expanded {
    if (!isNode(node)) return { node, levels: 0, chars: 0 };
    const [start = 0, end = 0] = node.range ?? [];
    if (isAlias(node)) return this.#resolve(node.source, start, depth);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, null);
    const charsBefore = this.#aliasChars;
    const levels = isCollection(node) ? this.#visitItems(node.items, depth + 1) + 1 : 0;
    if (depth + levels > NESTING_MAX) throw new YamlRefusal(start, TOO_DEEP);
    const expanded = { node, levels, chars: end - start + this.#aliasChars - charsBefore };
    if (node.anchor !== undefined && this.#anchors.get(node.anchor) === null) {
      this.#anchors.set(node.anchor, expanded);
    }
    return expanded;
  }

  /** Returns the levels of the deepest item. */
  #visitItems(items: unknown[], depth: number): number {
    let deepest = 0;
    const expand = (child: unknown) => {
      const { node, levels } = this.#visit(child, depth);
      deepest = Math.max(deepest, levels);
      return node;
    };
    for (const [at, item] of items.entries()) {
      if (isPair(item)) {
        item.key = expand(item.key);
        item.value = expand(item.value);
        checkMerge(item);
      } else items[at] = expand(item);
    }
    return deepest;
  }

  #resolve(name: string, offset: number, depth: number): Expanded {
    const named = this.#anchors.get(name);
    const refuse = (message: string) => new YamlRefusal(offset, message);
    if (named === undefined) {
      throw refuse(`the alias *${name} has no anchor; set &${name} above it, or put it in quotes`);
    }
    if (named === null) throw refuse(`the alias *${name} is inside its own anchor; remove it`);
    if (depth + named.levels > NESTING_MAX) throw refuse(TOO_DEEP);
    this.#aliasChars += named.chars;
    if (this.#aliasChars <= ALIAS_CHARS_MAX) return named;
    throw refuse(`aliases stand for more than ${ALIAS_CHARS_MAX / 2 ** 20} MiB of text; use fewer`);
  }
}

function checkMerge({ key, value }: Pair): void {
  if (!isScalar(key) || typeof key.value !== "symbol") return;
  if ((isSeq(value) ? value.items : [value]).every(isMap)) return;
  throw new YamlRefusal(key.range?.[0] ?? 0, "<< expects the alias of KEY: VALUE lines");
}
