/** `serf config push` as operators use it: with a canary, in waves, and back again. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { command } from "../../../cmd/config.ts";
import { command as drain } from "../../../cmd/drain.ts";
import { command as keys } from "../../../cmd/keys.ts";
import { command as leave } from "../../../cmd/leave.ts";
import { command as rollout } from "../../../cmd/rollout.ts";
import { PUSHED_FILES_MAX } from "../../../lib/parts/pushed_files/limits.ts";
import { SmallDisk } from "../../tools/faults/small_disk.ts";
import { tempFolder } from "../../tools/folder.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { SerfProcess } from "../../tools/process.ts";
import { until } from "../../tools/until.ts";
import { lacksAbility } from "../../tools/programs.ts";
import {
  Cluster,
  hasContent,
  hasStatus,
  run,
  syncConfig,
} from "./bodies_cluster.ts";
import type { TestAgent } from "../../agent/test_agent.ts";

/**
 * Three members whose programs log each reload. They refuse what has their own name in it.
 */
class Fleet implements AsyncDisposable {
  private constructor(readonly cluster: Cluster) {}

  static async start(...names: string[]): Promise<Fleet> {
    const fleet = new Fleet(await Cluster.start(names));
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
    /^Rollout \w+ of config:app at 3 members\nWave 1: b\n {2}b failed after \S+: sh: exit status 1: not b\nStopped, because the canary failed: .*\nNothing was pushed: all members have the previous version\n$/,
  );
  assert.equal(fleet.loads("a"), "one\n");
  assert.match(fleet.loads("b"), /not b\n(one\n)+$/);
  // A later wave, after which the first member has to go back.
  const late = await fleet.push("not b\n", "-batch=1");
  assert.equal(late.code, 1);
  assert.match(
    late.stdout,
    /Nothing was pushed: all members have the previous version/,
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
    /\n {2}a {2}in use\n {2}b {2}refused it: sh: exit status 1: not b\n {2}c {2}in use\n$/;
  assert.equal(toAll.code, 1);
  assert.match(toAll.stdout, status);
  await hasStatus(fleet.cluster.at(0), 1, status);
  assert.ok(await hasContent(fleet.fileOf("b"), "two\n"));
});

Deno.test("a first push that is rejected restores the files that were there", async () => {
  await using fleet = await Fleet.start("a", "b", "c");
  Deno.writeTextFileSync(fleet.fileOf("a"), "installed\n");
  const { code, stdout } = await fleet.push("not c\n", "-batch=1");
  assert.equal(code, 1);
  assert.match(
    stdout,
    /\nReverting: c\nReverting: a\nReverting: b\n.*\nNothing was pushed: all members have the files that they had before\n {2}b: its program failed .*\n {2}c: its program failed .*\n$/,
  );
  assert.equal(fleet.loads("a"), "not c\ninstalled\n");
  assert.ok(await hasContent(fleet.fileOf("a"), "installed\n"));
  assert.throws(() => Deno.statSync(fleet.fileOf("b")), Deno.errors.NotFound);

  // Once a version is pushed, nothing brings the old file back.
  assert.equal((await fleet.push("one\n", "-batch=1")).code, 0);
  assert.equal(fleet.loads("a"), "not c\ninstalled\none\n");
  const backups = [...Deno.readDirSync(fleet.cluster.folder)]
    .filter(({ name }) => /\.(backup|absent)$/.test(name));
  assert.deepEqual(backups, []);
});

Deno.test("a rejected push goes back to the last good file, and names a member that refuses the previous version", async () => {
  await using fleet = await Fleet.start("a", "b");
  const stop = `${fleet.cluster.folder}/stop`;
  await syncConfig(fleet.cluster.at(0), {
    file: fleet.fileOf("a"),
    check: ["sh", "-c", `! grep -x one $0 || test ! -e ${stop}`, "{file}"],
  });
  assert.equal((await fleet.push("one\n")).code, 0);
  Deno.writeTextFileSync(stop, "");
  assert.match(
    (await fleet.push("not b\n", "-batch=1")).stdout,
    /\nNothing was pushed: all members have the files that they had before\n {2}a: it does not use the last pushed version: sh: exit status 1: one\n$/,
  );
  assert.ok(await hasContent(fleet.fileOf("a"), "one\n"));
  // A resume says the same, whether or not it has tried the file again.
  for (const flags of [["-resume"], ["-resume", "-retry"]]) {
    assert.match(
      (await run(fleet.cluster.at(0), rollout, flags, "config:app")).stdout,
      /\nStopped, .*\nNothing was pushed: all members have the files .*\n {2}a: it does not use/,
    );
  }
  assert.ok(await hasContent(fleet.fileOf("a"), "one\n"));
});

Deno.test("a resume that fails after the push does not deny the push", async () => {
  await using fleet = await Fleet.start("a");
  assert.equal((await fleet.push("not b\n", "-batch=1")).code, 0);
  await fleet.cluster.add("b");
  await fleet.sync(1, "b");
  const { code, stdout } = await run(
    fleet.cluster.at(0),
    rollout,
    ["-resume", "-retry"],
    "config:app",
  );
  assert.equal(code, 1);
  assert.match(stdout, /b failed after/);
  assert.match(
    stdout,
    /\nThe file stays, because another command has pushed it\n/,
  );
  assert.doesNotMatch(stdout, /Nothing was pushed/);
});

Deno.test("a resume does not bring back a file that a later push has replaced", async () => {
  await using fleet = await Fleet.start("a");
  assert.equal((await fleet.push("one\n", "-batch=1")).code, 0);
  assert.equal((await fleet.push("two\n")).code, 0);
  const agent = fleet.cluster.at(0);
  const { code, stdout } = await run(agent, rollout, ["-resume"], "config:app");
  assert.equal(fleet.loads("a"), "one\ntwo\n");
  assert.equal(code, 1);
  assert.match(stdout, /Nothing was pushed, because \w{12} was pushed later/);
});

Deno.test("a rejected push names a member that cannot restore its file", async () => {
  await using fleet = await Fleet.start("a");
  const file = fleet.fileOf("a");
  Deno.writeTextFileSync(file, "installed\n");
  // No file can be renamed over a directory.
  await syncConfig(fleet.cluster.at(0), {
    file,
    verify: ["sh", "-c", `rm ${file} && mkdir -p ${file}/full; exit 1`],
  });
  assert.match(
    (await fleet.push("one\n", "-batch=1")).stdout,
    /\nNothing was pushed, but the file may still be on a\n {2}a: .+\n$/,
  );
});

Deno.test("the waves of a push consist of the members that use the file", async () => {
  await using fleet = await Fleet.start("w1", "w2");
  for (const name of ["db1", "db2"]) await fleet.cluster.add(name);
  const first = await fleet.push("one\n", "-batch=1/2");
  assert.equal(first.code, 0, first.stdout);
  assert.deepEqual(first.stdout.match(/^Wave.*/gm), [
    "Wave 1: w1",
    "Wave 2: w2",
  ]);
  const idle = await fleet.push("two\n", "-canary=db2");
  assert.deepEqual(idle.stdout.match(/^Wave.*/gm), [
    "Wave 1: db2",
    "Wave 2: w1, w2",
  ]);
  // Without any user, there are no waves.
  const plain = await fleet.config(
    "push",
    "-batch=1",
    "other",
    fleet.fileOf("w1"),
  );
  assert.equal(plain.code, 0);
  assert.match(plain.stdout, /^Config 'other' pushed/);

  const read = async (...flags: string[]) => {
    const { code, stdout } = await fleet.push(
      "not w1\n",
      "-format=json",
      ...flags,
    );
    const { sent, results = [] } = JSON.parse(stdout);
    const states = results.map(({ node, state }: Record<string, string>) =>
      `${node} ${state}`
    );
    return [code, sent, states.join(", ")];
  };
  assert.deepEqual(await read("-canary="), [1, false, ""]);
  assert.deepEqual(await read("-batch="), [1, false, ""]);
  assert.deepEqual(await read("-batch=1"), [
    1,
    true,
    "w1 failed, w2 not-started",
  ]);
  assert.deepEqual(await read(), [1, true, "db1 ok, db2 ok, w1 failed, w2 ok"]);
});

Deno.test("a config that breaks a health check stops at the canary, which goes back", async () => {
  await using fleet = await Fleet.start("a", "b");
  const check = (name: string, exec: string) =>
    new Map([["name", name], ["exec", exec]]);
  const { agent } = fleet.cluster.at(1);
  await fleet.cluster.at(1).reload({
    checks: [check("web", `! grep -s fatal ${fleet.fileOf("b")} || exit 2`)],
  });
  // The reload has removed its plug-in.
  await fleet.sync(1, "b");
  assert.equal((await fleet.push("one\n")).code, 0);
  assert.equal((await fleet.push("two\n", "-canary=b")).code, 0);
  const { code, stdout } = await fleet.push("fatal\n", "-canary=b");
  assert.equal(code, 1, stdout);
  assert.match(
    stdout,
    /b failed after \S+: .*check web.*\n[^]*Nothing was pushed/,
  );
  await until("b is back", () => fleet.loads("b").endsWith("fatal\ntwo\n"));
  assert.equal(fleet.loads("a"), "one\ntwo\n");
  // A drained member goes first, and the file must not get past it either.
  await until(
    "web passes",
    () => agent.services.checks?.failing().length === 0,
  );
  assert.equal((await run(fleet.cluster.at(1), drain, [])).code, 0);
  const drained = await fleet.push("fatal\n", "-batch=1");
  assert.match(drained.stdout, /b failed after \S+: .*check web/);
  assert.equal(fleet.loads("a"), "one\ntwo\n");
  assert.equal((await fleet.push("three\n", "-batch=1")).code, 0);
});

Deno.test("of two pushes in waves, the second is refused; a push to all ends the first", async () => {
  await using fleet = await Fleet.start("a", "b");
  await fleet.push("one\n");
  const slow = fleet.push("two\n", "-canary=a", "-settle=3s");
  await until(
    "the canary to have it",
    () => fleet.loads("a").endsWith("two\n"),
  );
  const status = await fleet.config("status");
  assert.match(status.stdout, /\n {2}a {2}tries \w{12}\n {2}b {2}in use\n$/);
  const refused = await fleet.push("three\n", "-canary=b");
  assert.equal(refused.code, 1);
  assert.match(refused.stdout, /is busy with rollout \w+ of config:app/);
  assert.match(refused.stdout, /\nNothing was pushed\n$/);
  const urgent = await fleet.push("four\n");
  assert.equal(urgent.code, 0, urgent.stdout);
  const stopped = await slow;
  assert.equal(stopped.code, 1);
  // The canary looks every 100 ms whether its plug-in is done, and the end may come before.
  assert.match(
    stopped.stdout,
    /failed after \S+: (\w{12} was pushed later|another push ended it)/,
  );
  assert.equal(fleet.loads("a"), "one\ntwo\nfour\n");
  assert.equal(fleet.loads("b"), "one\nfour\n");
});

Deno.test("a push to all that repairs the last wave is not overwritten by the staged file", async () => {
  await using fleet = await Fleet.start("a");
  const exec = `! grep -s fatal ${fleet.fileOf("a")} || exit 2`;
  await fleet.cluster.at(0).reload({
    checks: [new Map([["name", "web"], ["exec", exec]])],
  });
  await fleet.sync(0, "a");
  await fleet.push("one\n");
  const staged = fleet.push("fatal\n", "-canary=a");
  const { checks } = fleet.cluster.at(0).agent.services;
  await until("the check to fail", () => checks?.failing().length === 1);
  await fleet.push("two\n");
  const { code, stdout } = await staged;
  assert.equal(fleet.loads("a"), "one\nfatal\ntwo\n");
  assert.equal(code, 1);
  assert.match(
    stdout,
    /\nNothing was pushed, because \w{12} was pushed later\n$/,
  );
});

/** Runs the push of a command that is killed when the canary has the file. */
async function killedPush(fleet: Fleet, text: string): Promise<void> {
  const { cluster } = fleet;
  await Deno.writeTextFile(`${cluster.folder}/killed`, text);
  await using _command = new SerfProcess([
    ...["config", "push", `-rpc-addr=${cluster.at(0).rpcAddress}`],
    ...["-canary=b", "-settle=5s", "app", `${cluster.folder}/killed`],
  ]);
  await until("the canary to have it", () => fleet.loads("b").endsWith(text));
}

Deno.test("a push whose command was killed is finished by another one", async () => {
  await using fleet = await Fleet.start("a", "b", "c");
  // This member has no plug-in, so no wave brings it the file.
  await fleet.cluster.add("c2");
  await fleet.push("one\n");
  await killedPush(fleet, "two\n");
  // Its lease runs out first, so the canary goes back.
  await until(
    "the canary to go back",
    () => fleet.loads("b").endsWith("one\n"),
  );
  const last = fleet.cluster.at(3);
  const status = await run(last, rollout, ["-status"], "config:app");
  assert.match(status.stdout, /^b +ok +went back, because it was not pushed$/m);
  assert.doesNotMatch(status.stdout, /c2/);
  // An agent that takes no configs cannot read it.
  const other = await fleet.cluster.add("d", { bodiesDir: "" });
  const refused = await run(other, rollout, ["-resume"], "config:app");
  assert.equal(refused.code, 1);
  assert.match(refused.stdout, /^Wave 1: b$/m, "the canary tries it again");
  assert.match(
    refused.stdout,
    /Nothing was pushed, and the members roll back: .*\nRun 'serf config push' again, with the file: 3 ok\n$/,
  );
  const { code, stdout } = await run(last, rollout, ["-resume"], "config:app");
  assert.equal(code, 0, stdout);
  assert.match(
    stdout,
    /Config 'app' pushed\..*\n +a +in use\n +b +in use\n +c +in use\n +c2 +has it\n +d +takes no configs\nDone: 3 ok\n$/,
  );
  for (const name of ["a", "b", "c"]) {
    assert.ok(await hasContent(fleet.fileOf(name), "two\n"), name);
  }
  assert.equal((await fleet.config("status")).code, 0);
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

Deno.test("a push does not claim what is not so any more", async () => {
  await using fleet = await Fleet.start("a", "b");
  await fleet.push("one\n");
  const folder = `${fleet.cluster.folder}/b`;
  for (const { name } of Deno.readDirSync(folder)) {
    Deno.removeSync(`${folder}/${name}`);
  }
  const { code, stdout } = await fleet.config("status");
  assert.equal(code, 1, stdout);
  assert.match(stdout, /\n {2}b {2}has no version, fetches a newer one\n$/);
  await hasStatus(fleet.cluster.at(0), 0, /^app/);
  // A script may push an empty file.
  assert.equal((await fleet.push("")).code, 0);
  assert.ok(await hasContent(fleet.fileOf("a"), ""));
  await fleet.push("one\n");
  // Of two pushes to all, the earlier one says that there is a later one. The program of b
  // takes a while.
  await syncConfig(fleet.cluster.at(1), {
    file: fleet.fileOf("b"),
    check: ["sleep", "2"],
  });
  const first = fleet.push("two\n");
  await until("the first push", () => fleet.loads("a").endsWith("two\n"));
  const [a, b] = await Promise.all([first, fleet.push("three\n")]);
  assert.equal(b.code, 0, b.stdout);
  assert.equal(a.code, 1, a.stdout);
  assert.match(a.stdout, /Somebody else has pushed \w{12} since\n$/);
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

Deno.test("serf config rollback returns to the version before, also after a restart", async () => {
  await using fleet = await Fleet.start("a", "b");
  for (const text of ["one\n", "two\n", "three\n"]) await fleet.push(text);
  const { cluster } = fleet;
  const [a, b] = cluster.agents.splice(0, 2) as [TestAgent, TestAgent];
  await a[Symbol.asyncDispose]();
  await b[Symbol.asyncDispose]();
  for (const [at, name] of ["a", "b", "late"].entries()) {
    await cluster.add(name);
    await fleet.sync(at, name);
    // The first one has it from its own disk.
    const file = fleet.fileOf(name);
    await until("the file", () => hasContent(file, "three\n"));
  }
  const versions = await fleet.config("versions", "app");
  assert.deepEqual(
    versions.stdout.match(/^\d {2}\w{12} {2}pushed \S+Z {2}\d bytes$/gm)
      ?.length,
    3,
    versions.stdout,
  );
  const shown = await fleet.config("show", "-version=3", "app");
  assert.deepEqual(shown, { code: 0, stdout: "one\n" });
  const back = await fleet.config("rollback", "app");
  assert.equal(back.code, 0, back.stdout);
  assert.match(
    back.stdout,
    /^Rolling back to \w{12}, pushed \S+Z\nConfig 'app'/,
  );
  for (const name of ["a", "b", "late"]) {
    assert.ok(await hasContent(fleet.fileOf(name), "two\n"));
  }
  // It was there in between, and is the one before now.
  await fleet.config("rollback", "app");
  assert.ok(await hasContent(fleet.fileOf("b"), "three\n"));
  // A member that has never had a version gets it from another one.
  await until("the first version at a late member", async () => {
    const args = ["-version=3", "app"];
    const late = await run(cluster.at(2), command, ["show"], ...args);
    return late.stdout === "one\n";
  });
  const none = await fleet.config("rollback", "-version=9", "app");
  assert.equal(none.code, 1);
  assert.match(none.stdout, /there is no version 9 of 'app'; 'serf config ver/);
});

Deno.test("a token that may only push succeeds only with -wait=false", async () => {
  const sha256 = createHash("sha256").update("secret").digest("hex");
  const entry = { name: "ci", sha256, allow: ["event:config:app"] };
  using folder = tempFolder({ tokens: JSON.stringify([entry]) });
  const tokensFile = folder.at("tokens");
  await using cluster = await Cluster.start(["a"], () => ({ tokensFile }));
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
  await using cluster = await Cluster.start(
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
