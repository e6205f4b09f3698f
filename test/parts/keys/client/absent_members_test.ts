/** Which members count as away, from the list of our agent and the answers of the others. */

import assert from "node:assert/strict";
import { findAbsences } from "../../../../lib/parts/keys/client/absent_members.ts";

function listed(statuses: Readonly<Record<string, string>>) {
  return Object.entries(statuses).map(([name, status]) => ({ name, status }));
}

Deno.test("findAbsences() believes any member that misses another one, unless that is alive", () => {
  const members = listed({ back: "alive", going: "leaving", out: "left" });
  const told = [
    { failed: ["back", "lost"], left: [{ name: "off", ageMs: 70 }] },
    { failed: [], left: [{ name: "off", ageMs: 60 }] },
  ];
  assert.deepEqual(findAbsences(members, told, 100), {
    failed: ["lost"],
    left: new Map([["off", 40], ["going", 100]]),
    unreached: ["going", "lost", "off", "out"],
  });
});

Deno.test("findAbsences() counts a leave from its first sight if no member tells its time", () => {
  const members = listed({ off: "left" });
  const { left } = findAbsences(members, [], 100);
  assert.deepEqual(left, new Map([["off", 100]]));
  assert.deepEqual(findAbsences(members, [], 200, left).left, left);
});
