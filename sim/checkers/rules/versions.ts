/** Orders the versions of a policy by what their signers knew. Concurrent ones have no order. */

export interface Version {
  readonly version: number;
  readonly replaces?: readonly number[] | undefined;
}

/** Version 0 stands for none. */
export function isReplacedBy(earlier: number, { version, replaces }: Version): boolean {
  return earlier < version && (earlier === 0 || (replaces?.includes(earlier) ?? true));
}
