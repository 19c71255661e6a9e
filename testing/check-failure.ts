/** A run has failed. `cause` is what the scenario threw, if it did. */
export class CheckFailure extends Error {
  override readonly name: string = "CheckFailure";
  readonly seed: number;
  /** The value for the option `replay`. */
  readonly replay: string;

  constructor(message: string, seed: number, replay: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.seed = seed;
    this.replay = replay;
  }
}
