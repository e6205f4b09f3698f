/** The agent as a real process: its output, its scripts, its name, and early signals. */

import assert from "node:assert/strict";
import { isAlive, PidFile } from "../agent/processes.ts";
import { lacks } from "../tools/programs.ts";
import { tempFolder } from "../tools/folder.ts";
import { connectTo, SerfProcess } from "../tools/process.ts";
import { run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";
import { freeAddress } from "../tools/e2e/ports.ts";

const ARGS = [
  ...["agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"],
];
const isLinux = Deno.build.os === "linux";
const isWindows = Deno.build.os === "windows";

Deno.test("a command says in a line that the disk is full", {
  ignore: !isLinux,
}, async () => {
  const tell = async (redirection: string, ...args: readonly string[]) => {
    const shell = ["/bin/sh", "-c", `exec "$@" ${redirection}`, "sh"];
    const { code, stderr } = await run([...shell, ...SERF, ...args]);
    return [code, stderr];
  };
  const reason = "No space left on device (os error 28)";
  assert.deepEqual(await tell(">/dev/full", "version"), [
    1,
    `Error executing CLI: Cannot write to standard output: ${reason}\n`,
  ]);
  assert.deepEqual(await tell("2>/dev/full", "bogus"), [127, ""]);
});

Deno.test("agent continues if its output cannot be written", {
  ignore: !isLinux,
}, async () => {
  using folder = tempFolder();
  const address = `unix://${folder.at("rpc")}`;
  await using agent = new SerfProcess([...ARGS, `-rpc-addr=${address}`], {
    // Every write to this device says that the disk is full.
    program: ["/bin/sh", "-c", 'exec "$@" >/dev/full 2>&1', "sh", ...SERF],
  });
  using client = await connectTo(address);
  agent.signal("SIGUSR2");
  agent.signal("SIGHUP");
  // Each is logged before it is carried out.
  await client.forceLeave("nobody");
  await client.forceLeave("nobody");
  assert.deepEqual((await client.members()).map(({ name }) => name), ["n1"]);
  await client.leave();
  assert.equal((await agent.ended()).code, 0);
});

Deno.test("agent ends while a script is running, and the script continues", {
  ignore: isWindows,
}, async () => {
  await using file = new PidFile();
  const handler = `member-join=echo $$ >>${file.path}; exec sleep 1000`;
  await using agent = new SerfProcess([
    ...[...ARGS, "-profile=local", `-event-handler=${handler}`],
  ]);
  const [pid] = await file.has(1);
  agent.signal("SIGINT");
  assert.equal((await agent.ended()).code, 0);
  assert.ok(await isAlive(pid as number));
});

Deno.test("programs that look for the process find the agent", {
  // From source, the process is Deno.
  ignore: SERF.length > 1 || lacks("pgrep", "start-stop-daemon"),
}, async () => {
  await using agent = new SerfProcess(ARGS);
  await agent.says("EventMemberJoin: n1 127.0.0.1\n");
  const pid = `${agent.pid}`;
  using folder = tempFolder({ pid });
  const known = await run([
    ...["start-stop-daemon", "--status", "--name", "serf"],
    `--pidfile=${folder.at("pid")}`,
  ]);
  assert.equal(known.code, 0);
  for (const words of [["-f", "serf agent -node=n1"], ["-x", "serf"]]) {
    const { stdout } = await run(["pgrep", ...words]);
    assert.ok(stdout.split("\n").includes(pid), words.join(" "));
  }
  const { stdout } = await run(["ps", "-o", "args=", "-p", pid]);
  assert.equal(stdout.trimEnd(), [...SERF, ...ARGS].join(" "));
});

Deno.test("an agent that is still joining notes a SIGHUP", {
  ignore: isWindows,
}, async () => {
  const [seedAt, rpc] = [freeAddress().text, freeAddress().text];
  await using seed = new SerfProcess([...ARGS, `-bind=${seedAt}`]);
  await seed.says("EventMemberJoin: n1");
  seed.signal("SIGSTOP");
  await using agent = new SerfProcess([
    ...[...ARGS, "-node=n2", `-rpc-addr=${rpc}`, `-join=${seedAt}`],
  ]);
  using _client = await connectTo(rpc);
  agent.signal("SIGHUP");
  seed.signal("SIGCONT");
  await agent.says("==> Caught signal: hangup\n");
  assert.ok(
    agent.stdout.includes("Join completed. Synced with 1 initial agents"),
  );
});
