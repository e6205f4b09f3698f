/** Whose a snapshot is. `test/agent/images_test.ts` has the same with whole agents. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { hasOthers, isForeign } from "../../../lib/serf/snapshot/file.ts";
import { ownerLine } from "../../../lib/serf/snapshot/owner.ts";
import { SELF } from "../../tools/serf/parts.ts";
import { Life, readText } from "../../tools/serf/snapshots.ts";

const OWN_ADDRESS = "10.0.0.0:7946";
const HISTORY = "alive: a 10.0.0.1:7946\n# failed: b 10.0.0.2:7946\n" +
  "clock: 7\nevent-clock: 8\nquery-clock: 9\n";
const OTHERS = `${HISTORY}# owner: "a"\n`;

function started(text: string): Life {
  const life = new Life(text);
  life.member("member-join", SELF, OWN_ADDRESS);
  return life;
}

Deno.test("the owner's line keeps any name, and survives a leave", () => {
  for (const name of ["a", 'a "b"\n\r', " ", "\ud800"]) {
    assert.equal(readText(`${ownerLine(name)}\nleave\n`).owner, name);
  }
});

Deno.test("a person's comment names no owner, and makes no file a snapshot", () => {
  for (const comment of ["# owner: ops team\n", "# owner: 17\n"]) {
    assert.equal(readText(HISTORY + comment).owner, undefined);
    assert.ok(isForeign(utf8Bytes(comment)));
  }
});

Deno.test("a snapshot without an owner is the node's own, and gets its name once", () => {
  const { text } = started(started(HISTORY).text);
  assert.ok(text.startsWith(HISTORY));
  assert.deepEqual(text.match(/^# owner.*/gm), ['# owner: "self"']);
  const life = started(text);
  life.snapshot.rewrite();
  life.take();
  const { owner, failed, eventClock } = readText(life.text);
  assert.deepEqual([owner, [...failed.keys()], eventClock], [SELF, ["b"], 8n]);
});

Deno.test("a new snapshot begins with a line that earlier releases know", () => {
  assert.match(started("").text, /^alive: self .*\n# owner: "self"\n$/);
});

Deno.test("another member's snapshot is replaced when the node meets a member", () => {
  assert.ok(!hasOthers(readText(OTHERS), SELF));
  const life = started(OTHERS);
  assert.deepEqual(life.snapshot.names(), [SELF]);
  life.userEvent(1n);
  assert.equal(life.text, OTHERS);
  life.member("member-join", "c", "10.0.0.3:7946");
  assert.equal(
    life.text,
    `alive: self ${OWN_ADDRESS}\nalive: c 10.0.0.3:7946\n# owner: "self"\n` +
      "clock: 0\nevent-clock: 1\nquery-clock: 0\n",
  );
});

Deno.test("a lone node that was renamed replaces its snapshot at once", () => {
  const { text } = started(`alive: a ${OWN_ADDRESS}\n# owner: "a"\n`);
  const { owner, members } = readText(text);
  assert.deepEqual([owner, [...members.keys()]], [SELF, [SELF]]);
});
