/** The status codes of gRPC. The dashboard shows them too, so this file imports nothing. */

/** The codes of google.rpc.Code, by number. */
export const GRPC_NAMES: readonly string[] = [
  ...["OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND"],
  ...["ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION"],
  ...["ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"],
  "UNAUTHENTICATED",
];

export const CANCELLED = 1;
export const UNKNOWN = 2;
export const DEADLINE_EXCEEDED = 4;
export const PERMISSION_DENIED = 7;
export const RESOURCE_EXHAUSTED = 8;
export const UNIMPLEMENTED = 12;
export const INTERNAL = 13;
export const UNAVAILABLE = 14;
const DATA_LOSS = 15;
export const UNAUTHENTICATED = 16;

/** The codes that blame the server. Servers send UNKNOWN for an uncaught exception. */
export const GRPC_EVIDENCE: ReadonlyMap<number, "failure" | "overload"> = new Map([
  [UNKNOWN, "failure"],
  [RESOURCE_EXHAUSTED, "overload"],
  [INTERNAL, "failure"],
  [UNAVAILABLE, "overload"],
  [DATA_LOSS, "failure"],
]);

/** Such as "INTERNAL". */
export function grpcStatusName(code: number): string {
  return GRPC_NAMES[code] ?? `${code}`;
}
