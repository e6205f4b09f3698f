/** Cron discards standard output and mails standard error, so only failures and warnings belong there. */

import assert from "node:assert/strict";
import { COMMANDS } from "../../cmd/mod.ts";
import { Journal } from "../../lib/parts/journal/journal.ts";
import { NOBODY, serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

/** Our own commands, which fail because no agent runs, or because of their arguments. */
const OWN = [
  ["agent", "-check", "-bind=127.0.0.1", "-profile=fast"],
  ["check", "list"],
  ["config", "status"],
  ["doctor"],
  ["drain"],
  ["drain", "a", "b"],
  ["events"],
  ["force-leave", "-match=a.*"],
  ["keys", "-status"],
  ["members", "-watch"],
  ["metrics"],
  ["plugin", "status"],
  ["query", "-results", "load"],
  ["reload"],
  ["rollout", "deploy"],
  ["rollout"],
  ["seeds"],
  ["timeline"],
  ["top"],
  ["why", "web1"],
] as const;

/** HashiCorp's commands, which print the same errors only on standard output. */
const SHARED = [
  ["info"],
  ["keys", "-list"],
  ["leave"],
  ["members"],
  ["query", "load", "--", "-results"],
  ["rtt", "web1"],
] as const;

/** Drops the hint that follows a failed connection, because these tests name the agent in a variable. */
function withoutHint(stderr: string): string {
  return stderr.replace(/^This address comes from .*\n/m, "");
}

function terminalWith(fields: Partial<FakeTerminal>): FakeTerminal {
  return Object.assign(new FakeTerminal(), fields);
}

Deno.test("a failure of our own commands reaches standard error in one line", async () => {
  for (const args of OWN) {
    const { code, stdout, stderr } = await serf(args, { agent: NOBODY });
    assert.notEqual(code, 0, args.join(" "));
    assert.match(withoutHint(stderr), /^.+\n$/, args.join(" "));
    const isData = args[0] === "events" || args[0] === "metrics";
    assert.equal(
      stdout.includes(withoutHint(stderr).trim()),
      !isData,
      stdout + stderr,
    );
  }
});

Deno.test("a failure appears once at a terminal, and if both outputs are one", async () => {
  for (const args of OWN) {
    const { stderr: line } = await serf(args, { agent: NOBODY });
    for (const fields of [{ isMerged: true }, { isTerminal: true }]) {
      const terminal = terminalWith(fields);
      const { stdout, stderr } = await serf(args, { agent: NOBODY, terminal });
      const start = line.slice(0, 25).trim();
      assert.equal((stdout + stderr).split(start).length, 2, stdout + stderr);
    }
  }
});

Deno.test("HashiCorp's commands add nothing to standard error", async () => {
  for (const args of SHARED) {
    const { code, stderr } = await serf(args, { agent: NOBODY });
    assert.deepEqual([code, withoutHint(stderr)], [1, ""], args.join(" "));
  }
});

Deno.test("an error in the flags is not repeated, and JSON keeps its one line", async () => {
  for (const name of COMMANDS.keys()) {
    const { stderr } = await serf([name, "-nosuch"], { agent: NOBODY });
    assert.doesNotMatch(stderr, /see standard output/, name);
  }
  const json = await serf(["drain", "-format=json"], { agent: NOBODY });
  assert.equal(withoutHint(json.stderr), `${JSON.parse(json.stdout).error}\n`);
});

Deno.test("a failure without a message of its own still leaves a line", () => {
  const terminal = new FakeTerminal();
  terminal.expectOwnCommand();
  terminal.endWithFailure(2);
  assert.equal(
    terminal.stderr,
    "Failed with exit code 2; see standard output\n",
  );
});

Deno.test("excluding drained or critical members is quiet while there are none", async () => {
  const stderrOf = async (condition: string): Promise<string> => {
    const agent = new FakeTarget({ members: () => [member("web1")] });
    return (await serf(["members", "-where", condition], { agent })).stderr;
  };
  assert.equal(await stderrOf("drain!=yes"), "");
  assert.equal(await stderrOf("check!=critical.*"), "");
  assert.match(await stderrOf("drain=yes"), /'drain' is not set on any member/);
  assert.match(await stderrOf("drian!=yes"), /excludes no member/);
});

Deno.test("the note about records in memory is a warning only if -since asks for older ones", async () => {
  for (const command of ["events", "timeline"]) {
    let nowMs = 0;
    const agent = new FakeTarget({
      journal: new Journal({ now: () => nowMs }),
    });
    agent.journal.addNote({ type: "start" });
    nowMs = 7_200_000;
    agent.journal.addEvent({ type: "member-join", members: [member("web1")] });
    assert.equal((await serf([command], { agent })).stderr, "");
    assert.equal((await serf([command, "-since=1h"], { agent })).stderr, "");
    const longer = await serf([command, "-since=3h"], { agent });
    assert.match(longer.stderr, /in memory/);
    const terminal = terminalWith({ isTerminal: true });
    assert.match(
      (await serf([command], { agent, terminal })).stderr,
      /in memory/,
    );
  }
});

Deno.test("the lines of a failure are joined", () => {
  const terminal = new FakeTerminal();
  terminal.expectOwnCommand();
  terminal.repeatFailure("Not all can take part:\n  a: busy\n\n  b: busy\n");
  assert.equal(terminal.stderr, "Not all can take part: a: busy; b: busy\n");
});
