/** What happens to the bodies on a disk. Members that exchange them: `fetcher_test.ts`. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { FILE_METRICS } from "../../../lib/parts/pushed_files/metrics.ts";
import { FileStore } from "../../../lib/parts/pushed_files/store.ts";
import { Uploads } from "../../../lib/parts/pushed_files/uploads.ts";
import { tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";

const digestOf = (text: string) =>
  createHash("sha256").update(text).digest("hex");
const namesIn = (path: string) =>
  [...Deno.readDirSync(path)].map(({ name }) => name).sort();

Deno.test("an upload is stored only if it is complete and correct", async () => {
  using folder = tempFolder();
  const counts = new Metrics().of(FILE_METRICS);
  const store = await FileStore.open(folder.path, () => false, counts);
  const uploads = new Uploads(store);
  const abc = digestOf("abc");
  const add = (offset: number, text: string, sha256 = abc, size = 3) =>
    uploads.add({ sha256, size, offset, payload: utf8Bytes(text) });
  await assert.rejects(add(0, "a", "abc"), /digest must/);
  await assert.rejects(add(0, "a", abc, 2 ** 25), /at most/);
  await assert.rejects(add(0, "abcd"), /longer/);
  await assert.rejects(add(0, "abx"), /announced digest/);
  assert.deepEqual(namesIn(folder.path), []);
  assert.equal(await add(0, "x"), false);
  await assert.rejects(add(2, "c"), /Another client/);
  // Of five unfinished uploads, the one that began first is deleted.
  const [oldest = "", ...others] = [..."1234"].map(digestOf);
  await add(0, "1", oldest);
  assert.equal(await add(0, "ab"), false);
  for (const sha256 of others) await add(0, "1", sha256);
  assert.equal(await add(2, "c"), true);
  const names = [abc, ...others.map((name) => `${name}.new`)];
  assert.deepEqual(namesIn(folder.path), names.sort());
  await assert.rejects(
    add(1, "2", oldest),
    /more than 4 large payloads at once/,
  );
  assert.deepEqual(await store.readChunk(abc, 1, 9), utf8Bytes("bc"));
});

Deno.test("the store deletes its oldest files beyond the limits, and no others", async () => {
  using folder = tempFolder();
  const whole = [..."54321"].map((digit) => digit.repeat(64));
  const parts = whole.map((name) => `${name}.part`);
  const names = [...whole, ...parts, "a.new", "other"];
  for (const [second, name] of names.entries()) {
    Deno.truncateSync(folder.write(name, ""), 2 ** 24);
    Deno.utimeSync(folder.at(name), second, second);
  }
  const counts = new Metrics().of(FILE_METRICS);
  const store = await FileStore.open(folder.path, () => false, counts);
  await store.trim();
  const kept = names.filter((name) => !/^5|new/.test(name));
  assert.deepEqual(namesIn(folder.path), kept.sort());
  assert.equal(counts.kept.value, 2 ** 26);
  // A file that was used is not the oldest, and an unfinished file that is too long begins again.
  (await store.openFile("4".repeat(64)))?.close();
  folder.write(`${digestOf("a")}.part`, "too long");
  using partial = await store.continue(digestOf("a"), 1);
  await partial.append(utf8Bytes("a"));
  assert.ok(await partial.finish());
  const gone = kept.filter((name) => !namesIn(folder.path).includes(name));
  assert.deepEqual(gone, ["3".repeat(64)]);
  assert.equal(counts.kept.value, 3 * 2 ** 24 + 1);
});

Deno.test("a file that arrives again while evicted files are being deleted stays", async () => {
  using folder = tempFolder();
  const abc = digestOf("abc");
  const others = Array.from({ length: 300 }, (_, i) => digestOf(`${i}`));
  const newest = digestOf("newest");
  for (const [second, name] of [...others, abc, newest].entries()) {
    Deno.utimeSync(folder.write(name, "abc"), second, second);
  }
  Deno.truncateSync(folder.at(newest), 2 ** 26);
  const counts = new Metrics().of(FILE_METRICS);
  const store = await FileStore.open(folder.path, () => false, counts);
  using partial = await store.continue(abc, 3);
  await partial.append(utf8Bytes("abc"));
  const trimmed = store.trim();
  assert.equal(store.has(abc), false);
  assert.ok(await partial.finish());
  await trimmed;
  assert.deepEqual(namesIn(folder.path), [abc]);
});

Deno.test("a body is not deleted because too many files are open", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const body = "x".repeat(1_000);
  const sha256 = digestOf(body);
  using folder = tempFolder({ [sha256]: body });
  const program = fileURLToPath(new URL("short_of_files.ts", import.meta.url));
  const { code, stdout, stderr } = await run([
    ...["sh", "-c", 'ulimit -n 100; exec "$@"', "sh"],
    ...[Deno.execPath(), "run", "-A", "--no-check", program],
    ...[folder.path, sha256],
  ]);
  assert.equal(code, 0, stderr);
  assert.deepEqual(JSON.parse(stdout), {
    whileShort: [false, false],
    afterwards: 1_000,
  });
});

Deno.test("the store reuses known content, and still notices a damaged file", async () => {
  const abc = digestOf("abc");
  using folder = tempFolder({ [abc]: "abc" });
  const counts = new Metrics().of(FILE_METRICS);
  const store = await FileStore.open(folder.path, () => false, counts);
  const known = await store.read(abc);
  assert.deepEqual(known, utf8Bytes("abc"));
  assert.equal(await store.read(abc, known), known);
  folder.write(abc, "abx");
  assert.equal(await store.read(abc, known), undefined);
  assert.deepEqual(namesIn(folder.path), []);
});
