/** Two agents with the same files. */

import assert from "node:assert/strict";
import {
  holderOf,
  lockPathInDirectory,
  takeLock,
} from "../../lib/disk/file_lock.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { until } from "../tools/until.ts";
import { TestAgent } from "./test_agent.ts";

const BY_A = `is in use by the agent "a" (process ${Deno.pid})`;
const [OLD_KEY, NEW_KEY] = [16, 32].map((bytes) =>
  new Uint8Array(bytes).fill(bytes).toBase64()
) as [string, string];

function allKeptIn({ at }: Folder) {
  return {
    snapshotPath: at("snapshot"),
    eventLog: at("events"),
    bodiesDir: at("bodies"),
    bodiesPort: freeAddress().port,
    tagsFile: at("tags"),
  };
}

function failsWith(text: string): (error: Error) => boolean {
  return ({ message }) => {
    assert.ok(message.includes(text), message);
    return true;
  };
}

Deno.test("a second start names the running agent, and begins no run in its event log", async () => {
  using folder = tempFolder();
  const layer = { ...allKeptIn(folder), bind: freeAddress().text };
  {
    await using _a = await TestAgent.start("a", layer);
    const runs = folder.read("events/runs");
    await assert.rejects(
      TestAgent.start("a", layer),
      failsWith(`address already in use\n    ${layer.snapshotPath} ${BY_A}`),
    );
    const names = ["snapshotPath", "eventLog", "bodiesDir"] as const;
    await Promise.all(names.map((name) =>
      assert.rejects(
        TestAgent.start("b", { [name]: layer[name] }),
        failsWith(`${layer[name]} ${BY_A}`),
      )
    ));
    assert.equal(folder.read("events/runs"), runs);
  }
  const names = [...Deno.readDirSync(folder.path)].map(({ name }) => name);
  assert.deepEqual(names.sort(), ["bodies", "events", "snapshot"]);
});

Deno.test("a start that fails at any port writes nothing", async (t) => {
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (const name of ["bind", "rpcAddr", "httpAddr", "dnsAddr"]) {
    await t.step(name, async () => {
      using folder = tempFolder();
      const address = `127.0.0.1:${taken.addr.port}`;
      await assert.rejects(
        TestAgent.start("a", { ...allKeptIn(folder), [name]: address }),
        /address already in use$/,
      );
      assert.deepEqual([...Deno.readDirSync(folder.path)], []);
    });
  }
});

Deno.test("an embedded node, which locks the snapshot itself, is noticed", async () => {
  using folder = tempFolder({ snapshot: "clock: 4\nalive: b" });
  const snapshotPath = folder.at("snapshot");
  {
    using file = await Deno.open(snapshotPath, { append: true, read: true });
    await file.lock(true);
    await assert.rejects(
      TestAgent.start("a", { snapshotPath }),
      /in use by another process, such as a program that embeds a node$/,
    );
  }
  assert.equal(folder.read("snapshot"), "clock: 4\nalive: b");
});

Deno.test("one directory can have the event log and the bodies of an agent, which starts without a lock, too", async () => {
  using folder = tempFolder({ "snapshot.serf-lock/obstacle": "" });
  const { path } = folder;
  const layer = { ...allKeptIn(folder), eventLog: path, bodiesDir: path };
  await using a = await TestAgent.start("a", layer);
  const warnings = a.lines.filter((line) => line.includes("Cannot lock"));
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /Cannot lock .*snapshot: lock /);
});

Deno.test("a lock that could not be made, or was deleted, is taken again", async () => {
  using folder = tempFolder({ "snapshot.serf-lock/obstacle": "" });
  const layer = allKeptIn(folder);
  await using a = await TestAgent.start("a", layer);
  const locks = [
    folder.at("snapshot.serf-lock"),
    lockPathInDirectory(layer.eventLog, "event-log"),
    lockPathInDirectory(layer.bodiesDir, "bodies"),
  ] as const;
  for (const path of [locks[0], locks[1], layer.bodiesDir]) {
    Deno.removeSync(path, { recursive: true });
  }
  for (const path of locks) {
    await until(path, async () => await holderOf(path) !== undefined);
  }

  // Another process may be faster, which the log then says.
  const rival = folder.at("rival");
  const result = await takeLock(rival, { holder: "a rival", waitMs: 0 });
  assert.ok(result.is === "ours");
  await using _lock = result.lock;
  Deno.renameSync(rival, locks[1]);
  const warning = `${layer.eventLog} is in use by a rival`;
  await until(warning, () => a.lines.some((line) => line.includes(warning)));
});

Deno.test("an agent whose lock of the tags file was deleted does not write beside the new owner", async () => {
  using folder = tempFolder({ tags: "{}" });
  const tagsFile = folder.at("tags");
  await using b = await TestAgent.start("b", { tagsFile });
  Deno.removeSync(`${tagsFile}.serf-lock`);
  await using _a = await TestAgent.start("a", { tagsFile });
  using client = await b.connect();
  await assert.rejects(client.changeTags({ set: { x: "1" } }), failsWith(BY_A));
});

Deno.test("a second agent reads a tags file, and changes it only when the first has ended", async () => {
  using folder = tempFolder({ tags: '{"role":"web"}' });
  const tagsFile = folder.at("tags");
  await using a = await TestAgent.start("a", { tagsFile });
  await using b = await TestAgent.start("b", { tagsFile });
  assert.ok(b.lines.some((line) => line.includes(`${tagsFile} ${BY_A}`)));
  using client = await b.connect();
  await client.changeTags({ set: { role: "web" } });
  const change = () => client.changeTags({ set: { role: "db" } });
  await assert.rejects(change(), failsWith(BY_A));
  assert.equal(folder.read("tags"), '{"role":"web"}');
  await a.agent.shutdown();
  await change();
  assert.deepEqual(JSON.parse(folder.read("tags")), { role: "db" });
});

Deno.test("agents with one keyring file change keys together, but not alone", async () => {
  using folder = tempFolder({ keys: JSON.stringify([OLD_KEY]) });
  const keyringFile = folder.at("keys");
  await using a = await TestAgent.start("a", { keyringFile });
  await using b = await TestAgent.start("b", { keyringFile });
  assert.ok(b.lines.some((line) => line.includes(`${keyringFile} ${BY_A}`)));
  using ofA = await a.connect();
  using ofB = await b.connect();
  await assert.rejects(ofB.installKey(NEW_KEY), { name: "KeyError" });
  assert.deepEqual(JSON.parse(folder.read("keys")), [OLD_KEY]);
  await ofA.installKey(NEW_KEY);
  await ofB.installKey(NEW_KEY);
  assert.deepEqual(JSON.parse(folder.read("keys")), [OLD_KEY, NEW_KEY]);
});

Deno.test("an agent with a shared keyring file saves its keys once it has its own, as advised", async () => {
  const ring = JSON.stringify([OLD_KEY]);
  using folder = tempFolder({ keys: ring, own: ring });
  const keyringFile = folder.at("keys");
  await using _a = await TestAgent.start("a", { keyringFile });
  {
    await using b = await TestAgent.start("b", { keyringFile });
    assert.match(b.lines.join("\n"), /Give each agent its own file/);
  }
  await using b = await TestAgent.start("b", { keyringFile: folder.at("own") });
  using client = await b.connect();
  await client.installKey(NEW_KEY);
  assert.deepEqual(JSON.parse(folder.read("own")), [OLD_KEY, NEW_KEY]);
  assert.equal(folder.read("keys"), ring);
});
