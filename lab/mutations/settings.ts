import type { Mutation } from "./mutation.ts";

const HANDLERS = "lib/parts/handlers/event_handlers.ts";
const SIGNALS = "lib/agent/signals.ts";

/** In the settings of an agent, its life, its scripts, and what it keeps. */
export const SETTINGS_MUTATIONS: readonly Mutation[] = [{
  effect: "tags of a later file replace those of an earlier one",
  file: "lib/agent/config/layers.ts",
  right: "if (!isCollected(kind)) return value;",
  wrong: 'if (!isCollected(kind) || kind === "map") return value;',
  tests: ["test/agent/config"],
}, {
  effect: "an empty variable takes the token of a file away",
  file: "lib/agent/config/layers.ts",
  right:
    "return replacesFile || settingOf(name)?.emptyStringDisables === true;",
  wrong: "return true;",
  tests: ["test/agent/config"],
}, {
  effect: "a reload lets everybody in while the new token waits for a restart",
  file: "lib/agent/reload.ts",
  right: "reportProblem(accessUnchangedText(accessSettings));",
  wrong: "",
  tests: ["test/agent/reload_test.ts"],
}, {
  effect: "a reload with files that hang blocks all others",
  file: "lib/agent/reload.ts",
  right: "return await Promise.race([reading, timeOut()]);",
  wrong: "return await reading;",
  tests: ["test/agent/reload_test.ts"],
}, {
  effect: "a second Ctrl-C does not end an agent whose leave hangs",
  file: SIGNALS,
  right: "signals.next().then(() => end()).catch(reportError);",
  wrong: "",
  tests: ["test/agent/signals_test.ts"],
}, {
  effect: "an agent that has lost its name is not started again",
  file: SIGNALS,
  right: 'reason === "shutdown" ? 0 : 1',
  wrong: "0",
  tests: ["test/agent/signals_test.ts"],
}, {
  effect: "-retry-max gives up one try too early",
  file: "lib/agent/joining.ts",
  right: "failed > retryMaxAttempts",
  wrong: "failed >= retryMaxAttempts",
  tests: ["test/agent/joining_test.ts"],
}, {
  effect: "-retry-join waits its whole interval although a seed was found",
  file: "lib/agent/joining.ts",
  right: "found.abort();",
  wrong: "",
  tests: ["test/agent/joining_test.ts"],
}, {
  effect: "of two changes of tags at once, one is lost",
  file: "lib/agent/tags/own_tags.ts",
  right: "this.#lastChange.then(async () => {\n      const stored",
  wrong: "Promise.resolve().then(async () => {\n      const stored",
  tests: ["test/agent/tags", "test/agent/agent_test.ts"],
}, {
  effect: "a script that fails answers a query",
  file: HANDLERS,
  right: "run.failure === undefined && run.output.length > 0",
  wrong: "run.output.length > 0",
  tests: ["test/parts/handlers/event_handlers_test.ts"],
}, {
  effect: "a leaving agent drops the events that wait for its handlers",
  file: "lib/parts/handlers/handler_queue.ts",
  right: "if (this.#running === 0) resolve();",
  wrong: "resolve();",
  tests: ["test/parts/handlers"],
}, {
  effect: "the log is full of a script whose job holds its output",
  file: HANDLERS,
  right: "if (this.#loggedJobs.has(script)) return;",
  wrong: "",
  tests: ["test/parts/handlers"],
}, {
  effect: "a slow script with drop-oldest gets the oldest events",
  file: "lib/parts/handlers/handler_queue.ts",
  right: "const oldest = this.#waiting.shift() as T;",
  wrong: "const oldest = this.#waiting.pop() as T;",
  tests: ["test/parts/handlers/handler_queue_test.ts"],
}, {
  effect: "a script that was killed after its timeout leaves its children",
  file: "lib/net/program.ts",
  right: "detached: mayBeKilled && !IS_WINDOWS,",
  wrong: "detached: false,",
  tests: ["test/parts/handlers/invoke_test.ts"],
}, {
  effect: "a gauge of metrics is sent without the name of the machine",
  file: "lib/parts/telemetry/metric_name.ts",
  right: 'const host = kind === "gauge" ? this.#hostname : undefined;',
  wrong: "const host = undefined;",
  tests: ["test/parts/telemetry/metric_name_test.ts"],
}, {
  effect: "a dashboard that was made for HashiCorp's agents has a gap",
  file: "lib/swim/metrics.ts",
  right: '"memberlist.probeNode"',
  wrong: '"memberlist.probe_node"',
  tests: ["test/parts/telemetry/metric_names_test.ts"],
}, {
  effect: "a statsd that does not take lines makes the agent keep them all",
  file: "lib/parts/telemetry/line_sink.ts",
  right: "this.#lines.length < LINES_WAITING_MAX",
  wrong: "this.#lines.length < Infinity",
  tests: ["test/parts/telemetry/line_sink_test.ts"],
}, {
  effect: "after a crash, the event log begins with half a record",
  file: "lib/parts/journal/disk.ts",
  right: "if (end < bytes.length) await Deno.truncate(path, end);",
  wrong: "",
  tests: ["test/parts/journal"],
}, {
  effect: "a check that fails once takes its member out",
  file: "lib/parts/checks/check.ts",
  right: "isFirst || this.#isStarting(nowMs) ? AT_ONCE : this.spec",
  wrong: "AT_ONCE",
  tests: ["test/parts/checks/engine_test.ts"],
}, {
  effect: "a rollout goes on after its canary has failed",
  file: "lib/parts/rollout/client/state.ts",
  right: 'namesIn(members, "failed", "unknown").includes(canary)',
  wrong: 'canary === "\\0"',
  tests: ["test/parts/rollout/client/coordinator_test.ts"],
}, {
  effect: "a member without a key is cut off when encryption is turned on",
  file: "lib/parts/keys/client/encryption.ts",
  right: "if (problem !== undefined) return [[name, problem]];",
  wrong: "",
  tests: ["test/parts/keys/client/encryption_test.ts"],
}];
