/** Actor calls through agents; host and caller find their agents through $GRAPEVINE_SOCKET. */

import { until } from "../../test/support/polling.ts";
import type { Caller, RpcPeer } from "../rpc/caller.ts";
import { Echo, echoCaller } from "./echo.ts";
import { connect } from "./sdk.ts";

export const peer: RpcPeer = {
  async serve() {
    await connect({ actors: [Echo] });
    return { contact: {} };
  },
  async connect(): Promise<Caller> {
    const node = await connect();
    await until(() => node.actor(Echo, "first").echo(Buffer.alloc(1)));
    return { call: echoCaller((key) => node.actor(Echo, key)) };
  },
};
