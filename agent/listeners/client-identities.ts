/** Decrypts the client certificates that this agent presents to instances and to servers outside the mesh. */
import { GrapevineError } from "../../core/errors.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import { notReadable } from "../../policies/gateways/client-secret.ts";
import type { UpstreamTarget } from "../../transport/http/dial.ts";
import { openTlsSecret } from "../policies/secrets.ts";
import type { SecretReader } from "./gateway-listeners.ts";

export class ClientIdentities {
  readonly #reader: SecretReader;
  /** By Secret. Decrypting one takes almost as long as a handshake. */
  readonly #decrypted = new WeakMap<object, ExternalTls["identity"]>();

  constructor(reader: SecretReader) {
    this.#reader = reader;
  }

  /** Adds the certificate and key that the target asks for. It is never dialled without them. */
  add(target: UpstreamTarget | GrapevineError): UpstreamTarget | GrapevineError {
    if (target instanceof GrapevineError || target.tls?.clientSecret === undefined) return target;
    const secret = target.tls.clientSecret;
    if (!this.#decrypted.has(secret)) {
      this.#decrypted.set(secret, openTlsSecret(secret, this.#reader.id, this.#reader.secretKey));
    }
    const identity = this.#decrypted.get(secret);
    if (identity !== undefined) return { ...target, tls: { ...target.tls, identity } };
    const { message } = notReadable(secret, "the agent that connects to the server");
    return new GrapevineError("upstream_refused", message);
  }
}
