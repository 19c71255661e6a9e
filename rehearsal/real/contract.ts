/** The messages between a real run and the process that is all applications of one host. */
import type { Service } from "../mesh.ts";
import type { Condition } from "../model/instance.ts";

/** The first message. The process answers with the port of each service on 127.0.0.1, by name, once it also hosts its actor types. */
export interface Setup extends Entrance {
  readonly own: readonly Service[];
  /** All services of the mesh, by name. */
  readonly services: ReadonlyMap<string, Service>;
}

/** How programs reach the agent of their host. */
export interface Entrance {
  /** HOST:PORT of its proxy. */
  readonly proxy: string;
  readonly socket: string;
  /** The address of its Gateways. */
  readonly gatewayHost: string | undefined;
}

export type Ports = Readonly<Record<string, number>>;

/** All later messages. */
export interface Change {
  readonly service: string;
  readonly condition: Condition;
}
