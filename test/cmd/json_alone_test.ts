/** Wrappers read both outputs of a command as one, and parse them if the exit code is 0. */

import assert from "node:assert/strict";
import { FakeRpcPort, NOBODY, serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";

/** Command lines that succeed with a note. */
const WITH_NOTES = [
  ["members", "-status=dead"],
  ["members", "web1"],
  ["force-leave", "nosuch"],
  ["join", "10.0.0.1", "-replay"],
  ["tags", "-set", "a=1,b=2"],
  ["event", "deploy", "-coalesc=0"],
  ["query", "-timeout=1ms", "-node=a,b", "load"],
  ["keygen", "now"],
  ["version", "-v"],
  ["agent", "-check", "-bind=127.0.0.1", "-role=web"],
] as const;

function withOneOutput(): FakeTerminal {
  return Object.assign(new FakeTerminal(), { isMerged: true });
}

Deno.test("JSON is alone if both outputs are one, and has its notes if they are two", async () => {
  for (const [command, ...rest] of WITH_NOTES) {
    const args = [command, "-format=json", ...rest];
    const apart = await serf(args);
    assert.notEqual(apart.stderr, "", command);
    const { code, stdout, stderr } = await serf(args, {
      terminal: withOneOutput(),
    });
    assert.deepEqual([code, stderr], [0, ""], command);
    assert.equal(typeof JSON.parse(stdout), "object");
  }
});

Deno.test("text, and a command that fails, keep their notes in one output", async () => {
  const args = ["members", "-status=dead"];
  const text = await serf(args, { terminal: withOneOutput() });
  assert.match(text.stderr, /There is no status 'dead'/);
  const failed = await serf([...args, "-format=json"], {
    agent: NOBODY,
    terminal: withOneOutput(),
  });
  assert.equal(failed.code, 1);
  assert.match(failed.stderr, /There is no status 'dead'.*\nError connecting/);
});

Deno.test({
  name: "the program tells one pipe from two",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using port = new FakeRpcPort(new FakeTarget());
    const env = { SERF_RPC_ADDR: port.rpcAddress };
    // The note of this command comes after it has given up its permissions.
    const command = [...SERF, "force-leave", "-format=json", "nosuch"] as const;
    const [one, two] = await Promise.all([
      run(["sh", "-c", '"$@" 2>&1', "sh", ...command], { env }),
      run(command, { env }),
    ]);
    assert.equal(JSON.parse(one.stdout).node, "nosuch");
    assert.match(two.stderr, /knows no member 'nosuch'/);
  },
});
