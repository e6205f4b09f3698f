import assert from "node:assert/strict";
import { HeldClock } from "../../../net/held_clock.ts";
import { FakeTarget } from "../../../tools/fake_agent.ts";
import { servePort } from "../../../tools/http_port.ts";

Deno.test("a client cannot make the agent ask the members all the time", async () => {
  using _clock = new HeldClock();
  let asked = 0;
  const refuse = () => {
    asked++;
    return Promise.reject(new RangeError("There is no member 'x'"));
  };
  const target = new FakeTarget({
    why: refuse,
    answers: { memberChecks: refuse },
  });
  await using port = await servePort(target);
  const statuses = new Map<number, number>();
  for (let i = 0; i < 24; i++) {
    const answer = await fetch(
      `${port.url}/v1/why/x${i % 2 ? "/checks" : "?all=true"}`,
    );
    await answer.body?.cancel();
    statuses.set(answer.status, (statuses.get(answer.status) ?? 0) + 1);
  }
  // One client gets a burst of 20. The rest of the total is for other clients.
  assert.deepEqual([asked, ...statuses], [20, [400, 20], [429, 4]]);
});
