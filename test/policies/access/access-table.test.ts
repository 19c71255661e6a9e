import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { AccessTable } from "../../../policies/access/access-table.ts";
import { problemsOf } from "../../../policies/kinds.ts";
import { accessPolicy } from "./fixture.ts";

const ORDERS = "shop/orders" as ServiceKey;
const targetRefs = [{ name: "orders" }];

/** "ok", the rule that refuses, or "open" if no policy selects the service. */
function judge(
  documents: readonly PolicyDocument[],
  caller: string,
  request = "GET /",
  service = ORDERS,
): string {
  const access = new AccessTable(documents).find(service);
  if (access?.enforced === undefined) return "open";
  const [method = "", path = ""] = request.split(" ");
  const kind = request === "tcp" ? "tcp" : path === "" ? "actor" : "http";
  const { isAdmitted, rule } = access.enforced.judge(caller, { kind, method, path });
  return isAdmitted ? "ok" : rule;
}

describe("AccessPolicy objects", () => {
  it.each([{ kind: "Actor", name: "cart" }, { name: "actor--cart" }])(
    "cover the actor type in %j, and not the service of its name",
    (target) => {
      const policy = accessPolicy({ targetRefs: [target], allow: [{ methods: ["add"] }] });
      expect(problemsOf(policy.object)).toEqual([]);
      const call = (method: string, service: string) =>
        judge([policy], "shop/web", method, service as typeof ORDERS);
      expect(call("add", "shop/actor--cart")).toBe("ok");
      expect(call("reset", "shop/actor--cart")).toBe("no rule admits it");
      expect(call("GET /", "shop/cart")).toBe("open");
    },
  );

  it.each(["actor--cart", "a.b", "x".repeat(57)])("refuse the Actor %s", (name) => {
    const { object } = accessPolicy({ targetRefs: [{ kind: "Actor", name }] });
    expect(problemsOf(object)).toMatchObject([{ path: ["spec", "targetRefs", 0, "name"] }]);
  });

  it("admit what an allow matches, unless a deny matches it", () => {
    const policy = accessPolicy({
      targetRefs,
      deny: [{ from: ["*/batch-*"], paths: ["/admin/*"] }],
      allow: [
        { from: ["shop/*", "node:gateway-*"] },
        { from: ["billing/reports"], methods: ["GET"], paths: ["/v1/orders*"] },
      ],
    });
    expect(problemsOf(policy.object)).toEqual([]);
    const denied = "AccessPolicy shop/orders, deny 1";
    const verdicts = [
      ["shop/web", "DELETE /admin/x", "ok"],
      ["shop/batch-1", "GET /admin", denied],
      ["shop/batch-1", "GET /administration", "ok"],
      ["node:gateway-1", "GET /", "ok"],
      ["node:web-1", "GET /", "no rule admits it"],
      ["billing/reports", "GET /v1/orders/7?full=1", "ok"],
      ["billing/reports", "POST /v1/orders", "no rule admits it"],
      ["billing/other", "GET /v1/orders", "no rule admits it"],
      ["", "GET /", "no rule admits it"],
    ] as const;
    for (const [caller, request, verdict] of verdicts) {
      expect([caller, request, judge([policy], caller, request)]).toEqual([
        caller,
        request,
        verdict,
      ]);
    }
  });

  it.each(["/admin/.*", "/admin/**", "/%61dmin/*"])(
    "deny what the stored path %s means",
    (path) => {
      const policy = accessPolicy({
        targetRefs,
        deny: [{ paths: [path] }],
        allow: [{ from: ["*"] }],
      });
      const verdicts = ["/admin", "/admin/users", "/open"].map((each) =>
        judge([policy], "shop/web", `GET ${each}`),
      );
      expect(verdicts.map((verdict) => verdict === "ok")).toEqual([false, false, true]);
    },
  );

  it("deny a whole namespace by default, and add up", () => {
    const closed = accessPolicy({}, "closed");
    const open = accessPolicy({ targetRefs, allow: [{ from: ["*"] }] });
    expect(judge([closed], "shop/web")).toBe("no rule admits it");
    expect(judge([closed, open], "shop/web")).toBe("ok");
    expect(judge([closed, open], "shop/web", "GET /", "shop/cart" as ServiceKey)).not.toBe("ok");
    expect(judge([closed, open], "shop/web", "GET /", "billing/x" as ServiceKey)).toBe("open");
  });

  it("report what a dry run would refuse, and refuse nothing", () => {
    const trial = accessPolicy(
      { targetRefs, dryRun: true, allow: [{ from: ["shop/*"] }] },
      "trial",
    );
    const access = new AccessTable([trial]).find(ORDERS);
    const request = { kind: "http", method: "GET", path: "/" } as const;
    expect(access?.enforced).toBeUndefined();
    expect(access?.trial?.judge("billing/x", request).isAdmitted).toBe(false);
    expect(access?.trial?.judge("shop/x", request).isAdmitted).toBe(true);
  });

  it("cannot be bypassed by another spelling of a path", () => {
    const guarded = accessPolicy({ deny: [{ paths: ["/admin/*"] }], allow: [{ from: ["*"] }] });
    const public_ = accessPolicy({ allow: [{ paths: ["/v1/*"] }] });
    const spellings = [
      "/%61dmin/x",
      "//admin/x",
      "/v1/../admin/x",
      "/v1/%2e%2e/admin/x",
      "/v1/..;/admin/x",
      "/v1%2f..%2fadmin",
      "/v1/..\\admin",
      "/%2561dmin",
      "/admin;v=1/x",
      "/./admin",
      "/admin#x",
      "/v1/a#/../../admin",
    ];
    for (const path of spellings) {
      expect([path, judge([guarded], "a/b", `GET ${path}`)]).not.toContain("ok");
      expect([path, judge([public_], "a/b", `GET ${path}`)]).not.toContain("ok");
    }
    for (const path of ["/v1/a%20b", "/v1/a%2Fb", "/v1/100%", "/v1/ä", "/v1/.hidden", "/v1"]) {
      expect([path, judge([public_], "a/b", `GET ${path}`)]).toEqual([path, "ok"]);
    }
  });

  it("refuse dot segments that servers resolve differently", () => {
    const guarded = accessPolicy({ deny: [{ paths: ["/v1/admin/*"] }], allow: [{ from: ["*"] }] });
    // Each of these is /v1/admin/x for some servers, such as those that use `new URL`.
    const spellings = [
      "/v1//../admin/x",
      "/v1/..;/../admin/x",
      "/v1/a%2Fb/../admin/x",
      "/v1/a\\b/../admin/x",
      "/v1/%252e%252e/../admin/x",
    ];
    for (const path of spellings) {
      expect([path, judge([guarded], "a/b", `GET ${path}`)]).not.toContain("ok");
    }
    expect(judge([guarded], "a/b", "GET /v1/x/../orders")).toBe("ok");
    expect(judge([accessPolicy({ allow: [{ from: ["*"] }] })], "a/b", "GET /v1//../x")).toBe("ok");
  });

  it("deny a path in any case, and with a slash at its end", () => {
    const guarded = accessPolicy({
      deny: [{ paths: ["/Admin", "/v1/*"] }],
      allow: [{ from: ["*"] }],
    });
    for (const path of ["/Admin", "/admin", "/ADMIN/", "/V1/x"]) {
      expect([path, judge([guarded], "a/b", `GET ${path}`)]).not.toContain("ok");
    }
    expect(judge([guarded], "a/b", "GET /administration")).toBe("ok");
    expect(judge([accessPolicy({ allow: [{ paths: ["/v1"] }] })], "a/b", "GET /V1")).not.toBe("ok");
  });

  it("take conditions that cannot be checked to refuse", () => {
    const deny = accessPolicy({ deny: [{ paths: ["/admin"] }], allow: [{ from: ["*"] }] });
    const allow = accessPolicy({ allow: [{ methods: ["read*"] }] });
    expect(judge([deny], "a/b", "tcp")).not.toBe("ok");
    expect(judge([deny], "a/b", "readAll")).not.toBe("ok");
    expect(judge([allow], "a/b", "tcp")).not.toBe("ok");
    expect(judge([allow], "a/b", "readAll")).toBe("ok");
    expect(judge([allow], "a/b", "reset")).not.toBe("ok");
  });

  it("refuse requests rather than ignore conditions of a newer version", () => {
    const allow = [{ from: ["*"] }];
    expect(judge([accessPolicy({ allow: [{ from: ["*"], when: "x" }] })], "a/b")).not.toBe("ok");
    expect(judge([accessPolicy({ allow, regions: ["eu"] })], "a/b")).not.toBe("ok");
    expect(judge([accessPolicy({ allow, deny: [{ from: ["x/y"], when: "x" }] })], "a/b")).toMatch(
      /deny 1/,
    );
  });

  it.each([
    [{ allow: [{ from: ["orders"] }] }, /from.0: must be a workload such as "shop\/orders"/],
    [{ allow: [{ form: ["shop/x"] }] }, /form: unknown field/],
    [{ deny: [{ paths: ["admin"] }] }, /paths.0: must be a decoded path/],
    [{ allow: [{ from: [] }] }, /from: is empty/],
  ])("with a mistake are refused: %j", (spec, message) => {
    const faults = problemsOf(accessPolicy(spec).object);
    expect(faults.map((each) => `${each.path.join(".")}: ${each.message}`).join()).toMatch(message);
  });

  it("give the verdict of the plain definition", () => {
    const from = fc.constantFrom("*", "a/*", "*/x", "a/x", "b/y", "node:n*", "*/*");
    const rule = fc.record(
      {
        from: fc.array(from, { minLength: 1, maxLength: 2 }),
        methods: fc.array(fc.constantFrom("GET", "POST", "P*"), { minLength: 1, maxLength: 2 }),
        paths: fc.array(fc.constantFrom("/", "/a", "/a*", "/a/*"), { minLength: 1, maxLength: 2 }),
      },
      { requiredKeys: [] },
    );
    const spec = fc.record({
      targetRefs: fc.constantFrom(undefined, targetRefs, [{ name: "other" }]),
      dryRun: fc.boolean(),
      deny: fc.array(rule, { maxLength: 2 }),
      allow: fc.array(
        rule.filter((each) => Object.keys(each).length > 0),
        { maxLength: 3 },
      ),
    });
    const caller = fc.constantFrom("a/x", "a/y", "b/y", "node:n1", "node:m");
    const request = fc.constantFrom("GET /", "POST /a", "PUT /a/b", "GET /ab", "GET /b/a");
    const question = fc.tuple(fc.array(spec, { maxLength: 4 }), caller, request);
    fc.assert(
      fc.property(question, ([specs, who, what]) => {
        const documents = specs.map((each, at) => accessPolicy(each, `p${at}`));
        const verdict = judge(documents, who, what);
        expect(verdict === "open" || verdict === "ok").toBe(
          isAdmittedByDefinition(specs, who, what),
        );
      }),
      { numRuns: 10_000 },
    );
  });
});

interface PlainRule {
  readonly from?: readonly string[];
  readonly methods?: readonly string[];
  readonly paths?: readonly string[];
}

interface PlainSpec {
  readonly targetRefs: readonly { readonly name: string }[] | undefined;
  readonly dryRun: boolean;
  readonly deny: readonly PlainRule[];
  readonly allow: readonly PlainRule[];
}

/** Copied verbatim from docs/guides/policy.md. */
function isAdmittedByDefinition(specs: readonly PlainSpec[], who: string, what: string): boolean {
  const [method = "", path = ""] = what.split(" ");
  const fits = (pattern: string, text: string) =>
    new RegExp(`^${pattern.replaceAll("*", ".*")}$`).test(text);
  const isFrom = (pattern: string) =>
    pattern === "*" ||
    (pattern.startsWith("node:") === who.startsWith("node:") && fits(pattern, who));
  const isAt = (pattern: string) =>
    fits(pattern, path) || (pattern.endsWith("/*") && path === pattern.slice(0, -2));
  const matches = (rule: PlainRule) =>
    (rule.from?.some(isFrom) ?? true) &&
    (rule.methods?.some((pattern) => fits(pattern, method)) ?? true) &&
    (rule.paths?.some(isAt) ?? true);
  const selected = specs.filter(
    ({ targetRefs: refs, dryRun }) =>
      !dryRun && (refs === undefined || refs.some(({ name }) => name === "orders")),
  );
  if (selected.length === 0) return true;
  if (selected.some(({ deny }) => deny.some(matches))) return false;
  return selected.some(({ allow }) => allow.some(matches));
}
