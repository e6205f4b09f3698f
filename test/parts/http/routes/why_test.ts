import assert from "node:assert/strict";
import { FakeTarget } from "../../../tools/fake_agent.ts";
import { servePort } from "../../../tools/http_port.ts";

Deno.test("a client cannot make the agent ask the members all the time", async () => {
  let asked = 0;
  const target = new FakeTarget({
    why: () => {
      asked++;
      return Promise.reject(new RangeError("There is no member 'x'"));
    },
  });
  await using port = await servePort(target);
  const statuses = new Map<number, number>();
  const startMs = performance.now();
  // More than a minute would have to pass for all of them.
  for (let i = 0; i < 200; i++) {
    const answer = await fetch(`${port.url}/v1/why/x?all=true`);
    await answer.body?.cancel();
    statuses.set(answer.status, (statuses.get(answer.status) ?? 0) + 1);
  }
  assert.deepEqual([...statuses.keys()].sort(), [400, 429]);
  assert.equal(statuses.get(400), asked);
  // One client gets a burst of 20, and 2 a second. The rest of the total is for other clients.
  const seconds = (performance.now() - startMs) / 1_000;
  assert.ok(asked <= 20 + 2 * Math.ceil(seconds), `${asked} in ${seconds} s`);
});
