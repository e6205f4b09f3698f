import type { Mutation } from "./mutation.ts";

export const PLUGINS_MUTATIONS: readonly Mutation[] = [
  {
    effect: "a file that the other program refuses is left in its place",
    file: "lib/parts/plugins/cycle.ts",
    right: "await this.#restore(plugin, old);",
    wrong: "",
    tests: ["test/parts/plugins/cycle_test.ts"],
  },
  {
    effect: "an agent that was killed before the reload does not catch up",
    file: "lib/parts/plugins/cycle.ts",
    right: 'if (isMarked || isReplaced) this.#phase = "changed";',
    wrong: 'if (isMarked || isReplaced) this.#phase = "applied";',
    tests: ["test/parts/plugins/cycle_restart_test.ts"],
  },
  {
    effect: "after its start, an agent empties the lists of load balancers",
    file: "lib/parts/plugins/running.ts",
    right: "this.#wakeUp.set(isCold ? Infinity : this.#schedule.nextMs);",
    wrong: "this.#wakeUp.set(this.#schedule.nextMs);",
    tests: ["test/parts/plugins/cycle_test.ts"],
  },
  {
    effect: "a storm of changes reloads a proxy for each of them",
    file: "lib/parts/plugins/schedule.ts",
    right: "return Math.max(this.#dueMs, this.#earliestMs);",
    wrong: "return this.#dueMs;",
    tests: ["test/parts/plugins/schedule_test.ts"],
  },
  {
    effect: "a newcomer can take over the name of another server",
    file: "lib/parts/plugins/servers.ts",
    right:
      "else if (owners.get(key)?.name !== key) owners.set(key, undefined);",
    wrong: "",
    tests: ["test/parts/plugins/servers_test.ts"],
  },
  {
    effect: "a member can call itself localhost in the hosts file",
    file: "lib/parts/plugins/host_names.ts",
    right: "taken: new Set([...RESERVED, ...taken]),",
    wrong: "taken: new Set(taken),",
    tests: ["test/parts/plugins/kinds/hosts_test.ts"],
  },
  {
    effect: "BIND does not load a zone that has changed twice in a second",
    file: "lib/parts/plugins/kinds/zone.ts",
    right: "const isLater = ((nowSeconds - old) | 0) > 0;",
    wrong: "const isLater = true;",
    tests: ["test/parts/plugins/kinds/zone_test.ts"],
  },
  {
    effect: "nginx sends requests to members that drain",
    file: "lib/parts/plugins/kinds/nginx.ts",
    right: 'const isDown = state !== "ready" || isStandby',
    wrong: "const isDown = isStandby",
    tests: ["test/parts/plugins/kinds/nginx/servers_test.ts"],
  },
  {
    effect: "HAProxy cuts the requests of a server that leaves",
    file: "lib/parts/plugins/kinds/haproxy/process.ts",
    right: "if (connections > 0 && !isOver) {",
    wrong: "if (false) {",
    tests: ["test/parts/plugins/kinds/haproxy/runtime_test.ts"],
  },
];
