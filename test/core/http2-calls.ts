/** Header blocks for tests that speak HTTP/2 frame by frame. */

/** Indexed in the static table. */
export const STATUS_200 = Buffer.of(0x88);

/** `fields`: names and values alternately, each shorter than 127 bytes. */
export function requestHead(host: string, path: string, fields: readonly string[] = []): Buffer {
  const all = [":method", "POST", ":scheme", "http", ":authority", host, ":path", path, ...fields];
  const literals = all.map((text, at) => {
    const sized = Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);
    return at % 2 === 0 ? Buffer.concat([Buffer.of(0), sized]) : sized;
  });
  return Buffer.concat(literals);
}

export function grpcHead(host: string, path: string, fields: readonly string[] = []): Buffer {
  return requestHead(host, path, ["content-type", "application/grpc", "te", "trailers", ...fields]);
}
