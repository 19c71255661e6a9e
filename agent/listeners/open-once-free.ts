/** The agents of a node take turns at one admin port, so that what scrapes it outlasts an upgrade. */
import type { Logger } from "pino";

const RETRY_MS = 500;
/** A predecessor has ended well before. */
const WARNED_AT_ATTEMPT = 240;

/** Resolves after the first attempt. */
export async function openOnceFree(
  open: () => Promise<void>,
  log: Logger,
  attempt = 1,
): Promise<void> {
  try {
    await open();
  } catch (error) {
    if (attempt === WARNED_AT_ATTEMPT) log.warn(`${(error as Error).message}; it keeps trying`);
    setTimeout(() => void openOnceFree(open, log, attempt + 1), RETRY_MS).unref();
  }
}
