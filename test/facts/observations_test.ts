import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { FactKind } from "../../lib/facts/kinds.ts";
import { FactRing } from "../../lib/facts/fact_ring.ts";
import {
  collectObservations,
  decodeObservations,
  encodeObservations,
  type Testimony,
  WINDOW_MS,
} from "../../lib/facts/observations.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";

const SEEN = { state: "dead", live: 3, known: 4 } as const;
const WEB = { name: "web", addresses: ["10.0.0.7:7946"] };

function example(): Testimony {
  const ring = new FactRing(100);
  ring.add(FactKind.joined, 0, "web", "", 1);
  ring.add(FactKind.failed, WINDOW_MS, "db", "n1");
  ring.add(FactKind.accused, WINDOW_MS + 10, "web", "n1");
  ring.addForgeable(FactKind.keyDiffers, WINDOW_MS + 20, "", "10.0.0.7:7946");
  return collectObservations(ring, WEB, SEEN, WINDOW_MS + 30);
}

Deno.test("collectObservations() separates the member from the others, and forgets old facts", () => {
  const { facts, tallies, lost } = example();
  assert.deepEqual(
    facts.map(({ kind, lastAgoMs }) => [kind, lastAgoMs]),
    [[FactKind.keyDiffers, 10], [FactKind.accused, 20]],
  );
  assert.deepEqual(tallies, [{ kind: FactKind.failed, count: 1, members: 1 }]);
  assert.deepEqual(lost, ["db"]);
});

Deno.test("observations survive encoding, and shrink until they fit", () => {
  const observations = example();
  const whole = encodeObservations(observations, () => true) as Uint8Array;
  assert.deepEqual(decodeObservations(whole), observations);
  const short = encodeObservations(
    observations,
    ({ length }) => length < whole.length,
  ) as Uint8Array;
  const decoded = decodeObservations(short);
  // The newest facts stay.
  assert.deepEqual(decoded?.facts, observations.facts.slice(0, 1));
  assert.equal(encodeObservations(observations, () => false), undefined);
});

Deno.test("decodeObservations() takes anything", async () => {
  for (
    const text of [
      "",
      "{}",
      "[1]",
      "[2,1,1,1,[],[],[],[]]",
      "[1,9,1,1,[],[],[],[]]",
    ]
  ) {
    assert.equal(decodeObservations(utf8Bytes(text)), undefined, text);
  }
  const odd = '[1,1,2,2,[[99,1,1,1,1],["x"],[1,5,9,1,7]],[[1,-1,1]],[],[]]';
  assert.deepEqual(decodeObservations(utf8Bytes(odd))?.facts, [{
    kind: 1,
    firstAgoMs: 5,
    lastAgoMs: 0,
    count: 1,
    other: "",
    value: 7,
  }]);
  const leaf = fc.oneof(fc.integer(), fc.string(), fc.constant(null));
  const list = fc.array(
    fc.oneof(leaf, fc.array(fc.oneof(leaf, fc.array(leaf)))),
  );
  await fc.assert(fc.property(list, (value) => {
    const bytes = utf8Bytes(JSON.stringify([1, 1, ...value]));
    decodeObservations(bytes);
  }));
});
