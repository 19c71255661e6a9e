/** A pool of HTTP/1 and TCP connections whose limit leaves out those that carry idle streams. */
import { Http1Pool, type PoolOptions } from "./http1-pool.ts";

export class StreamingPool<Target> extends Http1Pool<Target> {
  /** Kept by the streams themselves. */
  readonly idleStreams: { count: number };

  constructor(target: Target, options: PoolOptions<Target>) {
    const idleStreams = { count: 0 };
    const limits = {
      ...options.limits,
      get connectionsPerTargetMax() {
        return options.limits.connectionsPerTargetMax + idleStreams.count;
      },
    };
    super(target, { ...options, limits });
    this.idleStreams = idleStreams;
  }
}
