/** Where problems go that no caller is told. */

const QUIET_MS = 1_000;

/** Writes the first problem at once. Those of the next second are counted, and the last is written. */
export function summarized(write: (text: string) => void): (problem: Error) => void {
  let timer: NodeJS.Timeout | undefined;
  let last = "";
  let count = 0;
  const flush = () => {
    process.off("exit", flush);
    timer = undefined;
    if (count === 0) return;
    write(count === 1 ? last : `${count} more problems of actors; the last: ${last}`);
    count = 0;
  };
  return ({ message }) => {
    if (timer === undefined) {
      write(message);
      timer = setTimeout(flush, QUIET_MS).unref();
      return;
    }
    if (count === 0) process.once("exit", flush);
    count += 1;
    last = message;
  };
}

/** Calls the program's listener in a tick of its own: if it throws, no turn is left half done. */
export function isolated(listener: (problem: Error) => void): (problem: Error) => void {
  return (problem) => process.nextTick(listener, problem);
}
