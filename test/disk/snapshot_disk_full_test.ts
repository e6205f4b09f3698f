/**
 * The snapshot on a full disk, which is compacted in place. The tests cut the power and kill the
 * agent at each step of that, and look at the file that remains.
 */

import assert from "node:assert/strict";
import { readSnapshot } from "../../lib/serf/snapshot/file.ts";
import {
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

const DIRECTORY = "/run/serf";
const SNAPSHOT = `${DIRECTORY}/snapshot`;
/** A disk writes this much completely or not at all. */
const SECTOR_BYTES = 512;
const BLOCK_BYTES = 4_096;

/** Starts two members. The disk of `b` is full, and its snapshot has room for few more lines. */
async function startFull(cluster: VirtualCluster): Promise<void> {
  const [, b] = await cluster.start(["a", "b"], {
    snapshot_path: SNAPSHOT,
    event_handlers: ["user:reboot=reboot"],
  });
  await cluster.spread();
  await b.stop("SIGKILL");
  const lines = b.disk.readText(SNAPSHOT) + "query-clock: 0\n".repeat(600);
  const end = lines.lastIndexOf("\n", 2 * BLOCK_BYTES - 500) + 1;
  b.disk.writeText(SNAPSHOT, lines.slice(0, end));
  b.disk.fullDirectory = DIRECTORY;
  await b.restart();
  await cluster.spread();
}

/** Sends events whose clocks fill the last block of the snapshot. */
async function sendMany(sender: VirtualMember): Promise<void> {
  for (let i = 0; i < 40; i++) {
    await sender.serf("event", "-coalesce=false", `load${i}`);
  }
}

testVirtual(
  "an event runs once on a full disk, although it kills the agent",
  async (cluster) => {
    let runs = 0;
    cluster.install("reboot", (_, { name, agent }) => {
      if (name === "b" && ++runs === 1) agent.signal("SIGKILL");
      return 0;
    });
    await startFull(cluster);
    const b = cluster.at("b");
    await sendMany(b);
    await b.serf("event", "-coalesce=false", "reboot");
    await cluster.until("it has run", () => runs === 1);
    await cluster.at("a").serf("event", "-coalesce=false", "other");
    for (let i = 0; i < 2; i++) {
      await b.restart({ start_join: [] });
      await cluster.pause(60_000);
    }
    assert.equal(runs, 1);
    assert.doesNotMatch(b.log, /Compaction failed|Unrecognized|damaged/);
  },
);

/** The files that a crash can leave: any of the changed sectors are new, and either length counts. */
function imagesBetween(before: Uint8Array, after: Uint8Array): Uint8Array[] {
  let images = [before];
  for (let at = 0; at < after.length; at += SECTOR_BYTES) {
    const sector = after.subarray(at, at + SECTOR_BYTES);
    if (sector.every((byte, i) => byte === before[at + i])) continue;
    images = images.flatMap((image) => {
      const changed = new Uint8Array(
        Math.max(image.length, at + sector.length),
      );
      changed.set(image);
      changed.set(sector, at);
      return [image, changed];
    });
  }
  return images.flatMap((image) => [image, image.subarray(0, after.length)]);
}

testVirtual(
  "no crash during a compaction in place loses a member or a clock",
  async (cluster) => {
    await startFull(cluster);
    const { disk } = cluster.at("b");
    const stateOf = (bytes: Uint8Array) =>
      readSnapshot(bytes, { rejoinAfterLeave: false });
    const steps: (readonly [flushed: Uint8Array, now: Uint8Array])[] = [];
    const open = disk.open.bind(disk);
    disk.open = (path, options) => {
      const file = open(path, options);
      if (path !== SNAPSHOT || !options?.write) return file;
      let flushed = disk.read(path);
      const [write, truncate, stat] = [file.write, file.truncate, file.stat];
      file.write = (bytes) => {
        const count = write.call(file, bytes);
        steps.push([flushed, disk.read(path)]);
        return count;
      };
      file.truncate = (length) => {
        truncate.call(file, length);
        steps.push([flushed, disk.read(path)]);
      };
      // A flush of the virtual disk calls this.
      file.stat = () => {
        flushed = disk.read(path);
        return stat.call(file);
      };
      return file;
    };
    await sendMany(cluster.at("b"));
    assert.ok(steps.some(([flushed, now]) => now.length < flushed.length / 2));
    for (const [flushed, now] of steps) {
      const old = stateOf(flushed);
      for (const image of imagesBetween(flushed, now)) {
        const { members, eventClock, clock, complaints } = stateOf(image);
        assert.deepEqual([...members.keys()].sort(), ["a", "b"]);
        assert.ok(eventClock >= old.eventClock && clock >= old.clock);
        assert.deepEqual(complaints, []);
      }
    }
  },
);
