import type { Mutation } from "./mutation.ts";

export const HTTP_MUTATIONS: readonly Mutation[] = [
  {
    effect: "a role that is down raises only the alert for a degraded role",
    file: "lib/parts/http/routes/metrics.ts",
    right: "fail: 2",
    wrong: "fail: 1",
    tests: ["test/parts/http/routes/metrics_test.ts"],
  },
  {
    effect: "a web page of somebody else can use the port",
    file: "lib/parts/http/browser_guard.ts",
    right: "if (from === host?.toLowerCase()) return;",
    wrong: "if (from.startsWith(host?.toLowerCase() ?? from)) return;",
    tests: ["test/parts/http/browser_guard_test.ts"],
  },
  {
    effect: "any token can send any event",
    file: "lib/parts/http/app.ts",
    right: "    this.#requireScopes(caller, scopes, request);\n",
    wrong: "",
    tests: ["test/access/permissions_test.ts"],
  },
  {
    effect: "a proxy on this machine lets strangers do everything",
    file: "lib/parts/http/app.ts",
    right: '["forwarded", "via", "x-forwarded-for", "x-real-ip"]',
    wrong: '["forwarded", "via", "x-real-ip"]',
    tests: ["test/parts/http/browser_guard_test.ts"],
  },
  {
    effect: "a reader that comes back gets its last event again",
    file: "lib/parts/http/journal_reader.ts",
    right: "last === undefined ? firstRecent() : last + 1",
    wrong: "last === undefined ? firstRecent() : last",
    tests: ["test/parts/http/routes/events_test.ts"],
  },
  {
    effect: "a misspelled parameter is ignored",
    file: "lib/parts/http/app.ts",
    right: "throw new HttpProblem(400, `Parameter ${validationError}`);",
    wrong: "",
    tests: ["test/parts/http/app_test.ts"],
  },
  {
    effect: "a proxy and the agent can take a request for two different ones",
    file: "lib/parts/http/head.ts",
    right: "if (before !== undefined && SINGLE.includes(name)) {",
    wrong: "if (false) {",
    tests: ["test/parts/http/head_test.ts"],
  },
  {
    effect:
      "Consul's clients do not hear that a service has lost its last member",
    file: "lib/parts/http/routes/consul_catalog.ts",
    right: "      this.#removalIndex = index;\n",
    wrong: "",
    tests: ["test/parts/http/routes/consul_catalog_test.ts"],
  },
  {
    effect: "with ?passing, Consul's clients get members that get no traffic",
    file: "lib/parts/http/routes/consul_answers.ts",
    right: "const isHealthy = passing !== undefined &&",
    wrong: 'const isHealthy = passing === "true" &&',
    tests: ["test/parts/http/routes/consul_test.ts"],
  },
  {
    effect: "a program can answer a query after its deadline",
    file: "lib/parts/http/routes/queries.ts",
    right: "if (monotonicMs() > event.deadlineMs) {",
    wrong: "if (false) {",
    tests: ["test/parts/http/routes/queries_test.ts"],
  },
  {
    effect: "an expired token still works",
    file: "lib/access/token_registry.ts",
    right: "return entry !== undefined && entry.expiresMs > this.nowMs();",
    wrong: "return entry !== undefined;",
    tests: ["test/access/permissions_rpc_test.ts"],
  },
  {
    effect: "a connection keeps its permissions after its token has expired",
    file: "lib/access/token_registry.ts",
    right: "allows: (scope: Scope) =>\n        this.#isValid(id) &&",
    wrong: "allows: (scope: Scope) =>",
    tests: ["test/access/permissions_rpc_test.ts"],
  },
];
