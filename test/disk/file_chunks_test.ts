import assert from "node:assert/strict";
import { readUnlessKnown } from "../../lib/disk/file_chunks.ts";
import { tempFolder } from "../tools/folder.ts";

Deno.test("readUnlessKnown() returns the known array only for the same content", async () => {
  using folder = tempFolder();
  const path = folder.at("file");
  // It takes several chunks.
  const known = Uint8Array.from({ length: 200_000 }, (_, i) => i % 251);
  await Deno.writeFile(path, known);
  assert.equal(await readUnlessKnown(path, known), known);
  assert.deepEqual(await readUnlessKnown(path, undefined), known);

  const others = [
    known.with(0, 9),
    known.with(-1, 9),
    known.slice(0, -1),
    new Uint8Array([...known, 0]),
    new Uint8Array(),
  ];
  for (const other of others) {
    await Deno.writeFile(path, other);
    assert.deepEqual(await readUnlessKnown(path, known), other);
  }
  await Deno.remove(path);
  await assert.rejects(readUnlessKnown(path, known), Deno.errors.NotFound);
});
