/** Asks all agents for the profile of their traffic, and answers them with that of this host. */
import { setTimeout as sleep } from "node:timers/promises";
import { decode, encode } from "../../core/codec.ts";
import { RECORDS_NEWEST_MAX } from "../../core/limits.ts";
import type { Records } from "../../core/records.ts";
import { isWhole } from "../../core/trust/fields.ts";
import type { NodeId } from "../../core/types.ts";
import type { ControlLoop } from "../../membership/control-loop.ts";
import { type MeshProfile, type Profile, readProfile } from "../../observe/profile/contract.ts";
import { layoutOf, profileSteps } from "../../observe/profile/summarize.ts";
import { livePeers, type Queries } from "../queries/queries.ts";
import type { ServedRequests } from "../telemetry/served-requests.ts";

const KIND = "profile";
/** A profile takes a fifth of a second, so a peer must not make this agent compute one after another. */
const REUSED_MS = 3_000;
/** Between its steps. A request needs several turns of the event loop. */
const PAUSE_MS = 10;

export interface ProfileSources {
  readonly queries: Queries;
  readonly records: Records;
  readonly served: ServedRequests;
  readonly control: Pick<ControlLoop, "withMembership">;
}

export class ProfileSearch {
  readonly #sources: ProfileSources;
  #answer: { readonly bytes: Promise<Uint8Array>; readonly at: number } | undefined;

  constructor(sources: ProfileSources) {
    this.#sources = sources;
    sources.queries.handle(KIND, ({ lastMs }) =>
      isWhole(lastMs, Number.MAX_SAFE_INTEGER) ? this.#recent(lastMs) : undefined,
    );
  }

  async collect(lastMs: number): Promise<MeshProfile> {
    const { queries } = this.#sources;
    const view = queries.view();
    const self = view.members.get(view.self);
    const { answers, ...unheard } = await queries.askAll({
      peers: [...(self === undefined ? [] : [self]), ...livePeers(view)],
      ask: async (member) => {
        // A busy agent may miss the first deadline, but has its answer ready for the second.
        const askOnce = async () => (await queries.ask(member, { kind: KIND, lastMs })).reply;
        const reply = member.self
          ? await this.#own(lastMs)
          : ((await askOnce()) ?? (await askOnce()));
        return reply && readProfile(decode(reply));
      },
    });
    const profiles = answers.map(({ agent, value }) => ({ ...value, agent }));
    return { ...layoutOf(view), profiles, ...unheard };
  }

  #recent(lastMs: number): Promise<Uint8Array> {
    const { clock } = this.#sources.queries;
    if (this.#answer === undefined || clock.now() - this.#answer.at >= REUSED_MS) {
      this.#answer = { bytes: this.#own(lastMs), at: clock.now() };
    }
    return this.#answer.bytes;
  }

  async #own(lastMs: number): Promise<Uint8Array> {
    const { records, served, control } = this.#sources;
    const { clock, view } = this.#sources.queries;
    const { members, self } = view();
    const items = records.newest();
    const sent = { items, isFull: items.length >= RECORDS_NEWEST_MAX };
    const zoneOf = (id: NodeId) => members.get(id)?.zone;
    let roundTrips: Profile["roundTrips"] = [];
    control.withMembership((membership) => {
      roundTrips = membership
        .roundTrips()
        .map(({ id, ms }) => ({ isSameZone: zoneOf(id) === zoneOf(self), ms }));
    });
    const visits = served.visits(clock.wall() - clock.now());
    const steps = profileSteps(visits, sent, clock.wall(), lastMs);
    for (;;) {
      await sleep(PAUSE_MS);
      const step = steps.next();
      if (step.done) return encode({ ...step.value, roundTrips });
    }
  }
}
