import type { Mutation } from "./mutation.ts";

export const AGENT_MUTATIONS: readonly Mutation[] = [{
  effect: "the SRV target for a missing service is resolved as a host",
  file: "lib/agent/providers/dns.ts",
  right: `target !== "."`,
  wrong: `target !== ""`,
  tests: ["test/agent/providers/dns_test.ts"],
}, {
  effect: "a rollout continues at a member whose drain has timed out",
  file: "lib/parts/rollout/state_machine.ts",
  right: "this.lease = undefined;",
  wrong: "",
  tests: ["test/parts/rollout/state_machine_test.ts"],
}, {
  effect: "an agent that has lost its name ends as if that had been wanted",
  file: "lib/agent/signals.ts",
  right: `(reason) => reason === "shutdown" ? 0 : 1)`,
  wrong: "() => 0)",
  tests: ["test/agent/signals_test.ts"],
}, {
  effect: "a Ctrl-C that arrives twice aborts the leave",
  file: "lib/agent/signals.ts",
  right: "if (nowMs - this.#interruptAtMs < REPEAT_WINDOW_MS) return true;",
  wrong: "if (nowMs - this.#interruptAtMs < 0) return true;",
  tests: ["test/agent/signals_test.ts"],
}, {
  effect: "-retry-max gives up a try too early",
  file: "lib/agent/joining.ts",
  right: "failed > retryMaxAttempts",
  wrong: "failed >= retryMaxAttempts",
  tests: ["test/agent/joining_test.ts"],
}, {
  effect: "a reload takes back what serf tags has changed",
  file: "lib/agent/tags/own_tags.ts",
  right: ": withChanges(configured, this.#changed);",
  wrong: ": configured;",
  tests: ["test/agent/tags/own_tags_test.ts"],
}, {
  effect: "a line break in a tag is a further member for scripts",
  file: "lib/parts/handlers/input.ts",
  right: `text.replaceAll("\\t", "\\\\t").replaceAll("\\n", "\\\\n")`,
  wrong: `text.replaceAll("\\t", "\\\\t")`,
  tests: ["test/parts/handlers/input_test.ts"],
}, {
  effect: "after a crash, scripts get events again that they have handled",
  file: "lib/parts/handlers/resumed_handlers.ts",
  right: "if (isWanted) await this.#save(cursorFile, handler);",
  wrong: "",
  tests: ["test/parts/handlers/resumed_handlers_test.ts"],
}, {
  effect: "an agent with a snapshot rejoins after a leave",
  file: "lib/serf/snapshot/file.ts",
  right: "if (this.#options.rejoinAfterLeave) {",
  wrong: "if (true) {",
  tests: ["test/serf/snapshot/rejoin_test.ts"],
}, {
  effect: "health checks that reset their connections keep others waiting",
  file: "lib/net/accept_loop.ts",
  right: "options.onAborted(error);\n        continue;",
  wrong: "options.onAborted(error);",
  tests: ["test/net/accept_loop_test.ts"],
}, {
  effect: "an agent that cannot bind its port says so in other words",
  file: "lib/net/system_error.ts",
  right: "`listen ${network} ${address}: bind:",
  wrong: "`cannot listen at ${address}:",
  tests: ["test/cmd/agent_test.ts"],
}, {
  effect: "a metric whose name has a colon is lost in statsd",
  file: "lib/parts/telemetry/metric_name.ts",
  right: `this.of(metric).replace(SEPARATORS, "_")`,
  wrong: "this.of(metric)",
  tests: ["test/parts/telemetry/metric_name_test.ts"],
}];
