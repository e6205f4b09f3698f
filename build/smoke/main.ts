/**
 * Smoke test that checks that an executable works on this machine: `deno task smoke PROGRAM`.
 *
 * Two agents exercise the platform-dependent features: files, locks, scripts, sockets and
 * processes. The steps are the same on Linux, macOS and Windows, and need only 127.0.0.1. PROGRAM
 * may include arguments, which precede those of serf.
 *
 * It prints each step. At the first that fails, it prints the reason and the logs of the agents,
 * and exits with 1.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { VERSION } from "../../lib/kit/version.ts";
import { Agent, freeAddress } from "./agent.ts";
import { Process } from "./program.ts";

/** More than the 256 open files that a process starts with on macOS. */
const IDLE_CONNECTIONS = 300;
const ALARMING = /\[(WARN|ERR)\]|^==> (WARNING|Error)/i;
const EXPECTED: readonly RegExp[] = [
  // A restarted agent refutes the reports of its crash.
  /Refuting an? (dead|suspect|alive) message/,
  // The kill breaks the connections that are open at that moment.
  /Push\/Pull with two failed|(EOF|truncated) from=/,
  // The idle connections are closed.
  /failed to receive: i\/o timeout|more messages were refused|Too many streams at once/,
  // The machine is busy.
  /slow, execution exceeding|Failed fallback TCP ping|Was able to connect to/,
];

interface Cluster {
  readonly one: Agent;
  readonly two: Agent;
}

type Step = readonly [title: string, take: (cluster: Cluster) => unknown];

const STEPS: readonly Step[] = [
  ["it has this version", async () => {
    const text = await succeed([...Deno.args, "version"]);
    assert.ok(text.startsWith(VERSION), `It is not ${VERSION}:\n${text}`);
  }],
  ["it accepts a configuration directory", async ({ one, two }) => {
    const key = await newKey();
    one.install(key);
    two.install(key);
    await succeed([...one.command, "-check"]);
  }],
  ["a command says that no agent runs", async ({ one }) => {
    await assert.rejects(one.ask("members"), /: connection refused$/m);
  }],
  ["an agent starts, and its plug-in writes a file", async ({ one }) => {
    await one.start();
    await hostsAre(one, [one]);
  }],
  ["a second one joins, and the plug-in writes again", async ({ one, two }) => {
    await two.start(`-join=${one.address}`);
    await one.sees(two, "alive");
    await hostsAre(one, [one, two]);
  }],
  ["its port and its files are refused to others", refuseOthers],
  ["handlers answer a query", async ({ one }) => {
    const text = await one.ask("query", "-results", "greet");
    assert.match(text, /^one +ok .* good day from one\s*$/m);
    assert.match(text, /^two +ok .* good day from two\s*$/m);
  }],
  ["events are handled despite idle connections", handleDespiteIdle],
  ["the key and a tag change", async ({ one, two }) => {
    const [oldKey] = JSON.parse(one.read("keyring"));
    const key = await newKey();
    await one.ask("keys", `-install=${key}`);
    await one.ask("keys", `-use=${key}`);
    await one.ask("keys", `-remove=${oldKey}`);
    assert.deepEqual(JSON.parse(two.read("keyring")), [key]);
    await two.ask("tags", "-set=colour=green");
  }],
  ["a killed agent fails", async ({ one, two }) => {
    await two.until(() => assert.match(two.read("snapshot"), /^alive: one /m));
    await two.kill();
    await one.sees(two, "failed");
    await hostsAre(one, [one]);
  }],
  ["it comes back with its snapshot, key and tag", async ({ one, two }) => {
    await two.start();
    await one.sees(two, "alive +colour=green");
    await two.until(() => assert.match(two.log, /Re-joined to previously/));
    await hostsAre(one, [one, two]);
  }],
  ["both leave", async ({ one, two }) => {
    await two.leave();
    await one.sees(two, "left");
    await one.leave();
  }],
  ["the logs have no unexpected warning", async ({ one, two }) => {
    const expected = [...EXPECTED, ...await warningsOfHardLimit()];
    const lines = `${one.log}${two.log}`.split(/\r?\n/).filter((line) =>
      ALARMING.test(line) && !expected.some((each) => each.test(line))
    );
    assert.ok(lines.length === 0, lines.join("\n"));
  }],
];

/**
 * Runs a command that needs no agent, checks that it succeeds, and returns its
 * output.
 */
async function succeed(command: readonly string[]): Promise<string> {
  const { code, text } = await new Process(command).outcome();
  assert.ok(code === 0, `It exits with ${code}:\n${text}`);
  assert.doesNotMatch(text, /warning/i);
  return text;
}

/** An agent must raise its limit of open files to the hard limit, but cannot go beyond it. */
async function warningsOfHardLimit(): Promise<RegExp[]> {
  if (Deno.build.os === "windows") return [];
  const { text } = await new Process(["/bin/sh", "-c", "ulimit -Hn"]).outcome();
  return [new RegExp(`The limit of open files is ${parseInt(text)},`)];
}

async function newKey(): Promise<string> {
  return (await succeed([...Deno.args, "keygen"])).trim();
}

/** Waits until the plug-in of an agent lists these members. */
function hostsAre(agent: Agent, members: readonly Agent[]): Promise<void> {
  return agent.until(() => {
    const text = agent.read("new folder", "hosts");
    const names = [...text.matchAll(/^127\.0\.0\.1 (\w+)/gm)];
    assert.deepEqual(
      names.map(([, name]) => name),
      members.map(({ name }) => name),
    );
  });
}

async function refuseOthers({ one }: Cluster): Promise<void> {
  const rpc = `-rpc-addr=${freeAddress()}`;
  const [samePort, sameFiles] = await Promise.all([
    [...Deno.args, "agent", `-bind=${one.address}`, rpc],
    [...one.command, `-bind=${freeAddress()}`, rpc],
  ].map((command) => new Process(command).outcome()));
  assert.match(
    samePort?.text ?? "",
    /already in use\s+-bind must name another/,
  );
  assert.match(sameFiles?.text ?? "", /the agent "one" \(process \d+\)/);
  // A restart with a new configuration begins with this check.
  await succeed([...one.command, "-check"]);
}

async function handleDespiteIdle({ one, two }: Cluster): Promise<void> {
  using idle = new DisposableStack();
  for (let i = 0; i < IDLE_CONNECTIONS; i++) {
    const conn = await Deno.connect({ hostname: "127.0.0.1", port: one.port });
    idle.use(conn);
    // This closes it when the agent does. Wine becomes very slow with half-closed sockets.
    conn.readable.pipeTo(new WritableStream()).catch(() => {});
  }
  // All at once, since the agent closes the connections after a few seconds.
  const names = ["a", "b", "c", "d", "e"];
  await Promise.all(
    names.map((name) => two.ask("event", "-coalesce=false", name)),
  );
  await one.until(() =>
    assert.deepEqual(one.read("handled").trim().split(/\s+/).sort(), names)
  );
}

/** Runs all steps, and returns whether they passed. */
async function runSteps(folder: string): Promise<boolean> {
  await using one = new Agent(Deno.args, folder, "one");
  await using two = new Agent(Deno.args, folder, "two");
  for (const [title, take] of STEPS) {
    try {
      await take({ one, two });
      console.info(`ok      ${title}`);
    } catch (error) {
      console.error(`FAILED  ${title}\n${(error as Error).message}`);
      for (const { name, log } of [one, two]) {
        if (log !== "") console.error(`\nLog of ${name}:\n${log}`);
      }
      return false;
    }
  }
  return true;
}

if (Deno.args.length === 0) {
  console.error("Usage: deno task smoke PROGRAM [ARGUMENT ...]");
  Deno.exit(2);
}
// The space in the name tests paths with spaces everywhere.
const folder = await Deno.makeTempDir({ prefix: "serf smoke " });
// Use a fresh cache. Otherwise a damaged self-extracting file would run what an
// intact one has unpacked.
Deno.env.set("SERF_CACHE_DIR", join(folder, "cache"));
try {
  if (await runSteps(folder)) console.info("It works");
  else Deno.exitCode = 1;
} finally {
  await Deno.remove(folder, { recursive: true });
}
