import assert from "node:assert/strict";
import { linesOf } from "../../cmd/top/report.ts";
import { Screen } from "../../cmd/top/screen.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { until } from "../tools/until.ts";

Deno.test("serf top prints one picture in a pipe, in both formats", async () => {
  const agent = new FakeTarget({
    memberList: [member("a"), member("b")],
    statistics: new Map([["agent", new Map([["name", "a"]])]]),
  });
  const { code, stdout } = await serf(["top"], { agent });
  assert.equal(code, 0);
  assert.match(
    stdout,
    /^a: 0 failed, 0 leaving, 2 alive, 0 left\n.* events\/s, .*network good\n\nAll is well\n\nNAME {2}STATUS/,
  );
  assert.match(stdout, /^b {5}alive .* 127\./m);
  const json = await serf(["top", "-format=json"], { agent });
  const { name, members } = JSON.parse(json.stdout);
  assert.deepEqual([name, members.length], ["a", 2]);
});

Deno.test("Screen writes only the lines that have changed", () => {
  const terminal = new FakeTerminal();
  const screen = new Screen(terminal);
  screen.show({ lines: ["one", "two", "three"] });
  terminal.stdout = "";
  screen.show({ lines: ["one", "two"], highlighted: 1 });
  assert.equal(
    terminal.stdout,
    "\x1b[2;1H\x1b[7mtwo\x1b[m\x1b[K\x1b[3;1H\x1b[K\x1b[3;1H",
  );
});

Deno.test("Screen draws everything again when the terminal has another size", () => {
  const terminal = new FakeTerminal();
  const screen = new Screen(terminal);
  screen.show({ lines: ["one", "two"] });
  terminal.stdout = "";
  terminal.fits = { columns: 40, rows: 24 };
  screen.show({ lines: ["one", "two"] });
  assert.equal(
    terminal.stdout,
    "\x1b[H\x1b[2J\x1b[1;1Hone\x1b[K\x1b[2;1Htwo\x1b[K\x1b[3;1H",
  );
});

for (const [flags, count] of [[[], 35], [["-rows=3"], 3]] as const) {
  Deno.test(`serf top without a keyboard shows ${count} members until an interrupt`, async () => {
    const memberList = Array.from({ length: 50 }, (_, i) => member(`n${i}`));
    const terminal = new FakeTerminal();
    terminal.isTerminal = true;
    terminal.fits = { columns: 80, rows: 42 };
    const agent = new FakeTarget({ memberList });
    const ended = serf(["top", ...flags], { agent, terminal });
    await until("a picture", () => terminal.stdout.includes(" of 50"));
    terminal.interrupt();
    assert.equal((await ended).code, 0);
    assert.match(terminal.stdout, RegExp(`Ctrl-C quit +1-${count} of 50`));
    assert.equal(terminal.stdout.match(/alive {4}/g)?.length, count);
  });
}

Deno.test("linesOf() lists what needs attention, and counts the rest", () => {
  const member = (name: string, status: string) => ({
    name,
    status,
    address: "10.0.0.1:7946",
    rtt_ms: null,
  });
  const lines = linesOf({
    name: "a",
    health_score: 2,
    queued: 7,
    events_per_second: 12.34,
    queries_per_second: 0,
    members: [member("x\ny", "failed"), member("a", "alive")],
  }, 1);
  assert.deepEqual(lines, [
    "a: 1 failed, 0 leaving, 1 alive, 0 left",
    "12 events/s, 0.0 queries/s, 7 messages waiting, network impaired (2)",
    "",
    "NAME  STATUS   ROUND TRIP  ADDRESS",
    "x\\ny  failed               10.0.0.1:7946",
    "... and 1 more",
  ]);
});
