/** The settings of a bridge. The chart passes them as variables. */
import { isIP } from "node:net";
import { GrapevineError } from "../../../core/errors.ts";
import { isLabel } from "../../../core/names.ts";
import { isTrustDomain } from "../../../core/trust/fields.ts";
import { bridgeNameOf, clusterOf } from "../installation.ts";

export interface BridgeSettings {
  readonly cluster: string;
  /** Of this bridge in the mesh. */
  readonly name: string;
  /** Where Grapevine is installed. */
  readonly namespace: string;
  readonly trustDomain: string;
  readonly isAuthorityOffline: boolean;
  readonly readsSecrets: boolean;
  readonly gatewayAddresses: readonly string[];
}

/** Throws `config_invalid`. */
export function readBridgeSettings(env: NodeJS.ProcessEnv): BridgeSettings {
  const read = (name: string, fallback: string, what: string, fits: (text: string) => boolean) => {
    const text = env[name] || fallback;
    if (fits(text)) return text;
    throw new GrapevineError("config_invalid", `${name} must be ${what}, not "${text}"`);
  };
  const isSecondOf = (name: string, ...words: readonly [string, string]) =>
    read(name, words[0], words.join(" or "), (text) => words.includes(text)) === words[1];
  const listOf = (text: string) => text.split(/[\s,]+/).filter((item) => item !== "");
  const cluster = clusterOf(env);
  const pod = read("POD_NAME", "", "the name of a StatefulSet's pod", (text) => /-\d+$/.test(text));
  const addresses = read("GRAPEVINE_KUBERNETES_GATEWAY_ADDRESSES", "", "IP addresses", (text) =>
    listOf(text).every((address) => isIP(address) !== 0),
  );
  const domain = "a trust domain such as example.org";
  return {
    cluster,
    name: bridgeNameOf(cluster, pod.slice(pod.lastIndexOf("-") + 1)),
    namespace: read("POD_NAMESPACE", "", "the namespace of this pod", isLabel),
    trustDomain: read("GRAPEVINE_KUBERNETES_TRUST_DOMAIN", "cluster.local", domain, isTrustDomain),
    isAuthorityOffline: isSecondOf("GRAPEVINE_KUBERNETES_AUTHORITY", "cluster", "offline"),
    readsSecrets: isSecondOf("GRAPEVINE_KUBERNETES_SECRETS", "false", "true"),
    gatewayAddresses: listOf(addresses),
  };
}
