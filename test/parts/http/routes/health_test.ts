import assert from "node:assert/strict";
import type { App } from "../../../../lib/parts/http/app.ts";
import {
  addHealth,
  delayCheck,
  type ReadinessCheck,
  readyChecks,
} from "../../../../lib/parts/http/routes/health.ts";
import type { Held } from "../../../../lib/views/published.ts";
import { HeldClock } from "../../../net/held_clock.ts";
import { FakeTarget, viewMember } from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";

function failedOf(checks: readonly ReadinessCheck[]): string[] {
  return checks.filter(({ ok }) => !ok).map(({ name, text }) =>
    `${name}: ${text}`
  );
}

function heldBy(by: Held["by"]): Held {
  return { by, sinceMs: 0, untilMs: undefined, text: `is ${by}` };
}

const READY = {
  status: "alive",
  isDraining: false,
  held: undefined,
  othersAlive: 8,
  suspects: 0,
} as const;

Deno.test("delayCheck() fails when something is a second late", () => {
  const failed = (delayMs: number) =>
    failedOf([delayCheck("timers", "Gossip", delayMs)]);
  assert.deepEqual(failed(999), []);
  assert.deepEqual(failed(1_000), ["timers: Gossip 1000 ms late"]);
  assert.deepEqual(failed(2_000.4), ["timers: Gossip 2000 ms late"]);
});

Deno.test("readyChecks() say what is missing", () => {
  const missing = (changes: Partial<Parameters<typeof readyChecks>[0]>) =>
    failedOf(readyChecks({ ...READY, ...changes }));
  assert.deepEqual(missing({}), []);
  assert.deepEqual(missing({ status: "leaving" }), ["member: Is leaving"]);
  assert.deepEqual(missing({ isDraining: true }), ["member: Is drained"]);
  assert.deepEqual(missing({ held: heldBy("cold") }), ["seed: is cold"]);
  assert.deepEqual(missing({ held: heldBy("alone") }), [
    "connected: Reaches no other member",
  ]);
  // Many others have failed, but this agent is healthy.
  assert.deepEqual(missing({ held: heldBy("shrink") }), []);
});

Deno.test("readyChecks() count the members that do not answer yet count as alive", () => {
  const connected = (othersAlive: number, suspects: number) => {
    const { ok, text } = readyChecks({ ...READY, othersAlive, suspects })
      .at(-1) as ReadinessCheck;
    return `${ok ? "ok" : "missing"}: ${text}`;
  };
  assert.equal(connected(8, 0), "ok: Reaches the others");
  assert.equal(connected(8, 4), "ok: Reaches 4 of 8 others");
  assert.equal(connected(8, 5), "missing: Reaches 3 of 8 others");
  // With one other member, nobody can tell who is cut off.
  assert.equal(connected(1, 1), "ok: Reaches 0 of 1 others");
  assert.equal(connected(0, 0), "ok: No other member is alive");
});

Deno.test("/healthz fails when the work of the node is late", async () => {
  // Else a pause of the machine would be a problem of its own.
  using _clock = new HeldClock();
  for (const [overdueMs, status] of [[0, 200], [5_000, 503]] as const) {
    await using port = await servePort(new FakeTarget({ overdueMs }));
    const answer = await fetch(`${port.url}/healthz`);
    assert.equal(answer.status, status);
    assert.equal((await answer.json()).ok, status === 200);
  }
});

Deno.test("/healthz fails while the process stalls, and recovers", async () => {
  using clock = new HeldClock();
  const handlers: (() => Promise<{ status: number }>)[] = [];
  const add = (...args: never[]) => handlers.push(args[3] as never);
  addHealth({ add, agent: new FakeTarget() } as unknown as App);
  for (const [stallMs, status] of [[1_000, 503], [0, 200]] as const) {
    const answer = handlers[0]?.();
    clock.pass(stallMs);
    assert.equal((await answer)?.status, status);
  }
});

Deno.test("/readyz says what is missing", async () => {
  const self = viewMember("n1", { drain: "yes" });
  const views = new FakeViews([self]);
  const failed = viewMember("n3", {}, { status: "failed" });
  const memberList = [viewMember("n2"), failed, self];
  const target = new FakeTarget({ views, memberList, suspectCount: 1 });
  await using port = await servePort(target);
  const answer = await fetch(`${port.url}/readyz`);
  assert.equal(answer.status, 503);
  const { checks } = await answer.json();
  assert.deepEqual(
    checks.filter((check: { ok: boolean }) => !check.ok),
    [{ name: "member", ok: false, text: "Is drained" }],
  );
  assert.match(checks[2].text, /0 of 1 /);
  memberList[2] = viewMember("n1");
  assert.equal((await (await fetch(`${port.url}/readyz`)).json()).ok, true);
  memberList[1] = viewMember("n3");
  assert.match(await (await fetch(`${port.url}/readyz`)).text(), /1 of 2 /);
  memberList.pop();
  assert.equal((await (await fetch(`${port.url}/readyz`)).json()).ok, false);
});
