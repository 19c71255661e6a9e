/** Finds the template that a path matches. The time does not grow with the number of templates. */

interface Branch {
  readonly text: string;
  readonly node: TemplateNode;
}

/** Stands for a position between two segments. */
interface TemplateNode {
  /** By the hash of their text, which spares cutting segments out of the path. */
  readonly literals: Map<number, Branch[]>;
  parameter: TemplateNode | undefined;
  /** The templates that end here, and in "/*" after it. */
  exact: string | undefined;
  rest: string | undefined;
}

const SLASH = 47;
const QUESTION_MARK = 63;

export class PathTemplates {
  readonly #root = blankNode();

  /** Of two templates that differ only in the names of their parameters, the first counts. */
  constructor(templates: Iterable<string>) {
    for (const template of templates) this.#add(template);
  }

  /** Ignores the query. From left to right, a literal segment wins over a parameter, and that over "*". */
  find(path: string): string | undefined {
    return path.charCodeAt(0) === SLASH ? match(this.#root, path, 1) : undefined;
  }

  #add(template: string): void {
    let node = this.#root;
    for (const text of template.slice(1).split("/")) {
      if (text === "*") {
        node.rest ??= template;
        return;
      }
      if (!text.startsWith("{")) node = literalBranch(node, text).node;
      else {
        node.parameter ??= blankNode();
        node = node.parameter;
      }
    }
    node.exact ??= template;
  }
}

function blankNode(): TemplateNode {
  return { literals: new Map(), parameter: undefined, exact: undefined, rest: undefined };
}

function literalBranch({ literals }: TemplateNode, text: string): Branch {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = mix(hash, text.charCodeAt(at));
  const branches = literals.get(hash) ?? [];
  const branch = branches.find((each) => each.text === text) ?? { text, node: blankNode() };
  if (!branches.includes(branch)) literals.set(hash, [...branches, branch]);
  return branch;
}

/** Stays a small integer, which a Map looks up fastest. */
function mix(hash: number, code: number): number {
  return (Math.imul(hash, 31) + code) & 0xfff_ffff;
}

/** `from`: where the next segment begins. */
function match(node: TemplateNode, path: string, from: number): string | undefined {
  let hash = 0;
  let end = from;
  let code = 0;
  for (; end < path.length; end += 1) {
    code = path.charCodeAt(end);
    if (code === SLASH || code === QUESTION_MARK) break;
    hash = mix(hash, code);
  }
  const isLast = end === path.length || code === QUESTION_MARK;
  const branches = node.literals.size === 0 ? undefined : node.literals.get(hash);
  for (let at = 0; branches !== undefined && at < branches.length; at += 1) {
    const { text, node: next } = branches[at] as Branch;
    if (text.length !== end - from || !path.startsWith(text, from)) continue;
    const found = isLast ? next.exact : match(next, path, end + 1);
    if (found !== undefined) return found;
  }
  const next = end > from ? node.parameter : undefined;
  return (next && (isLast ? next.exact : match(next, path, end + 1))) ?? node.rest;
}
