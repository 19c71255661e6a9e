/**
 * Every known difference that breaks a program written against a release. exceptions.test.ts shows that
 * each is real, and fails once one has gone, so that it is removed here.
 */

/** Deliberate. docs/guides/upgrading.md says what to do about each. */
export const EXCEPTIONS = {
  "link protocol 1 is retired": "agents older than bb759c6a are upgraded all at once",
  "createNode rejects while no seed answers": "starting alone lost writes; see mayStartAlone",
  "new Unix sockets under --socket-group need --socket-targets": "the group could reach any socket",
  "a forward takes what a web page could send": "any site could call the service; see --allow-host",
  "an agent starts although its --dns port is taken": "the first release opened no such port",
  "traces write `said`": "all later releases write `announced`, and a run's hash covers it",
} as const;

/** Defects that are not fixed yet. */
export const EXPECTED_FAILURES: readonly string[] = [];
