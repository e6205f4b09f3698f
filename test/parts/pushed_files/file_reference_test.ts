/** Claims and tables of configs: what is valid, and which version wins. */

import assert from "node:assert/strict";
import {
  decodeFileReference,
  encodeFileReference,
  type FileReference,
  pushedNameOf,
  pushEventName,
} from "../../../lib/parts/pushed_files/file_reference.ts";
import {
  decodePushedTable,
  encodePushedTable,
  PushedTable,
  type PushedVersion,
} from "../../../lib/parts/pushed_files/pushed_table.ts";
import {
  FILE_BYTES_MAX,
  PUSHED_FILES_MAX,
} from "../../../lib/parts/pushed_files/limits.ts";
import { Random } from "../../../lib/kit/random.ts";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";

const SHA256 =
  "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";
const CLAIM: FileReference = { sha256: SHA256, size: 4, holders: ["web-1"] };

Deno.test("a claim is a text that people can read, and fits into an event", () => {
  assert.equal(
    utf8Text(encodeFileReference(CLAIM)),
    `{"claim":1,"sha256":"${SHA256}","size":4,"from":["web-1"]}`,
  );
  const config = { ...CLAIM, pushedMs: 1_800_000_000_000 };
  for (const claim of [CLAIM, config]) {
    assert.deepEqual(decodeFileReference(encodeFileReference(claim)), claim);
  }
  const holders = Array.from({ length: 3 }, () => "n".repeat(64));
  const longest = encodeFileReference({
    ...config,
    size: FILE_BYTES_MAX,
    holders,
  });
  assert.ok(pushEventName("c".repeat(64)).length + longest.length < 512);
});

Deno.test("decodeFileReference() takes nothing that is not quite a claim", () => {
  const text = utf8Text(encodeFileReference(CLAIM));
  const others = [
    "",
    "deploy",
    "{}",
    text.slice(0, -1),
    text.replace("claim", "Claim"),
    text.replace("9f86", "9F86"),
    text.replace("9f86", "9f8"),
    text.replace('"size":4', `"size":${FILE_BYTES_MAX + 1}`),
    text.replace('"size":4', '"size":-1'),
    text.replace('"size":4', '"size":"4"'),
    text.replace('["web-1"]', '"web-1"'),
    text.replace('["web-1"]', "[1]"),
    text.replace('"web-1"', Array(17).fill('"a"').join()),
    text.replace("web-1", "a".repeat(9_216)),
    text.replace("}", ',"at":0}'),
    text.replace("}", ',"at":1.5}'),
  ];
  for (const other of others) {
    assert.equal(decodeFileReference(utf8Bytes(other)), undefined, other);
  }
});

Deno.test("pushedNameOf() knows the events of configs", () => {
  assert.equal(pushedNameOf(pushEventName("app.conf")), "app.conf");
  for (const name of ["app", "config:", "config:../app", "config:a b"]) {
    assert.equal(pushedNameOf(name), undefined, name);
  }
});

function version(
  name: string,
  pushedMs: number,
  more: Partial<PushedVersion> = {},
): PushedVersion {
  return { name, pushedMs, sha256: SHA256, size: 1, ...more };
}

Deno.test("members that exchange their tables in any order end with the same one", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Random(seed);
    const pushes = Array.from({ length: 200 }, () => {
      const content = random.below(8);
      const name = `c${random.below(PUSHED_FILES_MAX + 20)}`;
      return version(name, 1 + random.below(20), {
        sha256: content.toString(16).repeat(64),
        size: content * 300_000,
      });
    });
    const tables = [1, 2, 3].map(() => {
      const table = new PushedTable();
      random.shuffle(pushes);
      for (const push of pushes) table.put(push);
      return table;
    });
    for (let round = 0; round < 3; round++) {
      for (const to of tables) {
        for (const from of tables) {
          for (const each of decodePushedTable(encodePushedTable(from.all()))) {
            to.put(each);
          }
        }
      }
    }
    const [first, ...others] = tables.map((table) => table.all());
    for (const other of others) assert.deepEqual(other, first, `seed ${seed}`);
  }
});

Deno.test("the later push wins", () => {
  const table = new PushedTable();
  assert.ok(table.put(version("app", 5_000)));
  assert.ok(!table.put(version("app", 4_000)));
  assert.ok(table.put(version("app", 5_001)));
});

Deno.test("the table forgets the configs that were pushed longest ago", () => {
  const table = new PushedTable();
  for (let i = 0; i <= PUSHED_FILES_MAX; i++) {
    table.put(version(`c${i}`, i + 1));
  }
  assert.equal(table.all().length, PUSHED_FILES_MAX);
  assert.equal(table.get("c0"), undefined);
  assert.ok(!table.put(version("older", 1)));
  const size = FILE_BYTES_MAX;
  for (let i = 0; i < 4; i++) {
    assert.ok(table.put(version(`large${i}`, 1_000 + i, { size })));
  }
  assert.deepEqual(
    table.all().map(({ name }) => name),
    ["large1", "large2", "large3"],
  );
});

Deno.test("the table remembers five contents, and keeps the files that fit", () => {
  const table = new PushedTable();
  const push = (pushedMs: number, digit = pushedMs) =>
    version("app", pushedMs, {
      sha256: `${digit}`.repeat(64),
      size: FILE_BYTES_MAX,
    });
  for (const each of [1, 2, 3, 6, 5, 4].map((ms) => push(ms))) table.put(each);
  table.put(push(7, 5));
  for (const other of [push(7), push(5)]) table.remove(other);
  const times = table.get("app")?.before?.map(({ pushedMs }) => pushedMs);
  assert.deepEqual(times, [6, 4, 3, 2]);
  const isKept = (ms: number) => table.hasFile(push(ms).sha256);
  assert.deepEqual([1, 2, 3, 4, 5, 6].filter(isKept), [4, 5, 6]);
});

Deno.test("a large version that does not fit costs a small config none of its versions", () => {
  const table = new PushedTable();
  const digestAt = (pushedMs: number) => `${pushedMs}`.repeat(64);
  for (const ms of [1, 2, 3, 4, 5, 6]) {
    const [name, size] = ms <= 2 ? ["small", 12] : ["large", 15_000_000];
    table.put(version(name, ms, { sha256: digestAt(ms), size }));
  }
  const isKept = (ms: number) => table.hasFile(digestAt(ms));
  assert.deepEqual([1, 2, 3, 4, 5, 6].filter(isKept), [1, 2, 4, 5, 6]);
});

Deno.test("decodePushedTable() leaves out what is not valid", () => {
  const good = version("app", 1);
  const [entry] = JSON.parse(encodePushedTable([good]));
  const text = JSON.stringify([
    { ...entry, name: "../etc" },
    null,
    entry,
    { ...entry, at: -1 },
    { ...entry, at: Number.MAX_SAFE_INTEGER },
  ]);
  assert.deepEqual(decodePushedTable(text), [{ ...good, before: [] }]);
  for (const none of ["", "{}", "[", "null"]) {
    assert.deepEqual(decodePushedTable(none), []);
  }
});

Deno.test("a push stays private if a member that has stored it without that mark reports it too", () => {
  const plain = { name: "app", sha256: "1".repeat(64), size: 1, pushedMs: 1 };
  const secret = { ...plain, isPrivate: true } as const;
  for (const order of [[plain, secret], [secret, plain]]) {
    const table = new PushedTable();
    for (const each of order) table.put(each);
    assert.equal(table.get("app")?.isPrivate, true);
    table.put({ ...plain, sha256: "2".repeat(64), pushedMs: 2 });
    const [later] = decodePushedTable(encodePushedTable(table.all()));
    assert.deepEqual(
      [later?.isPrivate, later?.before?.[0]?.isPrivate],
      [undefined, true],
    );
  }
});
