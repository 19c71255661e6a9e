/** Where the API server of Kubernetes is, and how a pod proves itself to it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";

const ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";

export interface ApiServer {
  readonly host: string;
  readonly port: number;
  /** Called for each request, because the kubelet replaces both while the pod runs. */
  credentials(): { readonly ca: string; readonly token: string };
}

/** Throws `config_invalid` outside a pod. */
export function inCluster(env: NodeJS.ProcessEnv, folder = ACCOUNT_FOLDER): ApiServer {
  const host = env["KUBERNETES_SERVICE_HOST"] ?? "";
  const port = Number(env["KUBERNETES_SERVICE_PORT"]);
  if (host === "" || !Number.isInteger(port) || port < 1 || port > 65_535) {
    throw new GrapevineError(
      "config_invalid",
      "--kubernetes needs KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT; run the agent in a pod",
    );
  }
  const read = (name: string) => readFileSync(join(folder, name), "utf8");
  return { host, port, credentials: () => ({ ca: read("ca.crt"), token: read("token").trim() }) };
}
