/** The programs that show how to embed Serf, as a user runs them. */

import assert from "node:assert/strict";
import { RpcClient } from "../../lib/mod.ts";
import { DemoCluster, type Slot } from "../../demo/cluster.ts";
import { Leadership } from "../../demo/leader.ts";
import { play, table } from "../../demo/simulate_leader.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { SerfProcess } from "../tools/process.ts";
import { ROOT, run } from "../tools/run.ts";

/** The command of a demonstration. */
function demo(name: string, ...args: string[]): readonly string[] {
  const path = `${ROOT}/demo/${name}`;
  return [Deno.execPath(), "run", "--quiet", "-A", path, ...args];
}

/** Runs to the end, which must be a good one; returns what it printed. */
async function output(name: string): Promise<string> {
  const { code, stdout, stderr } = await run(demo(name));
  assert.deepEqual([code, stderr], [0, ""]);
  return stdout;
}

/** The part of a file's first comment that tells what to expect. */
function expectedOutput(name: string): string {
  const comment = Deno.readTextFileSync(`${ROOT}/demo/${name}`)
    .split("*/")[0] ?? "";
  return (comment.split(/expect[^:]*:\n/)[1] ?? "")
    .replaceAll(/^ \*(?: {5})?/gm, "").trim();
}

/** Parts of an output, each with its lines in order of the alphabet. */
function parts(text: string): string[][] {
  return text.trim().split("\n\n").map((part) =>
    part.split("\n").map((line) =>
      line.replace(/^ *[\d.]+ s {2}/, "").replace(/:\d+,/, ":PORT,")
    ).sort()
  );
}

Deno.test("embed_three_nodes.ts prints what it promises", async () => {
  const text = await output("embed_three_nodes.ts");
  const expected = parts(expectedOutput("embed_three_nodes.ts"));
  assert.equal(expected.length, 8);
  assert.deepEqual(parts(text), expected);
  for (const line of text.split("\n").filter((each) => / s {2}/.test(each))) {
    assert.match(
      line,
      /^[ \d]\d\.\d s {2}(ada|bob|cyd) {2}\w/,
    );
  }
});

Deno.test("simulate_leader.ts prints what it promises", async () => {
  const plain = (text: string) => text.replaceAll(/ +\d[\d.]*/g, " N").trim();
  const text = await output("simulate_leader.ts");
  assert.equal(plain(text), plain(expectedOutput("simulate_leader.ts")));
});

Deno.test("play() finds a rule that forgets who failed", () => {
  class Forgetful extends Leadership {
    override handle(event: Parameters<Leadership["handle"]>[0]): void {
      if (event.type !== "member-failed") super.handle(event);
    }
  }
  assert.throws(() => play(3, () => new Forgetful()), {
    message:
      "Seed 3, the leader has crashed: n1 does not lead (n1: n0, n2: n0, " +
      "n3: n0, n4: n0)",
  });
});

Deno.test("play() is a function of its seed, and table() shows its extremes", () => {
  const rule = () => new Leadership();
  assert.deepEqual(play(3, rule), play(3, rule));
  assert.notDeepEqual(play(3, rule), play(4, rule));
  const timings = [3_000, 500, 1_000].map((ms) => new Map([["part", ms]]));
  assert.deepEqual(table(timings), [
    " ".repeat(33) + "shortest   median  longest",
    "part" + " ".repeat(28) + "      0.5      1.0      3.0",
  ]);
});

Deno.test("watch_members.ts tells who is there and what changes, until the agent ends", async () => {
  const cluster = new DemoCluster({
    count: 2,
    extraFlags: (name) => name === "n1" ? ["-tag=role=web"] : [],
  });
  try {
    const [first, second] = cluster.slots as [Slot, Slot];
    await cluster.launch(first);
    await using program = new SerfProcess([], {
      program: demo("watch_members.ts", first.rpcAddress),
    });
    await program.says("--- from now on\n");
    await cluster.launch(second);
    await program.says(`${second.gossipAddress}  alive\n`);
    using client = await RpcClient.connect({ address: second.rpcAddress });
    await client.leave();
    await program.says(" left\n");
    first.process?.kill("SIGTERM");
    assert.equal((await program.ended()).code, 0);
    assert.equal(program.stderr, "");
    const lines = program.stdout.trimEnd().split("\n");
    assert.deepEqual(lines.slice(0, 4), [
      `n1  ${first.gossipAddress}  alive  role=web`,
      "--- from now on",
      `n2  ${second.gossipAddress}  alive`,
      `n2  ${second.gossipAddress}  left`,
    ]);
    assert.equal(lines.at(-1), "--- the agent has ended");
  } finally {
    await cluster.stop();
  }
});

Deno.test("watch_members.ts says why it cannot talk to an agent", async () => {
  const { text: nowhere } = freeAddress();
  const { code, stderr } = await run(demo("watch_members.ts", nowhere));
  assert.equal(code, 1);
  assert.equal(stderr, `dial tcp ${nowhere}: connect: connection refused\n`);
});

Deno.test("leader.ts tells who leads, and leaves when interrupted", async () => {
  const { text: at } = freeAddress();
  const start = (...args: string[]) =>
    new SerfProcess([], { program: demo("leader.ts", ...args) });
  await using first = start("b", at);
  await first.says("b leads\n");
  await using second = start("a", "127.0.0.1:0", at);
  for (const program of [first, second]) await program.says("a leads\n");
  second.signal("SIGINT");
  assert.equal((await second.ended()).code, 0);
  await first.says("a leads\nb leads\n");
  first.signal("SIGINT");
  assert.equal((await first.ended()).code, 0);
});
