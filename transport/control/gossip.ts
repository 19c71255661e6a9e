/** Configures GossipSub and connects its topics to the listener. */
import { hash } from "node:crypto";
import { type GossipSub, gossipsub, TopicValidatorResult } from "@libp2p/gossipsub";
import type { ControlListener } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import { gossipSettings } from "./gossip-settings.ts";

const VERDICTS = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
} as const;

export function gossipService(topics: readonly string[]): ReturnType<typeof gossipsub> {
  return gossipsub(gossipSettings(topics, (data) => hash("sha256", data, "buffer")));
}

/** Subscribes to the topics and passes each message to `judge` once. */
export function bridgeTopics(
  gossip: GossipSub,
  topics: readonly string[],
  judge: ControlListener["onPublished"],
): void {
  for (const topic of topics) {
    gossip.topicValidators.set(
      topic,
      (from, message) => VERDICTS[judge(topic, from.toString() as NodeId, message.data)],
    );
    gossip.subscribe(topic);
  }
}
