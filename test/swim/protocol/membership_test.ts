/** The member table: probe order, random selection, and forgetting. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import {
  Descriptor,
  type SwimRecord,
} from "../../../lib/swim/protocol/member.ts";
import { Membership } from "../../../lib/swim/protocol/membership.ts";
import { alive } from "./lone_engine.ts";

/** The table of `a`, and the names that it reports as forgotten. */
function tableOf(
  names: string,
  seed = 1,
): { members: Membership; forgotten: string[] } {
  const forgotten: string[] = [];
  const members = new Membership(new Random(seed), "a", {
    onLiveChange: () => {},
    onForgotten: ({ name }) => forgotten.push(name),
  });
  for (const name of names) members.add(new Descriptor(alive(name, 1).node), 1);
  return { members, forgotten };
}

function nextProbes(members: Membership, count: number): string[] {
  return Array.from({ length: count }, () => members.nextToProbe()?.name ?? "");
}

function namesOf(members: readonly SwimRecord[]): string {
  return members.map(({ name }) => name).sort().join("");
}

Deno.test("nextToProbe() gives each other live member once per pass, in a new order each time", () => {
  const { members } = tableOf("abcdefgh");
  members.update("h", { state: "dead" });
  const passes = Array.from({ length: 5 }, () => nextProbes(members, 6));
  for (const pass of passes) assert.equal(pass.toSorted().join(""), "bcdefg");
  assert.equal(new Set(passes.map(String)).size, passes.length);
});

Deno.test("nextToProbe() never skips a turn in a cluster of two", () => {
  assert.equal(nextProbes(tableOf("ab").members, 50).join(""), "b".repeat(50));
});

Deno.test("forget() neither skips nor repeats a member in the current pass of probes", () => {
  for (let seed = 1; seed <= 10; seed++) {
    for (const victim of "bcdefg") {
      const { members } = tableOf("abcdefg", seed);
      const before = nextProbes(members, 3);
      members.update(victim, { state: "dead", stateChangedMs: 0 });
      members.forget(1);
      const due = [..."bcdefg"].filter((name) =>
        name !== victim && !before.includes(name)
      );
      assert.deepEqual(nextProbes(members, due.length).sort(), due);
    }
  }
});

Deno.test("forget() removes and reports only those that died or left before the instant", () => {
  const { members, forgotten } = tableOf("abcde");
  members.update("b", { state: "dead", stateChangedMs: 9 });
  members.update("c", { state: "left", stateChangedMs: 9 });
  members.update("d", { state: "dead", stateChangedMs: 10 });
  members.forget(10);
  assert.deepEqual(forgotten.sort(), ["b", "c"]);
  assert.equal(namesOf(members.all()), "ade");
  assert.deepEqual([members.get("b"), members.self?.name], [undefined, "a"]);
  members.update("a", { state: "left", stateChangedMs: 9 });
  members.forget(10);
  assert.equal(members.self, undefined);
});

Deno.test("pick() gives different members that pass the filter, at random, and never this node", () => {
  for (const names of ["abcdef", "abcdefghijklmnop"]) {
    const { members } = tableOf(names);
    const seen = new Set<SwimRecord>();
    for (let i = 0; i < 100; i++) {
      const picked = members.pick(3, ({ name }) => name !== "b");
      assert.deepEqual([picked.length, new Set(picked).size], [3, 3]);
      for (const member of picked) seen.add(member);
    }
    assert.equal(namesOf([...seen]), names.slice(2));
  }
});

Deno.test("pick() misses no member in a small cluster", () => {
  const { members } = tableOf("abcdefgh");
  for (let i = 0; i < 100; i++) {
    assert.equal(namesOf(members.pick(3, ({ name }) => name < "e")), "bcd");
  }
});

Deno.test("nodeChanges grows with a new member or description, but not with a new incarnation", () => {
  const { members } = tableOf("ab");
  const grows = (change: () => void) => {
    const before = members.nodeChanges;
    change();
    return members.nodeChanges > before;
  };
  const node = new Descriptor(alive("c", 1).node);
  const tagged = new Descriptor(alive("c", 3, { meta: Uint8Array.of(1) }).node);
  assert.ok(grows(() => members.add(node, 1)));
  assert.ok(!grows(() => members.update("c", { incarnation: 2, node })));
  assert.ok(grows(() => members.update("c", { incarnation: 3, node: tagged })));
});
