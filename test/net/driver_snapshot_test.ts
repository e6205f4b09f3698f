/** Drivers with a snapshot. */

import assert from "node:assert/strict";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import type { SnapshotDisk } from "../../lib/disk/snapshot_disk.ts";
import { SnapshotStore } from "../../lib/disk/snapshot_store.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { readSnapshot } from "../../lib/serf/snapshot/file.ts";
import { tempFolder } from "../tools/folder.ts";
import { until, untilReleased } from "../tools/until.ts";
import { Node } from "./driver_node.ts";
import "./timeouts.ts";

Deno.test("NodeDriver notes an event or a query before anybody hears of it", async () => {
  using folder = tempFolder();
  const path = folder.at("snapshot");
  const snapshot = await SnapshotStore.open(path, { rejoinAfterLeave: false });
  const noted: string[] = [];
  const onEvent = (event: SerfEvent) => {
    if (event.type !== "user" && event.type !== "query") return;
    const clock = event.type === "user" ? "event-clock" : "query-clock";
    const text = Deno.readTextFileSync(path);
    if (text.endsWith(`\n${clock}: ${event.ltime}\n`)) noted.push(event.name);
  };
  await using a = new Node("a");
  const b = new Node("b", { snapshot, onEvent });
  await b.join(a.address);
  a.userEvent("restart");
  await until("the event", () => b.events.includes("user restart "));
  a.driver.query({ name: "reboot" }, { onReply: () => {}, onDone: () => {} });
  await until("the query", () => b.events.includes("query reboot"));
  assert.deepEqual(noted, ["restart", "reboot"]);
  await b.driver.shutdown();
});

Deno.test("NodeDriver keeps gossiping while the disk stalls", async () => {
  const stall = Promise.withResolvers<void>();
  let text = "";
  const write = async (contents: Uint8Array) => {
    await stall.promise;
    text += utf8Text(contents);
  };
  const disk: SnapshotDisk = {
    append: write,
    replace: write,
    close: () => {},
    sync: () => stall.promise,
    change: () => Promise.resolve(undefined),
  };
  const restored = readSnapshot(utf8Bytes(""), { rejoinAfterLeave: false });
  await using a = new Node("a");
  const b = new Node("b", { snapshot: new SnapshotStore(disk, restored, {}) });
  await b.join(a.address);
  await a.sees("a alive", "b alive");
  for (const name of ["one", "two"]) {
    a.userEvent(name);
    await until(name, () => b.events.includes(`user ${name} `));
  }
  await b.leave();
  await a.sees("a alive", "b left");
  assert.equal(text, "");
  stall.resolve();
  await b.driver.shutdown();
  assert.match(
    text,
    /^alive: b .*\n# details: .*\n# owner: "b"\nalive: a .*\n(.*\n)*leave\nclock: \d+\n$/,
  );
});

Deno.test("NodeDriver completes its snapshot when it loses its name", async () => {
  using folder = tempFolder();
  const path = folder.at("snapshot");
  await using a = new Node("a");
  await using b = new Node("b");
  await b.join(a.address);
  const snapshot = await SnapshotStore.open(path, { rejoinAfterLeave: false });
  const lost = Promise.withResolvers<void>();
  const impostor = new Node("b", { snapshot, onNameLost: lost.resolve });
  await impostor.join(a.address);
  await lost.promise;
  // Nobody has to call `shutdown` for that.
  await untilReleased(path);
  const text = Deno.readTextFileSync(path);
  assert.match(text, /^alive: b .*\n(.*\n)*alive: a .*\n(.*\n)*$/);
  assert.deepEqual(
    impostor.log.filter((line) => line.includes("snapshot")),
    [],
  );
});

Deno.test("NodeDriver rewrites a snapshot that another program has changed", async () => {
  using folder = tempFolder({ "state/snapshot": "" });
  const path = folder.at("state/snapshot");
  const name = await Deno.realPath(path);
  const read = () => Deno.readTextFile(path).catch(() => "");
  const snapshot = await SnapshotStore.open(path, {
    rejoinAfterLeave: false,
    intervalMs: 20,
  });
  await using a = new Node("a", { snapshot });
  let events = 0n;
  const send = () => {
    events++;
    a.userEvent("e");
  };
  // The clock of user events says how many there were.
  const isWhole = async () => {
    const bytes = utf8Bytes(await read());
    const { members, eventClock } = readSnapshot(bytes, {
      rejoinAfterLeave: false,
    });
    return members.has("a") && members.size === 1 && eventClock === events;
  };
  const doings: [string, () => Promise<void>][] = [
    ["was deleted", () => Deno.remove(path)],
    ["was replaced by another file", async () => {
      await Deno.writeTextFile(`${path}.old`, await read());
      await Deno.rename(`${path}.old`, path);
    }],
    ["was changed by another program", () => Deno.truncate(path, 5)],
    [
      "was changed by another program",
      () => Deno.writeTextFile(path, "alive: x 1.1.1.1:1\n", { append: true }),
    ],
  ];
  send();
  await until("the file is there", isWhole);
  for (const [what, doIt] of doings) {
    // With something to write, and with nothing.
    for (const isQuiet of [false, true]) {
      const line = `[WARN] serf: Snapshot ${name} ${what}, rewriting it`;
      const told = () => a.log.filter((each) => each === line).length;
      const before = told();
      // What follows at once on the last one is put right without the line.
      await until(line, async () => {
        await doIt();
        if (!isQuiet) send();
        await until(`what ${what} is whole`, isWhole);
        return told() > before;
      });
    }
  }
  // The directory goes, too, and comes back. It is moved: the node may be writing a file
  // into it, so that it could not be removed.
  await Deno.rename(folder.at("state"), folder.at("moved"));
  await until(
    "it fails",
    () => a.log.some((line) => /failed to install new snapshot/.test(line)),
  );
  await Deno.mkdir(folder.at("state"));
  await until("it is whole again", isWhole);
  await a.driver.shutdown();
});
