/**
 * What an operator sees in the first week, on a terminal of 80 columns: `first_week.txt`. Whole agents
 * live through the file in virtual time, so a run does not depend on the load of the machine.
 *
 * Read the file from top to bottom after a change: does each block say what has happened, and what to
 * do next? To record the present output:
 *
 *     deno test -A test/cmd/first_week_test.ts -- --update
 *
 * `first_week_plugins.txt` has the commands that need a real load balancer.
 */

import assert from "node:assert/strict";
import { shellWords } from "../../lib/kit/shell_words.ts";
import {
  COLUMNS,
  overlongBlocks,
  screenLines,
  unreadableLines,
  withoutChance,
} from "../tools/screen.ts";
import {
  commandsOf,
  parseTranscript,
  renderTranscript,
} from "../tools/transcript.ts";
import { testVirtual, type VirtualCluster } from "../tools/virtual/cluster.ts";
import { VirtualMachine } from "../tools/virtual/machine.ts";

const RECORD = new URL("first_week.txt", import.meta.url);
const KEY = "cg8StVXbQJ0gPvMd9o7yrg==";
const SERVER = {
  tags: { role: "web", port: "8080" },
  allow_drain: true,
  checks: [{ name: "web", exec: ["health"] }],
  event_handlers: ["query:deploy=deploy", "query:load=uptime"],
  plugins: [{
    use: "config-sync",
    config: "web",
    file: "/tmp/web.json",
    check: ["validate", "{file}"],
  }],
};
const BALANCER = {
  plugins: [{
    use: "exec",
    name: "balancer",
    where: { role: "web" },
    command: ["balance"],
  }],
};

/** The load balancer `lb`, the servers `web1` and `web2`, and the machine `new`, which has no agent. */
class Site {
  /** The machines whose service or load balancer is down. */
  readonly #down = new Set<string>();
  readonly #new: VirtualMachine;

  constructor(private readonly cluster: VirtualCluster) {
    this.#new = new VirtualMachine(cluster.system, "new", "10.0.0.9");
    const service = (_: unknown, { name }: { name: string }) =>
      this.#down.has(name) ? { code: 2, output: "connection refused\n" } : 0;
    cluster.install("health", service);
    cluster.install("balance", service);
    cluster.install("uptime", () => ({ code: 0, output: "load 0.42\n" }));
    cluster.install("deploy", ({ input }) => {
      const release = input.trim();
      return release === "bad"
        ? { code: 1, output: "no such release: bad\n" }
        : { code: 0, output: `${release} runs\n` };
    });
    cluster.install(
      "validate",
      ({ args: [path = ""] }, { disk }) =>
        disk.readText(path)?.includes(": }")
          ? { code: 1, output: "line 1: a value is missing\n" }
          : 0,
    );
  }

  async start(): Promise<void> {
    await this.cluster.start(["lb", "web1", "web2"], (name) => ({
      encrypt_key: KEY,
      snapshot_path: "/tmp/snapshot",
      bodies_dir: "/tmp/bodies",
      ...(name === "lb" ? BALANCER : SERVER),
    }));
    await this.cluster.pause(30_000);
  }

  /** Performs a line of the transcript, and returns what it leaves on the screen. */
  async perform(line: string): Promise<string[]> {
    const { cluster } = this;
    const [, name = "", prompt, rest = ""] = /^(\w+)([$:]) (.*)$/.exec(line) ??
      assert.fail(line);
    const machine = name === "new" ? this.#new : cluster.at(name).machine;
    if (prompt === "$") {
      const args = shellWords(rest).words.slice(1);
      const process = machine.startSerf(cluster.release, args, {}, COLUMNS);
      const { code } = await process.exited;
      await cluster.spread();
      // Tokens do not come from the seed.
      return screenLines(
        process.stdout.replace(/^serf_\S{43}$/m, "serf_TOKEN"),
        code,
      );
    }
    const [, path, content] = /^the file (\S+) has (.*)$/.exec(rest) ?? [];
    const [, settings] = /^the settings get (.*)$/.exec(rest) ?? [];
    if (path !== undefined) machine.disk.writeText(path, `${content}\n`, 0o600);
    else if (settings !== undefined) {
      const entries = Object.entries(JSON.parse(settings));
      cluster.at(name).configure(
        Object.fromEntries(
          entries.map(([key, value]) => [key, value ?? undefined]),
        ),
      );
    } else await this.#change(name, rest);
    return [];
  }

  async #change(name: string, what: string): Promise<void> {
    if (what === "the service stops") this.#down.add(name);
    else if (what === "the service runs again") this.#down.delete(name);
    else if (what === "the agent is killed") {
      await this.cluster.at(name).stop("SIGKILL");
    } else if (what === "the agent starts again") {
      await this.cluster.at(name).restart();
    } else assert.fail(`${name}: ${what}`);
    await this.cluster.pause(30_000);
  }
}

/** Matches the line of `serf query -results` for one member. */
const RESULT = /^web\d {2}(ok|no-handler)\b/;
/**
 * Matches the end of the timeline of web2. The suspicion of either member may time out first, and
 * the first attempt to reconnect comes at a random time.
 */
const DECLARED =
  /\b(lb|web1) declared web2 failed\n(.* lb had a connection refused by the machine of web2\n)?/g;

/** Returns the lines of a transcript without what the seed decides, such as the order of results. */
function comparableLines(transcript: string): string[] {
  const lines = transcript.split("\n").map(withoutChance).join("\n")
    .replaceAll(DECLARED, "MEMBER declared web2 failed\n").split("\n");
  for (let start = 0; start < lines.length; start++) {
    let end = start;
    while (RESULT.test(lines[end] ?? "")) end++;
    lines.splice(start, end - start, ...lines.slice(start, end).sort());
  }
  return lines;
}

const isUpdate = Deno.args.includes("--update");

testVirtual("an operator sees what first_week.txt shows", async (cluster) => {
  const written = Deno.readTextFileSync(RECORD);
  const site = new Site(cluster);
  await site.start();
  const seen = [];
  for (const block of parseTranscript(written)) {
    const output: string[] = [];
    for (const line of commandsOf(block)) {
      output.push(...await site.perform(line));
    }
    seen.push({ ...block, output });
  }
  const now = renderTranscript(seen);
  if (isUpdate) Deno.writeTextFileSync(RECORD, now);
  else assert.deepEqual(comparableLines(now), comparableLines(written));
  assert.deepEqual(unreadableLines(seen.flatMap(({ output }) => output)), []);
  assert.deepEqual(overlongBlocks(seen), []);
}, isUpdate ? 1 : 3);
