/** Urgent messages and our own departure do not wait behind other broadcasts. */

import assert from "node:assert/strict";
import type { TakeOptions } from "../../lib/swim/protocol/broadcast_queue.ts";
import type { SwimCore } from "../../lib/swim/protocol/core.ts";
import { Arena, coreOf, type Node } from "./arena.ts";

/** A message of 48 bytes, which takes 50 of a packet. */
function message(mark: number): Uint8Array {
  return new Uint8Array(48).fill(mark);
}

function marksIn(core: SwimCore, roomBytes: number): (number | undefined)[] {
  const takeOptions = {
    which: "any",
    roomBytes,
    copies: 1,
    members: 2,
  } as const;
  return core.takeBroadcasts(takeOptions).map(([mark]) => mark);
}

Deno.test("SwimCore.takeBroadcasts() puts urgent messages and our departure before all other broadcasts", () => {
  const { core, host } = coreOf("self");
  /** Space that the host was offered, urgent first. */
  const offeredBytes: number[] = [];
  const take = (mark: number) => ({ roomBytes }: TakeOptions) => {
    offeredBytes.push(roomBytes);
    return [message(mark)];
  };
  Object.assign(host, {
    hasBroadcasts: () => true,
    takeUrgent: take(1),
    takeBroadcasts: take(4),
  });
  for (let i = 0; i < 1_000; i++) {
    core.broadcasts.queueNamed(`other${i}`, message(3));
  }
  core.departures.queueNamed("self", message(2));
  assert.deepEqual(marksIn(core, 250), [1, 2, 3, 3, 3]);
  assert.deepEqual(
    offeredBytes,
    [200],
    "there is no room for what is in no hurry",
  );
  core.departures.queueNamed("self", message(2));
  assert.deepEqual(marksIn(core, 50), [1, 2], "the host has to fit in itself");
  assert.deepEqual(offeredBytes, [200, 0]);
});

Deno.test("a departure replaces an announcement that is still queued", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  const over: string[] = [];
  b.engine.updateMeta(5_000, () => over.push("update"));
  b.engine.leave(5_000, () => over.push("leave"));
  arena.perform(b);
  assert.deepEqual(over, ["update"], "nobody waits for it any more");
  arena.runUntil(() => a.stateOf("b") === "left", 1_000);
  arena.runUntil(() => over.includes("leave"), 5_000);
  assert.equal(a.story.includes("memberUpdate b"), false);
});
