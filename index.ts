/** The public API: actors, embedded nodes, and connections to the local agent. */

export type { ActorReferences } from "./agent/actors/reference.ts";
export { currentTraceparent } from "./agent/actors/scope.ts";
export { type ActorConnection, type ConnectOptions, connect } from "./agent/client/connect.ts";
export { createNode, type EmbeddedNode, type NodeOptions } from "./agent/embedded/create-node.ts";
export type {
  ActorAddress,
  ActorContext,
  ActorDefinition,
  ActorOptions,
  AnyActorDefinition,
  CallOptions,
  Ref,
} from "./core/actors/definition.ts";
export { defineActor, tell, withOptions } from "./core/actors/definition.ts";
export type {
  Collection,
  DurableActorDefinition,
  DurableContext,
  DurableOptions,
  ListOptions,
  ReminderOptions,
} from "./core/actors/durable/api.ts";
export { RemoteError } from "./core/actors/remote-error.ts";
export type { Topic } from "./core/actors/streams.ts";
export { GrapevineError } from "./core/errors.ts";
