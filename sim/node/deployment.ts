/** A user's hosts, policies and applications, in place of the synthetic ones of a plan. */
import type { RequestHead } from "../../core/http/message.ts";
import type { Exchange, ExchangeObserver } from "../../core/memory/exchange.ts";
import type { AttemptContext } from "../../core/memory/memory-instance.ts";
import type { PolicyObject } from "../../core/policy.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { SimAgent } from "./agent.ts";

export interface Deployment {
  /** Of the applications, and of policies that name none. */
  readonly namespace: string;
  readonly zones: readonly string[];
  /** By index; `zone` is an index of `zones`. */
  readonly hosts: readonly { readonly name: string; readonly zone: number }[];
  readonly policies: readonly PolicyObject[];
  serve(agent: SimAgent, to: AttemptContext, head: RequestHead, answer: ExchangeObserver): Exchange;
  /** The agent knows the mesh, or has given up waiting for it. */
  onJoined(agent: SimAgent): void;
  onRecord(agent: SimAgent, record: DecisionRecord): void;
}
