import { describe, expect, it } from "vitest";
import { Workloads } from "../../../agent/identity/workloads.ts";
import { GrapevineError } from "../../../core/errors.ts";

class Disk {
  #passwords: Readonly<Record<string, string>> = {};

  workloads() {
    return this.#passwords;
  }

  async putWorkloads(passwords: Readonly<Record<string, string>>) {
    this.#passwords = passwords;
  }
}

function open(state: Disk): Workloads {
  const refuseForeign = (workload: string) => {
    if (!workload.startsWith("shop/")) throw new GrapevineError("forbidden", "not certified");
  };
  return new Workloads({ state, refuseForeign });
}

const basic = (text: string) => `Basic ${Buffer.from(text).toString("base64")}`;

describe("the workloads of a host", () => {
  it("are identified by their passwords, which survive a restart", async () => {
    const disk = new Disk();
    const { user, password } = await open(disk).add("shop/web");
    const workloads = open(disk);
    const web = { service: "shop/web", isAuthenticated: true };
    expect(await workloads.add("shop/web")).toEqual({ user, password });
    expect(workloads.identify(basic(`${user}:${password}`))).toEqual(web);
    expect(workloads.identify(basic(`${user}:${password}`).replace("Basic", "basic"))).toEqual(web);
    for (const other of [`${user}:`, `shop.job:${password}`, `${user}:${password}x`]) {
      expect(workloads.identify(basic(other))?.isAuthenticated).toBe(false);
    }
    expect(workloads.identify("Bearer x")).toBeUndefined();
    expect(workloads.list()).toEqual(["shop/web"]);
    await workloads.remove("shop/web");
    expect(workloads.identify(basic(`${user}:${password}`))?.isAuthenticated).toBe(false);
    expect(open(disk).list()).toEqual([]);
    await expect(workloads.remove("shop/web")).rejects.toThrow("no workload shop/web");
  });

  it("may only claim a name, without a password", async () => {
    const workloads = open(new Disk());
    const claimed = ["cart:", "shop.cart:", "shop/cart:x", "Not a name:", ""].map((user) =>
      workloads.identify(basic(user)),
    );
    const claim = (service: string) => ({ service, isAuthenticated: false });
    expect(claimed).toEqual([
      claim("default/cart"),
      claim("shop/cart"),
      claim("shop/cart"),
      undefined,
      undefined,
    ]);
    expect(workloads.identify(basic(`cart:${"x".repeat(1_000)}`))).toBeUndefined();
    // Those who try many names do not displace the workloads.
    const { user, password } = await workloads.add("shop/web");
    for (let count = 0; count < 3_000; count += 1) workloads.identify(basic(`c${count}:`));
    const isAuthenticated = workloads.identify(basic(`${user}:${password}`))?.isAuthenticated;
    expect(isAuthenticated).toBe(true);
  });

  it("are limited to those in the agent's certificate", async () => {
    await expect(open(new Disk()).add("billing/reports")).rejects.toThrow("not certified");
  });
});
