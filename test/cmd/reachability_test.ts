/** The verdicts of `serf reachability`, and its interruption. */

import assert from "node:assert/strict";
import { resultText, timesText } from "../../cmd/reachability.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { until } from "../tools/until.ts";

const DUPLICATES =
  "Duplicate responses means there is a misconfiguration. Verify that node names are unique.\n";
const TIPS = /\n\nTroubleshooting tips:\n(\* [^\n]+\n){5}$/;

Deno.test("resultText() compares the nodes that acked with those that are alive", () => {
  const found = { live: ["a", "b"], acks: ["a", "b"], hasDuplicates: false };
  const good = "Successfully contacted all live nodes\n";
  assert.equal(resultText(found), good);
  assert.equal(
    resultText({ ...found, hasDuplicates: true }),
    DUPLICATES + good,
  );
  const missing = resultText({ ...found, live: ["a", "b", "c"], acks: ["b"] });
  assert.match(
    missing,
    /^Received less acks than live nodes! Missing acks from:\n\ta\n\tc\nThis could mean /,
  );
  const odd = resultText({
    live: ["a"],
    acks: ["a", "x"],
    hasDuplicates: true,
  });
  assert.ok(odd.startsWith(
    `${DUPLICATES}Received more acks than live nodes! Acks from non-live nodes:\n\tx\nThis `,
  ));
  for (const text of [missing, odd]) assert.match(text, TIPS);
});

Deno.test("timesText() shows seconds with two decimals", () => {
  assert.equal(
    timesText(8_004, 184),
    "Query time: 8.00 sec, time to last response: 0.18 sec\n",
  );
});

Deno.test("serf reachability asks for acks, reports duplicates, and can be interrupted", async () => {
  const agent = new FakeTarget({
    memberList: ["n1", "n2", "n3"].map((name) => member(name)),
    onQuery(_, listener) {
      for (const from of ["n1", "n1"]) listener.onReply({ kind: "ack", from });
    },
  });
  const terminal = new FakeTerminal();
  const ended = serf(["reachability"], { agent, terminal });
  await until("the acks", () => terminal.stdout.includes("Duplicate"));
  terminal.interrupt();
  const { code, stdout } = await ended;
  assert.equal(code, 1);
  assert.equal(
    stdout,
    "Total members: 3, live members: 3\nStarting reachability test...\n" +
      "Duplicate response from 'n1'\nTest interrupted\n",
  );
  assert.deepEqual(agent.calls, [
    "query _serf_ping  filters= ack=true relay=0 timeout=0",
  ]);
});
