import type { Labels, Namespace, Pod, Service } from "../../../agent/kubernetes/objects.ts";

export function podOf(name: string, account: string, labels: Labels = {}, day = 1): Pod {
  const creationTimestamp = `2026-01-0${day}T00:00:00Z`;
  return {
    metadata: { name, namespace: "shop", uid: `uid-${name}`, labels, creationTimestamp },
    spec: { serviceAccountName: account, nodeName: "n1" },
  };
}

export function serviceOf(name: string, selector: Labels, namespace = "shop"): Service {
  return { metadata: { name, namespace }, spec: { selector } };
}

export function labelled(name: string, more: Labels = {}): Namespace {
  return { metadata: { name, uid: name, labels: { "grapevine.dev/mesh": "enabled", ...more } } };
}
