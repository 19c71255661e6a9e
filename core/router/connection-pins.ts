/**
 * NTLM and Negotiate log in a connection, not a request, and take several requests to do so. A
 * client connection that tries is therefore pinned: its further requests for that service go to the
 * same instance, over a connection that no other client uses and that ends with the client's.
 */
import type { GrapevineError } from "../errors.ts";
import type { CarrierWaiter } from "../link/peer-record.ts";
import type { Carrier } from "../stream/carrier.ts";
import { FLAG_END, OPEN } from "../stream/frames.ts";
import { blankOpening, writeOpening } from "../stream/opening.ts";
import { formatExtension } from "../stream/opening-extension.ts";
import { DEAF } from "../stream/stream.ts";
import type { NodeId } from "../types.ts";
import type { Destination } from "./front.ts";
import type { Routing } from "./routing.ts";

/** Where a client connection has logged in. */
export interface Login {
  /** In the mesh, it names the instance. */
  readonly destination: Destination;
  /** The rule that chose the destination, and the routes that it was part of. */
  readonly rule: string | null;
  readonly routing: Routing;
}

type CarrierTo = (peer: NodeId, waiter: CarrierWaiter) => Carrier | GrapevineError | undefined;

/** A connection to the proxy may reach any number of services. Beyond this, the oldest is forgotten. */
const LOGINS_MAX = 64;

export class ConnectionPin implements CarrierWaiter {
  readonly id: string;
  /** The agents that may hold a connection for it. */
  readonly agents = new Set<NodeId>();
  #logins: readonly Login[] = [];

  constructor(id: string) {
    this.id = id;
  }

  /** The login at this destination, or at another backend among which the same rule splits. */
  find({ destination, rule, routing }: Login): Login | undefined {
    return (
      this.#logins.find((login) => isSamePlace(login.destination, destination)) ??
      this.#logins.find(
        (login) => rule !== null && login.rule === rule && login.routing === routing,
      )
    );
  }

  remember(login: Login): void {
    const others = this.#logins.filter((each) => !isSamePlace(each.destination, login.destination));
    this.#logins = [login, ...others].slice(0, LOGINS_MAX);
  }

  /** Tells the agent at the other end that the client has gone. */
  onCarrier(carrier: Carrier): void {
    if (!carrier.acceptsExtension) return;
    const fields = { parent: "", isAccessOnly: false, selecting: "", pin: this.id, path: "" };
    const opening = { ...blankOpening(), extension: formatExtension(fields) };
    const stream = carrier.open(DEAF);
    stream.send(OPEN | FLAG_END, writeOpening(opening, stream.frame()), 0);
  }

  /** An agent that cannot be told closes the connection once it has been idle for long. */
  onNoCarrier(): void {}
}

export class ConnectionPins {
  readonly #carrierTo: CarrierTo;
  readonly #pins = new Map<object, ConnectionPin>();

  constructor(carrierTo: CarrierTo) {
    this.#carrierTo = carrierTo;
  }

  find(connection: object): ConnectionPin | undefined {
    return this.#pins.size === 0 ? undefined : this.#pins.get(connection);
  }

  /** `id` is used if the connection has no pin yet. */
  open(connection: object, id: string): ConnectionPin {
    const pin = this.#pins.get(connection) ?? new ConnectionPin(id);
    this.#pins.set(connection, pin);
    return pin;
  }

  /** The client connection has ended. */
  close(connection: object): void {
    const pin = this.find(connection);
    if (pin === undefined) return;
    this.#pins.delete(connection);
    for (const agent of pin.agents) {
      const carrier = this.#carrierTo(agent, pin);
      if (carrier !== undefined && !(carrier instanceof Error)) pin.onCarrier(carrier);
    }
  }
}

function isSamePlace(one: Destination, other: Destination): boolean {
  return one.port === other.port && nameOf(one) === nameOf(other);
}

function nameOf(destination: Destination): string {
  return destination.kind === "mesh" ? destination.service : destination.host;
}
