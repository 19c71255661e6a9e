/** The messages between a real run and the process that is all applications of one host. */
import type { Service } from "../mesh.ts";
import type { Condition } from "../model/instance.ts";

/** The first message. The process answers with the port of each service on 127.0.0.1, by name. */
export interface Setup {
  /** HOST:PORT of the agent's proxy. */
  readonly proxy: string;
  readonly own: readonly Service[];
  /** HOST:PORT under which each service of the mesh is called, by name. */
  readonly authorities: Readonly<Record<string, string>>;
}

export type Ports = Readonly<Record<string, number>>;

/** All later messages. */
export interface Change {
  readonly service: string;
  readonly condition: Condition;
}
