import { DurableObject } from "cloudflare:workers";

export class Counter extends DurableObject {
  add() {
    const { kv } = this.ctx.storage;
    this.state ??= kv.get("state") ?? { total: 0, padding: "x".repeat(180) };
    this.state.total += 1;
    kv.put("state", this.state);
    return this.state.total;
  }
}

// biome-ignore lint/style/noDefaultExport: workerd looks for the handler there.
export default {
  async fetch(request, { COUNTERS }) {
    const [, key] = new URL(request.url).pathname.split("/");
    return new Response(`${await COUNTERS.getByName(key).add()}`);
  },
};
