import assert from "node:assert/strict";
import type { LongLivedCall } from "../../../lib/parts/http/endpoint.ts";
import { waitForChange } from "../../../lib/parts/http/wait.ts";
import { HeldClock } from "../../net/held_clock.ts";

const CALL = {
  request: { peer: { source: "" }, onGone: () => {} },
  reserveStream: () => () => {},
} as unknown as LongLivedCall;

Deno.test("a client gets a long list that changes all the time only now and then", async () => {
  using clock = new HeldClock();
  let tell = () => {};
  const follow = (members: number, hasChanged: boolean) =>
    waitForChange(CALL, {
      limitMs: 60_000,
      members,
      hasChanged,
      subscribe(onChange) {
        tell = onChange;
        return () => {};
      },
    });
  // Few members are sent with every change.
  await follow(3, true);
  let isOver = false;
  const waiting = follow(50_000, true).then(() => isOver = true);
  clock.pass(9_000);
  tell();
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(isOver, false);
  clock.pass(1_000);
  tell();
  await waiting;
});
