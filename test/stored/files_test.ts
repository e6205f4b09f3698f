/**
 * Each file that an agent keeps gives back what was written to it, for any text and any bytes.
 *
 * The event log, with its runs and cursors, is in `event_log_test.ts`, and the tokens file in
 * `test/access/access_file_test.ts`. A lone surrogate is no text: a format may give it back as
 * U+FFFD, as gossip does.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { DrainFile } from "../../lib/agent/tags/drain_file.ts";
import { readTagsFile, writeTagsFile } from "../../lib/agent/tags/tags_file.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import {
  readKeyringFile,
  writeKeyringFile,
} from "../../lib/access/keyring_file.ts";
import { FILE_METRICS } from "../../lib/parts/pushed_files/metrics.ts";
import { encodeStoredTable } from "../../lib/parts/pushed_files/pushed_table.ts";
import { FileStore } from "../../lib/parts/pushed_files/store.ts";
import { viewMemberOf } from "../../lib/views/member.ts";
import { ServerStore } from "../../lib/views/server_store.ts";
import { decodeRecord, encodeRecord } from "../../lib/serf/query/key_record.ts";
import { ANY_BYTES, ANY_TEXT, fc } from "../properties.ts";
import { Life, readText } from "../tools/serf/snapshots.ts";
import { member } from "../tools/fake_agent.ts";
import { RULES } from "../tools/views/cluster.ts";
import { tempFolder } from "../tools/folder.ts";

/** Each case waits for the disk. */
const FEW_RUNS = { numRuns: 30 };
const PLAIN = { noNullPrototype: true };
const COUNT = fc.maxSafeNat();

/** Texts that stay different when their lone surrogates are replaced. */
const NAMES = fc.uniqueArray(ANY_TEXT, {
  selector: (text) => text.toWellFormed(),
});

function hexText(bytes: number): fc.Arbitrary<string> {
  return fc.uint8Array({ minLength: bytes, maxLength: bytes })
    .map((value) => value.toHex());
}

Deno.test("the snapshot gives back members of any name that fits into a line", async () => {
  await fc.assert(fc.property(NAMES, fc.boolean(), (given, isCompacted) => {
    const names = given.map((name) => name.toWellFormed());
    const life = new Life("", isCompacted ? { compactBytesMin: 20 } : {});
    Object.assign(life.parts.core.dependencies, { wallMs: () => 1_000 });
    for (const name of names) life.member("member-join", name);
    const [alive, failed, left] = [0, 1, 2].map((rest) =>
      names.filter((_, i) => i % 3 === rest)
    ) as [string[], string[], string[]];
    for (const name of failed) life.member("member-failed", name);
    for (const name of left) life.member("member-leave", name);
    const restored = readText(life.text);
    // The format, which is HashiCorp's, has no escapes.
    const writable = (all: readonly string[]) =>
      new Set(all.filter((name) => !/[\n\0]/.test(name)));
    assert.deepEqual(new Set(restored.members.keys()), writable(alive));
    assert.deepEqual(new Set(restored.failed.keys()), writable(failed));
    assert.deepEqual(new Set(restored.left?.keys()), writable(left));
    assert.deepEqual(restored.complaints, []);
  }));
});

Deno.test("the drain file gives back any reason and any name of a rollout", async () => {
  const log = { log: (_level: string, text: string) => assert.fail(text) };
  const property = fc.property(
    ANY_TEXT,
    ANY_TEXT,
    async (reason, name) => {
      using folder = tempFolder();
      const first = await DrainFile.open(`${folder.path}/snapshot`, "a", log);
      const operator = { is: "ordered", reason, isInTagsFile: false } as const;
      await first.save({ operator, rollout: name });
      await first.close();
      const second = await DrainFile.open(`${folder.path}/snapshot`, "a", log);
      await second.close();
      assert.deepEqual(second.restored, {
        operator: { ...operator, reason: reason.toWellFormed() },
        rollout: name.toWellFormed(),
      });
    },
  );
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the file of servers gives back any names and tags", async () => {
  const property = fc.property(NAMES, async (names) => {
    using folder = tempFolder();
    const members = names.map((name) =>
      viewMemberOf(member(name, { tags: { [name]: name } }), 0)
    );
    const memory = new ServerStore({
      path: `${folder.path}/servers`,
      rules: RULES,
      members: () => members,
      wallMs: (nowMs) => nowMs,
      warn: assert.fail,
    });
    memory.saveSoon();
    await memory.close();
    const restored = await memory.read(0);
    assert.deepEqual(
      new Map(restored.map(({ name, tags }) => [name, tags])),
      new Map(members.map(({ name, tags }) => [name, tags])),
    );
  });
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the tags file gives back any tags", async () => {
  const property = fc.property(NAMES, ANY_TEXT, async (names, value) => {
    using folder = tempFolder();
    const path = `${folder.path}/tags`;
    await writeTagsFile(path, new Map(names.map((name) => [name, value])));
    assert.deepEqual(
      await readTagsFile(path, assert.fail),
      new Map(names.map((name) => [name.toWellFormed(), value.toWellFormed()])),
    );
  });
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the keyring file gives back any keys, in their order", async () => {
  const key = fc.constantFrom(16, 24, 32).chain(hexText);
  const keyring = fc.uniqueArray(key, { minLength: 1 });
  const property = fc.property(keyring, async (keys) => {
    using folder = tempFolder();
    const path = `${folder.path}/keyring`;
    await writeKeyringFile(path, keys.map((hex) => Uint8Array.fromHex(hex)));
    const restored = await readKeyringFile(path);
    assert.deepEqual(restored.map((each) => each.toHex()), keys);
  });
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the record of a key rotation gives back any rotation", async () => {
  const rotation = fc.record({
    revision: COUNT,
    to: hexText(8),
    from: fc.array(hexText(8), { maxLength: 16, size: "max" }),
    startedMs: COUNT,
    keepOldMs: COUNT,
    keepLeftMs: COUNT,
    isDone: fc.boolean(),
  }, PLAIN);
  await fc.assert(fc.property(rotation, (record) => {
    assert.deepEqual(decodeRecord(encodeRecord(record)), record);
  }));
});

Deno.test("the directory of pushed files gives back any content, and its versions", async () => {
  const names = fc.stringMatching(/^[\w.-]{1,64}$/);
  const times = fc.integer({ min: 2, max: 2 ** 42 });
  const metrics = new Metrics().of(FILE_METRICS);
  const property = fc.property(
    fc.tuple(names, ANY_BYTES, times, hexText(32), ANY_TEXT),
    async ([name, content, pushedMs, earlier, note]) => {
      using folder = tempFolder();
      const sha256 = createHash("sha256").update(content).digest("hex");
      const size = content.length;
      const before = [{ sha256: earlier, size, pushedMs: pushedMs - 1 }];
      const version = { name, sha256, size, pushedMs, before, more: { note } };
      const first = await FileStore.open(folder.path, () => true, metrics);
      {
        using file = await first.continue(sha256, size);
        await file.append(content);
        assert.ok(await file.finish());
      }
      await first.writePushedTable(encodeStoredTable([version], {}));
      const second = await FileStore.open(folder.path, () => true, metrics);
      assert.deepEqual(await second.read(sha256), content);
      assert.deepEqual(await second.readPushedTable(assert.fail), {
        versions: [version],
        last: {},
      });
    },
  );
  await fc.assert(property, FEW_RUNS);
});
