/**
 * Turns the outermost object of a state into a front for whichever fields its user may see, so that
 * `const { state } = ctx` outlives a rollback while a failed turn cannot write through it. It has
 * accessors instead of being a Proxy, which `structuredClone` would refuse.
 */

export type Fields = Record<string, unknown>;

export interface Backing {
  /** Returns the object in which the running code reads or writes the field. */
  resolve(facade: Facade, name: string): Fields;
  /** The state has a new field, which all its facades must list. */
  onAdded(name: string): void;
}

const INSPECT = Symbol.for("nodejs.util.inspect.custom");

const facades = new WeakMap<object, Facade>();

export function facadeOf(value: unknown): Facade | undefined {
  return facades.get(value as object);
}

export function setField(fields: object, name: string, value: unknown): void {
  const field = { value, writable: true, enumerable: true, configurable: true };
  Reflect.defineProperty(fields, name, field);
}

export class Facade {
  readonly object: Fields;
  readonly #backing: Backing;
  readonly #listed = new Set<string>();
  /** The fields that were listed last. */
  #fields: Fields;

  /** From now on, `object` holds no data of its own. */
  constructor(object: Fields, fields: Fields, backing: Backing) {
    this.object = object;
    this.#fields = fields;
    this.#backing = backing;
    facades.set(object, this);
    Object.setPrototypeOf(object, this.#forMissingFields());
    this.list(fields);
  }

  /** Gives the object the names of the fields, in their order. */
  list(fields: Fields): void {
    this.#fields = fields;
    const names = Object.keys(fields);
    const own = Object.keys(this.object);
    const isCurrent = own.length === names.length && own.every((name, at) => name === names[at]);
    if (isCurrent && this.#listed.size === names.length) return;
    for (const name of own) Reflect.deleteProperty(this.object, name);
    this.#listed.clear();
    for (const name of names) this.add(name);
  }

  /** Whether a field has been deleted from the object. */
  get hasDeletions(): boolean {
    return [...this.#listed].some((name) => !Object.hasOwn(this.object, name));
  }

  /** Passes on what no accessor sees: `delete` and `Object.defineProperty`. */
  collect(fields: Fields): void {
    for (const name of this.#listed) {
      if (!Object.hasOwn(this.object, name)) Reflect.deleteProperty(fields, name);
    }
    for (const name of Object.keys(this.object)) {
      if (this.#listed.has(name)) continue;
      setField(fields, name, this.object[name]);
      this.add(name);
    }
  }

  /** Makes it an ordinary object again. */
  release(fields: Fields): void {
    facades.delete(this.object);
    Reflect.setPrototypeOf(this.object, Object.prototype);
    for (const name of Object.keys(fields)) setField(this.object, name, fields[name]);
  }

  add(name: string): void {
    this.#listed.add(name);
    Reflect.defineProperty(this.object, name, {
      enumerable: true,
      configurable: true,
      get: () => this.#backing.resolve(this, name)[name],
      set: (value: unknown) => setField(this.#backing.resolve(this, name), name, value),
    });
  }

  /** A prototype, which sees the reads and writes of fields that have no accessor. */
  #forMissingFields(): object {
    return new Proxy(Object.prototype, {
      get: (base, name, receiver) => {
        if (name === INSPECT) return () => ({ ...this.object });
        if (typeof name === "symbol" || name in base) return Reflect.get(base, name, receiver);
        const fields = this.#backing.resolve(this, name);
        const isDeleted = fields === this.#fields && this.#listed.has(name);
        return isDeleted && !Object.hasOwn(this.object, name) ? undefined : fields[name];
      },
      set: (base, name, value, receiver) => {
        if (typeof name === "symbol" || name === "__proto__" || receiver !== this.object) {
          return Reflect.set(base, name, value, receiver);
        }
        const fields = this.#backing.resolve(this, name);
        // A field that is deleted and set again moves to the end.
        if (!Object.hasOwn(this.object, name)) Reflect.deleteProperty(fields, name);
        setField(fields, name, value);
        if (fields === this.#fields) this.#backing.onAdded(name);
        return true;
      },
    });
  }
}
