/** The frame of all views: navigation, the time bar, and a notice if the agent is gone. */
import { useEffect, useState } from "preact/hooks";
import type { Overview as OverviewAnswer, Timeline } from "../observe/contract.ts";
import { formatClock } from "../observe/format.ts";
import { useAnswer } from "./answers.ts";
import { State } from "./parts/basics.tsx";
import { Finder } from "./parts/finder.tsx";
import { endOf, TimeBar } from "./parts/time-bar.tsx";
import { linkTo, type Place, usePlace } from "./place.ts";
import { Events } from "./views/events.tsx";
import { Help } from "./views/help.tsx";
import { Nodes } from "./views/nodes.tsx";
import { Overview } from "./views/overview.tsx";
import { Policies } from "./views/policies.tsx";
import { Requests } from "./views/requests.tsx";
import { Service } from "./views/service.tsx";

const VIEWS = [
  { path: "", title: "Overview" },
  { path: "requests", title: "Requests" },
  { path: "nodes", title: "Nodes" },
  { path: "events", title: "Events" },
  { path: "policies", title: "Policies" },
];

export function Page() {
  const { path, at, service, goTo } = usePlace();
  const [isFinding, setFinding] = useState(false);
  const timeline = useAnswer<Timeline>("/v1/mesh/timeline", at === undefined ? undefined : at);
  useKeys({ at, timeline: timeline.value, goTo, find: () => setFinding(true) });
  const [view = ""] = path;
  return (
    <>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header class="masthead">
        <Mark at={at} />
        <nav aria-label="Views">
          {VIEWS.map(({ path: target, title }) => (
            <a
              key={target}
              href={linkTo(target, at)}
              aria-current={(view === "service" ? "" : view) === target ? "page" : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
        <button type="button" class="find" onClick={() => setFinding(true)}>
          Find a service or node <kbd>/</kbd>
        </button>
      </header>
      {isFinding && <Finder at={at} close={() => setFinding(false)} />}
      {timeline.value !== undefined && <TimeBar timeline={timeline.value} at={at} goTo={goTo} />}
      {timeline.lostSince !== undefined && <Lost since={timeline.lostSince} />}
      <main id="main">
        <View path={path} at={at} service={service} timeline={timeline.value} />
      </main>
    </>
  );
}

function Mark({ at }: Pick<Place, "at">) {
  return (
    <a class="mark" href={linkTo("", at)}>
      <svg viewBox="0 0 20 20" aria-hidden="true">
        <circle cx="5" cy="5" r="3" />
        <circle cx="15" cy="5" r="3" />
        <circle cx="10" cy="14" r="3" />
        <path d="M5 5h10L10 14Z" />
      </svg>
      <span>Grapevine</span>
    </a>
  );
}

interface ViewProps extends Place {
  readonly timeline: Timeline | undefined;
}

function View({ path: [view = "", ...rest], at, service, timeline }: ViewProps) {
  if (view === "help") return <Help rule={rest.join("/")} />;
  if (timeline === undefined) return <p class="waiting">Asking the agents …</p>;
  const moment = at ?? endOf(timeline);
  const shared = { timeline, at, moment };
  if (view === "service") return <Service {...shared} service={rest.join("/")} />;
  if (view === "requests") {
    const [id = "", picked] = rest;
    return <Requests {...shared} id={id} picked={picked} service={service} />;
  }
  if (view === "nodes") return <Nodes {...shared} />;
  if (view === "events") return <Events {...shared} />;
  if (view === "policies") return <Policies {...shared} policy={rest.join("/")} />;
  return <Overview {...shared} />;
}

/** The data is stale: the view below turns grey. */
function Lost({ since }: { readonly since: number }) {
  const seen = useAnswer<OverviewAnswer>("/v1/mesh/overview", undefined).value?.seenFrom;
  return (
    <div class="lost" role="alert">
      <State level="warning" text="" />
      <p>
        <b>
          {seen ?? "This agent"} has not answered since {formatClock(since)}.
        </b>{" "}
        The data below is its last report. This page retries every 2 s; every other agent serves the
        same page.
      </p>
    </div>
  );
}

interface Keys {
  readonly at: number | undefined;
  readonly timeline: Timeline | undefined;
  readonly goTo: (at: number | undefined) => void;
  readonly find: () => void;
}

/** 1 to 5: views; "/": find; arrows: back and forth in time; "l": live. */
function useKeys({ at, timeline, goTo, find }: Keys): void {
  useEffect(() => {
    const press = (event: KeyboardEvent) => {
      const isTyping = event.target instanceof Element && event.target.closest("input") !== null;
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      const view = VIEWS[Number(event.key) - 1];
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (view !== undefined) location.hash = linkTo(view.path, at);
      else if (event.key === "/") {
        event.preventDefault();
        find();
      } else if (event.key === "l") goTo(undefined);
      else if (step !== undefined && timeline !== undefined) {
        const end = endOf(timeline);
        const next = Math.max(timeline.start, (at ?? end) + step * timeline.bucketMs);
        goTo(next >= end ? undefined : next);
      }
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  });
}
