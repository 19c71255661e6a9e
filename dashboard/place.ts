/** The current view and time. Both are in the page's URL, so that a link shows the same. */
import { useEffect, useState } from "preact/hooks";
import type { Change } from "../observe/contract.ts";

export interface Place {
  readonly path: readonly string[];
  /** Unix milliseconds; undefined: now. */
  readonly at: number | undefined;
  /** Of requests, only those to this service; "": all. */
  readonly service: string;
}

function readPlace(): Place {
  const [path = "", query = ""] = location.hash.replace(/^#\/?/, "").split("?");
  const parameters = new URLSearchParams(query);
  const at = Date.parse(parameters.get("at") ?? "");
  return {
    path: path.split("/").filter(Boolean).map(decodeURIComponent),
    at: Number.isNaN(at) ? undefined : at,
    service: parameters.get("service") ?? "",
  };
}

export function linkTo(path: string, at: number | undefined, service = ""): string {
  const parameters = [
    at === undefined ? "" : `at=${new Date(at).toISOString()}`,
    service === "" ? "" : `service=${service}`,
  ];
  const query = parameters.filter(Boolean).join("&");
  return query === "" ? `#/${path}` : `#/${path}?${query}`;
}

/** The view of what has changed. */
export function linkToSubject({ subject, service, isPolicy }: Change, at: number | undefined) {
  if (isPolicy) return linkTo(`policies/${subject.replace(" ", "/")}`, at);
  return linkTo(service === null ? "nodes" : `service/${service}`, at);
}

export function usePlace(): Place & { readonly goTo: (at: number | undefined) => void } {
  const [place, setPlace] = useState(readPlace);
  useEffect(() => {
    const follow = () => setPlace(readPlace());
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  const goTo = (at: number | undefined) => {
    history.replaceState(
      null,
      "",
      linkTo(place.path.map(encodeURIComponent).join("/"), at, place.service),
    );
    setPlace(readPlace());
  };
  return { ...place, goTo };
}
