import type { Mutation } from "./mutation.ts";

const DRIVER = "lib/net/driver.ts";
const STORE = "lib/net/disk/snapshot_store.ts";
const CLIENT_CONNECTION = "lib/control/port/connection.ts";

/** In sockets and files, the port for clients, and the embedded node. */
export const NET_MUTATIONS: readonly Mutation[] = [{
  effect: "a join fails although one of its addresses has answered",
  file: DRIVER,
  right: "if (contacted > 0 || addresses.length === 0) return contacted;",
  wrong: "if (errors.length === 0) return contacted;",
  tests: ["test/net/driver_test.ts", "test/api/serf_node_test.ts"],
}, {
  effect: "a node gets old events with each join, and new ones only",
  file: DRIVER,
  right: "{ ignoreOld: !options.replay, areSeeds }",
  wrong: "{ ignoreOld: options.replay, areSeeds }",
  tests: ["test/net/driver_test.ts", "test/api/serf_node_test.ts"],
}, {
  effect: "a node that has lost its name goes on under it",
  file: DRIVER,
  right: "this.#stop();\n        this.#options.onNameLost?.();",
  wrong: "this.#options.onNameLost?.();",
  tests: ["test/net/driver_snapshot_test.ts"],
}, {
  effect: "an interrupted query counts as running until its deadline",
  file: DRIVER,
  right: "this.#engine.giveUpQuery(operation, monotonicMs());",
  wrong: "",
  tests: ["test/net/driver_test.ts", "test/api/serf_node_events_test.ts"],
}, {
  effect: "an event that restarts an agent does so again after the restart",
  file: DRIVER,
  right: "snapshot?.isWritten(mark) === false",
  wrong: "mark < 0",
  tests: ["test/net/driver_snapshot_test.ts"],
}, {
  effect: "two changes of keys at once write the keyring file at once",
  file: DRIVER,
  right: "this.#saves.then(() => this.#saveKeyring(output))",
  wrong: "this.#saveKeyring(output)",
  tests: ["test/net/driver_test.ts"],
}, {
  effect: "a node does not see the members of its snapshot again",
  file: DRIVER,
  right: "this.#options.snapshot?.write(output);",
  wrong: "",
  tests: ["test/net/driver_snapshot_test.ts"],
}, {
  effect: "a leave is reported as done although no member knows of it",
  file: DRIVER,
  right: "if (result.error !== undefined) throw new Error(result.error);",
  wrong: "",
  tests: ["test/net/driver_test.ts", "test/api/serf_node_test.ts"],
}, {
  effect: "lines are lost when a snapshot cannot be replaced",
  file: STORE,
  right: "work.slice(isReplaced ? at : 0)",
  wrong: "work.slice(at + 1)",
  tests: ["test/net/disk/snapshot_store_test.ts"],
}, {
  effect: "after a full disk, a snapshot has a gap",
  file: STORE,
  right: "// Lines after a gap are useless.\n    if (this.#isBehind) return;",
  wrong: "",
  tests: ["test/net/disk/snapshot_store_test.ts"],
}, {
  effect: "a snapshot that could not keep up is never completed",
  file: STORE,
  right: "this.#isBehind = true;\n    this.#takeWaiting();",
  wrong: "this.#takeWaiting();",
  tests: ["test/net/disk/snapshot_store_test.ts"],
}, {
  effect: "an agent fights a program that keeps changing its snapshot",
  file: STORE,
  right: "if (this.#backoff !== undefined) return;",
  wrong: "",
  tests: ["test/net/disk/snapshot_store_test.ts"],
}, {
  effect: "a line of a snapshot is written behind half of another one",
  file: "lib/net/disk/snapshot_disk.ts",
  right: "await writable.truncate(this.#bytes);",
  wrong: "",
  tests: ["test/net/disk/snapshot_disk_test.ts"],
}, {
  effect: "a keyring file can be read by everybody",
  file: "lib/net/disk/atomic_file.ts",
  right: "createNew: true, mode }",
  wrong: "createNew: true }",
  tests: ["test/net/disk/atomic_file_test.ts"],
}, {
  effect: "serf leave says that the connection was closed",
  file: CLIENT_CONNECTION,
  right: "!this.#isAwaited && !this.#isAnswering",
  wrong: "!this.#isAnswering",
  tests: ["test/control/port"],
}, {
  effect: "a query goes on for a client that is gone",
  file: CLIENT_CONNECTION,
  right: "for (const cancel of this.#queryCancels) cancel();",
  wrong: "",
  tests: ["test/control/port"],
}, {
  effect: "serf query of HashiCorp's ends before it shows the last answer",
  file: CLIENT_CONNECTION,
  right: "if (waitMs <= 0) {",
  wrong: "if (waitMs <= Infinity) {",
  tests: ["test/control/port"],
}, {
  effect: "the last answer to a client that has half-closed is lost",
  file: CLIENT_CONNECTION,
  right: "await this.#until(mayRead);",
  wrong: "",
  tests: ["test/control/port"],
}, {
  effect: "a large answer to a member ends in the middle",
  file: "lib/net/tcp.ts",
  right: "else if (stream.isWriting) this.#dropAfter(stream, CLOSE_LIMIT_MS);",
  wrong: "",
  tests: ["test/net/tcp_test.ts"],
}, {
  effect: "a node that is out of file descriptors keeps a processor busy",
  file: "lib/net/accept_loop.ts",
  right: "Math.min(2 * shortagePauseMs, SHORTAGE_PAUSE_MAX_MS)",
  wrong: "0",
  tests: ["test/net/accept_loop_test.ts"],
}, {
  effect: "changeTags() of an embedded node drops the other tags",
  file: "lib/api/serf_node.ts",
  right:
    "const tags = new Map(this.tags);\n    for (const name of changes.delete ?? []) tags.delete(name);",
  wrong: "const tags = new Map<string, string>();",
  tests: ["test/api/serf_node_test.ts"],
}, {
  effect: "a program that reads events slowly does not hear of lost ones",
  file: "lib/api/subscription.ts",
  right: "this.#lost++;",
  wrong: "",
  tests: ["test/api/subscription_test.ts"],
}, {
  effect: "a stream that a program has left goes on at the agent",
  file: "lib/api/rpc_client.ts",
  right: "opened.then((seq) => this.stop(seq)).catch(() => {});",
  wrong: "",
  tests: ["test/api/rpc_client_test.ts"],
}];
