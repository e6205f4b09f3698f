/** `serf config push` with real agents, programs and disks. The rest is in `config_push_test.ts`. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { command } from "../../../cmd/config.ts";
import { command as keys } from "../../../cmd/keys.ts";
import { command as leave } from "../../../cmd/leave.ts";
import { PUSHED_FILES_MAX } from "../../../lib/parts/pushed_files/limits.ts";
import { SmallDisk } from "../../tools/faults/small_disk.ts";
import { tempFolder } from "../../tools/folder.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { until } from "../../tools/until.ts";
import { lacksAbility } from "../../tools/programs.ts";
import {
  BodiesCluster,
  hasContent,
  hasStatus,
  run,
  syncConfig,
} from "./bodies_cluster.ts";

/**
 * Three members whose programs log each reload. They refuse what has their own name in it.
 */
class Fleet implements AsyncDisposable {
  private constructor(readonly cluster: BodiesCluster) {}

  static async start(...names: string[]): Promise<Fleet> {
    const fleet = new Fleet(await BodiesCluster.start(names));
    for (const [at, name] of names.entries()) await fleet.sync(at, name);
    return fleet;
  }

  async sync(at: number, name: string): Promise<void> {
    const log = `cat ${this.fileOf(name)} >> ${this.fileOf(name)}.log`;
    await syncConfig(this.cluster.at(at), {
      file: this.fileOf(name),
      reload: ["sh", "-c", log],
      verify: ["sh", "-c", `! grep -w ${name} ${this.fileOf(name)}`],
    });
  }

  fileOf(name: string): string {
    return `${this.cluster.folder}/${name}.conf`;
  }

  /** What the program of a member has loaded, in order. */
  loads(name: string): string {
    return Deno.readTextFileSync(`${this.fileOf(name)}.log`);
  }

  async push(text: string, ...flags: string[]) {
    const file = `${this.cluster.folder}/new`;
    await Deno.writeTextFile(file, text);
    const args = ["-settle=0s", ...flags, "app", file];
    return await this.config("push", ...args);
  }

  async config(action: string, ...args: string[]) {
    return await run(this.cluster.at(0), command, [action], ...args);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }
}

Deno.test("a config that a member refuses reaches no other one in waves, and is taken back", async () => {
  await using fleet = await Fleet.start("a", "b", "c");
  // The first version may have a canary, too.
  const first = await fleet.push("not b\n", "-canary=b");
  // There was no file, and the reload command needs one.
  assert.match(
    first.stdout,
    /\nNothing was pushed: all members have the files that they had before\n {2}b: its program failed after the revert: sh: exit status 1: .*b\.conf.*\n$/,
  );
  assert.equal(await hasContent(fleet.fileOf("b"), "not b\n"), false);
  assert.equal((await fleet.push("one\n")).code, 0);
  const refused = await fleet.push("not b\n", "-canary=b");
  assert.equal(refused.code, 1);
  assert.match(
    refused.stdout,
    /^Rollout \w+ of config:app at 3 members\nWave 1: b\n {2}b failed after \S+: sh: exit status 1: not b\nStopped, because the canary failed: .*\nNothing was pushed: all members have the files that they had before\n$/,
  );
  assert.equal(fleet.loads("a"), "one\n");
  assert.match(fleet.loads("b"), /not b\n(one\n)+$/);
  // A later wave, after which the first member has to go back.
  const late = await fleet.push("not b\n", "-batch=1");
  assert.equal(late.code, 1);
  assert.match(
    late.stdout,
    /Nothing was pushed: all members have the files that they had before/,
  );
  await until(
    "the first member to have the old version",
    () => fleet.loads("a") === "one\nnot b\none\n",
  );
  assert.equal(fleet.loads("c"), "one\n");
  // The operator repairs the file, and pushes it.
  const again = await fleet.push("two\n", "-canary=b");
  assert.equal(again.code, 0, again.stdout);
  assert.match(
    again.stdout,
    /Wave 1: b\n {2}b ok after \S+: in use\n.*Wave 2: a, c\n.*Config 'app' pushed\. 2 other members have it already\.\n {2}a {2}in use\n {2}b {2}in use\n {2}c {2}in use\n$/s,
  );
  // Nobody has loaded it a second time when it was pushed to all.
  assert.ok(fleet.loads("b").endsWith("\none\ntwo\n"));
  assert.equal(fleet.loads("c"), "one\ntwo\n");
  // Without waves, the others keep it.
  const toAll = await fleet.push("not b\n");
  const status =
    /\n {2}a {2}in use\n {2}b {2}refused it: sh: exit status 1: not b\n {5}It is tried again only after 'serf reload'.*\n {2}c {2}in use\n$/;
  assert.equal(toAll.code, 1);
  assert.match(
    toAll.stdout.split("Refused by 1 of 3 members that use it\n")[0] ?? "",
    status,
  );
  await hasStatus(fleet.cluster.at(0), 1, status);
  assert.ok(await hasContent(fleet.fileOf("b"), "two\n"));
});

Deno.test({
  name: "a push says at once why a member lacks the file",
  ignore: lacksAbility("the right to mount a disk", SmallDisk.isPossible()),
  async fn() {
    using disk = SmallDisk.make();
    await using fleet = await Fleet.start("a");
    const { cluster } = fleet;
    await cluster.add("b", { bodiesDir: `${disk.path}/bodies` });
    const startMs = performance.now();
    // More than fits.
    const pushed = await fleet.push("x".repeat(100_000), "-timeout=5m");
    assert.equal(pushed.code, 1);
    const why =
      / {2}b {2}has no version, cannot get a newer one: no space left on device\n/;
    assert.match(pushed.stdout, why);
    assert.ok(performance.now() - startMs < 300_000);
    assert.match((await fleet.config("status")).stdout, why);
  },
});

Deno.test("a push waits for all plug-ins, displaces only what it may, and names who has left", async () => {
  await using fleet = await Fleet.start("a", "b");
  const [a, b] = [fleet.cluster.at(0).agent, fleet.cluster.at(1).agent];
  // The second plug-in is slower, and refuses what the first one takes.
  const check = ["sh", "-c", "sleep 0.3; ! grep bad $0", "{file}"];
  await syncConfig(
    fleet.cluster.at(1),
    { name: "fast", file: fleet.fileOf("b") },
    { name: "slow", file: fleet.fileOf("slow"), check },
  );
  assert.equal((await fleet.push("one\n")).code, 0);
  const refused = await fleet.push("bad\n", "-canary=b");
  assert.match(refused.stdout, /Nothing was pushed: all members have the/);
  assert.ok(await hasContent(fleet.fileOf("b"), "one\n"));

  // Only b knows that the table is full, as if a had just joined.
  const [version] = b.exchange?.pushedFiles.versionsOf("app") ?? [];
  assert.ok(version);
  for (let n = 1; n < PUSHED_FILES_MAX; n++) {
    const pushedMs = version.pushedMs + n;
    await b.exchange?.pushedFiles.learn(
      { ...version, name: `c${n}`, pushedMs },
      [],
    );
  }
  const more = ["more", fleet.fileOf("b")];
  const full = await fleet.config("push", ...more);
  assert.equal(full.code, 1);
  assert.match(full.stdout, /no room for 'more': .* add -displace=app\n$/);
  assert.ok(b.exchange?.pushedFiles.digests().has("app"));
  const forced = await fleet.config("push", "-displace=app", ...more);
  assert.equal(forced.code, 0, forced.stdout);
  await until(
    "the plug-ins to miss their config",
    () =>
      b.services.plugins.report().every(({ in_step, error }) =>
        !in_step && error?.text.includes("evicted to make room for 'more'")
      ),
  );
  assert.ok(await hasContent(fleet.fileOf("b"), "one\n"));

  // A restart of the service is a leave.
  await run(fleet.cluster.at(1), leave, []);
  await until(
    "the leave",
    () => a.members().some(({ status }) => status === "left"),
  );
  const away =
    /\n {2}a {2}has it\nTemporarily absent, and will receive it when they return: b\n$/;
  assert.match((await fleet.config("push", ...more)).stdout, away);
  assert.match((await fleet.config("status", "more")).stdout, away);
});

Deno.test("a token that may only push succeeds only with -wait=false", async () => {
  const sha256 = createHash("sha256").update("secret").digest("hex");
  const entry = { name: "ci", sha256, allow: ["event:config:app"] };
  using folder = tempFolder({ tokens: JSON.stringify([entry]) });
  const tokensFile = folder.at("tokens");
  await using cluster = await BodiesCluster.start(
    ["a"],
    () => ({ tokensFile }),
  );
  const args = ["-rpc-auth=secret", "app", tokensFile];
  // It must not make the members forget what it could not replace.
  const other = await run(
    cluster.at(0),
    command,
    ["push", "-displace=db"],
    ...args,
  );
  assert.equal(other.code, 1);
  assert.match(other.stdout, /event:config:db/);
  const blind = await run(cluster.at(0), command, ["push"], ...args);
  assert.equal(blind.code, 1);
  assert.match(
    blind.stdout,
    /pushed\..*\n.* is unknown: .* add -wait=false\n$/,
  );
  assert.deepEqual(
    await run(cluster.at(0), command, ["push", "-wait=false"], ...args),
    {
      code: 0,
      stdout: "Config 'app' pushed. No other member has it yet.\n",
    },
  );
});

Deno.test("an agent that has seeds and has met nobody reports no success for pushes and keys", async () => {
  const [first, second] = [1, 2].map((byte) =>
    new Uint8Array(32).fill(byte).toBase64()
  ) as [string, string];
  await using cluster = await BodiesCluster.start(
    ["a"],
    () => ({ encryptKey: first }),
  );
  const agent = cluster.at(0);
  const file = `${cluster.folder}/new`;
  await Deno.writeTextFile(file, "one\n");
  const options = { intervalMs: 30_000, ignoreOld: true };
  agent.agent.setSeeds([{ address: freeAddress().text }], options);
  const pushed = await run(
    agent,
    command,
    ["push"],
    "-format=json",
    "app",
    file,
  );
  const { error, sent } = JSON.parse(pushed.stdout);
  assert.deepEqual([pushed.code, sent], [1, false]);
  assert.match(error, /has not met another member yet. Nothing was pushed$/);
  for (const flag of ["-rotate", "-encrypt", `-install=${second}`]) {
    const { code, stdout } = await run(agent, keys, [], flag);
    assert.equal(code, 1, flag);
    assert.match(stdout, /has not met another member/);
  }
  // It has the installed key, which it may need to join.
  const { stdout } = await run(agent, keys, [], "-list", "-format=json");
  assert.deepEqual(JSON.parse(stdout).keys, { [first]: 1, [second]: 1 });
  assert.match(
    (await run(agent, keys, [], "-rotate", "-new=")).stdout,
    /-new has no value/,
  );
});
