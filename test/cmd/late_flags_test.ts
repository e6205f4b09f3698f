/** Flags that choose who gets something: after the name, and with values that match too much. */

import assert from "node:assert/strict";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

const ELSEWHERE = "-rpc-addr=127.0.0.1:1";

const REFUSED: readonly (readonly [flag: string, ...args: string[]])[] = [
  ["tag", "query", "restart", "-tag=role=web"],
  ["tag", "query", "restart", "--tag", "role=web"],
  ["tag", "query", "restart", "-tag role=web"],
  ["tag", "query", "restart", "\u2013tag=role=web"],
  ["node", "query", "-tag=role=web", "restart", "-node=web2"],
  ["results", "query", "restart", "-results"],
  ["tags", "query", "-results", "restart", "-tags=role=db"],
  ["dry-run", "query", "-results", "restart", "-dry-run"],
  ["rpc-addr", "query", "restart", ELSEWHERE],
  ["rpc-addr", "event", "deploy", ELSEWHERE],
  ["rpc-auth", "event", "deploy", "-rpc-auth=secret"],
  ["rpc-addr", "join", "127.0.0.1:1", ELSEWHERE],
  ["rpc-addr", "join", "127.0.0.1:1", ELSEWHERE, "--"],
  ["rpc-addr", "leave", "web1", ELSEWHERE],
  ["rpc-addr", "drain", "web1", ELSEWHERE],
  ["older-than", "force-leave", "web1", "-older-than=1h"],
  ["rpc-addr", "tags", "-set", "a=1", "b=2", ELSEWHERE],
  ["rpc-addr", "keys", "-rotate", "now", ELSEWHERE],
  ["rpc-addr", "reload", "", ELSEWHERE],
];

Deno.test("a flag that chooses the targets is refused after an argument", async () => {
  for (const [flag, ...args] of REFUSED) {
    const agent = new FakeTarget();
    const { code, stdout, stderr } = await serf(args, { agent });
    assert.equal(code, 1, args.join(" "));
    assert.ok(stderr.startsWith(`-${flag} comes too late`), stderr);
    assert.doesNotMatch(stdout + stderr, /secret/);
    assert.deepEqual(agent.calls, []);
  }
});

Deno.test("a payload may look like such a flag after --, and like any other flag", async () => {
  for (
    const [payload = "", ...args] of [
      [ELSEWHERE, "--", "deploy", ELSEWHERE],
      [ELSEWHERE, "deploy", "--", ELSEWHERE],
      ...["--", "-coalesce=false", "-tag=v1", "-rpc-addr is wrong here"]
        .map((payload) => [payload, "deploy", payload]),
    ]
  ) {
    const agent = new FakeTarget();
    const { code } = await serf(["event", ...args], { agent });
    assert.equal(code, 0, args.join(" "));
    assert.ok(agent.calls[0]?.includes(payload), agent.calls[0]);
  }
});

Deno.test("a payload that is nearly a flag of its command gets a warning", async () => {
  const agent = new FakeTarget();
  const { code, stderr } = await serf(["event", "go", "-coalesc=0"], { agent });
  assert.equal(code, 0);
  assert.match(stderr, /"-coalesc" is taken for an argument/);
});

Deno.test("the help of query lists -results", async () => {
  const { stdout, stderr } = await serf(["query", "-help"]);
  assert.match(stdout + stderr, /^ +-results +Show one result/m);
});

Deno.test("a command that only reads warns of a late flag, and answers", async () => {
  const { code, stderr } = await serf(["members", "web1", ELSEWHERE]);
  assert.equal(code, 0);
  assert.match(stderr, /ignores argument 2 and, after it, -rpc-addr/);
});

Deno.test("serf query says at a terminal when -tag matches a part of a value", async () => {
  const stderrOf = async (flags: readonly string[], isTerminal = true) => {
    const agent = new FakeTarget({
      memberList: [
        member("a", { tags: { role: "web", dc: "east" } }),
        member("b", { tags: { role: "webhook", dc: "west" } }),
        member("c", { tags: { role: "oldweb" }, status: "left" }),
      ],
    });
    const terminal = new FakeTerminal();
    terminal.isTerminal = isTerminal;
    const args = ["query", "-timeout=1ms", ...flags, "load"];
    return (await serf(args, { agent, terminal })).stderr;
  };
  assert.equal(
    await stderrOf(["-tag=role=web"]),
    "-tag role=web also matches webhook. For the whole value: -tag 'role=^web$'\n",
  );
  assert.match(await stderrOf(["-tag=role=web|db"]), /'role=\^\(web\|db\)\$'/);
  assert.equal(await stderrOf(["-tag=role=web"], false), "");
  for (
    const flags of [
      ["-tag=role=^web"],
      ["-tag=role=web.*"],
      ["-tag=role=webhook"],
      ["-tag=role=web", "-tag=dc=east"],
      ["-tag=role=web", "-node=a"],
    ]
  ) assert.equal(await stderrOf(flags), "", flags.join(" "));
});
