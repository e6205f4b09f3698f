import assert from "node:assert/strict";
import {
  announceBalancer,
  announcedBalancer,
  announceMarks,
  announceRingForwarding,
  decodeFilter,
  decodeTags,
  encodeFilter,
  encodeTags,
  type Filter,
  marksPackets,
  showsForeignNode,
} from "../../lib/wire/serf_tags.ts";
import { serfEntries, withTrailing } from "../tools/wire/vectors.ts";

Deno.test("decodeTags() decodes Serf's bytes", () => {
  for (const entry of serfEntries(/^(tags|capture_meta)_/, 13)) {
    for (const hex of [entry.hex, entry.hex_v2 ?? entry.hex]) {
      const { tags, error } = decodeTags(Uint8Array.fromHex(hex));
      assert.deepEqual(
        Object.fromEntries(tags),
        entry.decoded["tags"],
        entry.name,
      );
      assert.equal(error, undefined, entry.name);
    }
  }
});

Deno.test("encodeTags() produces Serf's bytes", () => {
  for (const entry of serfEntries(/^(tags|capture_meta)_/, 13)) {
    const bytes = Uint8Array.fromHex(entry.hex);
    const protocolVersion = bytes[0] === 0xff ? 5 : 2;
    const { tags } = decodeTags(bytes);
    assert.equal(
      encodeTags(tags, protocolVersion).toHex(),
      entry.hex,
      entry.name,
    );
  }
});

Deno.test("decodeTags() keeps the tags before an error", () => {
  const whole = encodeTags(new Map([["dc", "east"], ["role", "web"]]), 5);
  const { tags, error } = decodeTags(whole.subarray(0, whole.length - 1));
  assert.deepEqual(tags, new Map([["dc", "east"]]));
  assert.equal(error?.detail, "Failed to decode tags: EOF");
});

Deno.test("decodeTags() refuses anything except a map of texts", () => {
  for (
    const hex of [
      "ff",
      "ff05",
      "ff91a0",
      "ff81a16b05",
      "ff8105a0",
      "ff81a16ba1ff",
      "ffc1",
    ]
  ) {
    const { tags, error } = decodeTags(Uint8Array.fromHex(hex));
    assert.deepEqual(tags, new Map(), hex);
    assert.equal(error?.name, "WireError", hex);
  }
  assert.deepEqual(decodeTags(Uint8Array.fromHex("ffc0")), { tags: new Map() });
});

function filterOfEntry(decoded: Record<string, unknown>): Filter {
  return decoded["filter"] === 0
    ? { kind: "node", nodes: decoded["nodes"] as string[] }
    : {
      kind: "tag",
      tag: decoded["Tag"] as string,
      expr: decoded["Expr"] as string,
    };
}

Deno.test("decodeFilter() and encodeFilter() agree with Serf's bytes", () => {
  for (const entry of serfEntries(/^filter_/, 5)) {
    const filter = filterOfEntry(entry.decoded);
    assert.deepEqual(
      decodeFilter(Uint8Array.fromHex(entry.hex)),
      filter,
      entry.name,
    );
    assert.deepEqual(
      decodeFilter(withTrailing(Uint8Array.fromHex(entry.hex))),
      filter,
    );
    assert.equal(encodeFilter(filter).toHex(), entry.hex, entry.name);
  }
});

Deno.test("decodeFilter() has the error messages of Serf's log", () => {
  const cases: [hex: string, detail: string][] = [
    ["", "query has an empty filter"],
    ["0780", "query has unrecognized filter type: 7"],
    ["00", "failed to decode filterNodeType: EOF"],
    ["0182", "failed to decode filterTagType: EOF"],
  ];
  for (const [hex, detail] of cases) {
    assert.throws(() => decodeFilter(Uint8Array.fromHex(hex)), {
      name: "WireError",
      detail,
    });
  }
});

Deno.test("the mark for load balancers is read beside the other marks, and never takes their room", () => {
  for (const kind of ["with", "without", "embedded"] as const) {
    for (let length = 185; length < 512; length++) {
      const tags = new Map([["a", "b".repeat(length)]]);
      const plain = encodeTags(tags, 5);
      assert.equal(announcedBalancer(plain), undefined);
      const marked = announceBalancer(plain, kind, 512);
      const full = announceRingForwarding(announceMarks(marked, 512), 512);
      const wanted = plain.length <= 507 ? kind === "with" : undefined;
      for (const meta of [marked, announceRingForwarding(marked, 512), full]) {
        assert.equal(announcedBalancer(meta), wanted);
        assert.deepEqual([...decodeTags(meta).tags], [...tags]);
      }
      assert.equal(marksPackets(full), plain.length <= 509);
      if (plain.length > 512) continue;
      assert.equal(showsForeignNode(plain, 512), plain.length <= 511);
      assert.equal(
        showsForeignNode(full, 512),
        kind === "embedded" && plain.length <= 507,
      );
    }
  }
});
