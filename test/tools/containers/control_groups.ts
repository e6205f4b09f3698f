/**
 * Control groups for the container engines, one below each group of this process. The engines
 * make their own groups below them, so the limits of this process also apply to the containers.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";

/**
 * Waits for the end of its input, and then removes the groups in its arguments. That is possible
 * only when their processes have ended, so it tries for two minutes.
 */
const REMOVE_AT_END = `
cat > /dev/null
for attempt in $(seq 1200); do
  find "$@" -depth -type d -exec rmdir {} +
  ls -d "$@" | grep -q . || exit
  sleep 0.1
done`;

/**
 * The CPU weight of a group in versions 1 and 2: ten times the default. By default, all containers
 * together would get the time of one busy test, and their agents would stall for seconds.
 */
const WEIGHTS = { "cpu.shares": "10240", "cpu.weight": "1000" };

/** The directories of the groups that this process is in, one for each hierarchy. */
export function ownGroups(): string[] {
  const mounts = Deno.readTextFileSync("/proc/self/mountinfo").matchAll(
    /^\S+ \S+ \S+ (\S+) (\/sys\/fs\/cgroup\S*) .* - (cgroup2?) \S+ (\S+)$/gm,
  ).toArray();
  const memberships = Deno.readTextFileSync("/proc/self/cgroup")
    .matchAll(/^\d+:([^:,]*)[^:]*:(.*)$/gm).toArray();
  return memberships.flatMap(([, controller = "", path = ""]) => {
    const [, root = "", target] =
      mounts.find(([, , , type, options = ""]) =>
        controller === ""
          ? type === "cgroup2"
          : options.split(",").includes(controller)
      ) ?? [];
    return target === undefined ? [] : `${target}/${path.slice(root.length)}`;
  });
}

export class ControlGroups implements AsyncDisposable {
  readonly paths: readonly string[];
  readonly #remover: Deno.ChildProcess;

  constructor() {
    const name = `serf_engines_${Deno.pid}_${crypto.randomUUID().slice(0, 8)}`;
    this.paths = ownGroups().map((parent) => `${parent}/${name}`);
    assert.ok(this.paths.length > 0, "this process is in no control group");
    // An interrupted test may be killed with all its descendants and all that has its variables,
    // long before the engines have ended. The remover must survive that.
    this.#remover = new Deno.Command("setsid", {
      args: ["--fork", "sh", "-c", REMOVE_AT_END, "sh", ...this.paths],
      clearEnv: true,
      env: { PATH: "/usr/bin:/bin" },
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    for (const path of this.paths) makeGroup(path);
  }

  /** Waits until the processes in the groups have ended, and the groups are gone. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#remover.stdin.close();
    await this.#remover.output();
    assert.deepEqual(this.paths.filter((path) => existsSync(path)), []);
  }
}

function makeGroup(path: string): void {
  Deno.mkdirSync(path);
  for (const [file, weight] of Object.entries(WEIGHTS)) {
    if (existsSync(`${path}/${file}`)) {
      Deno.writeTextFileSync(`${path}/${file}`, weight);
    }
  }
  // In version 1, which has `tasks`, a new group has no processor and no memory.
  if (!existsSync(`${path}/tasks`) || !existsSync(`${path}/cpuset.cpus`)) {
    return;
  }
  for (const file of ["cpuset.cpus", "cpuset.mems"]) {
    const value = Deno.readTextFileSync(`${path}/../${file}`);
    Deno.writeTextFileSync(`${path}/${file}`, value);
  }
}
