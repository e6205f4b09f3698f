/** Embedded nodes with a snapshot. */

import "../net/timeouts.ts";
import assert from "node:assert/strict";
import { BindError } from "../../lib/net/bind.ts";
import { SerfNode } from "../../lib/api/serf_node.ts";
import type { SerfNodeOptions } from "../../lib/api/serf_node_options.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until, untilReleased } from "../tools/until.ts";
import { tempFolder } from "../tools/folder.ts";

const atLoopback = () =>
  ({ bind: freeAddress().text, profile: "local" }) as const;

function namesOf(node: SerfNode): string {
  return node.members({ status: "alive" }).map(({ name }) => name).join();
}

Deno.test("SerfNode rejoins from its snapshot after a crash, and after a leave only if told to", async () => {
  using folder = tempFolder();
  const path = folder.at("snapshot");
  await using peer = await SerfNode.start({ ...atLoopback(), name: "peer" });
  // At another address it could lose its name to the node that has just crashed.
  const own = atLoopback();
  const start = (options: SerfNodeOptions = {}) =>
    SerfNode.start({
      ...own,
      name: "us",
      snapshot: { path },
      logLevel: "INFO",
      ...options,
    });
  const first = await start();
  await first.join(peer.address);
  // A shutdown without a leave is all that others see of a crash.
  await first.shutdown();
  assert.match(
    Deno.readTextFileSync(path),
    /^alive: us .*\n# details: .*\n# owner: "us"\nalive: peer /,
  );

  const again = await start();
  await until("the peer", () => namesOf(again) === "peer,us");
  await again[Symbol.asyncDispose]();
  assert.match(Deno.readTextFileSync(path), /\nleave\nclock: \d+\n$/);

  const log: string[] = [];
  const alone = await start({ onLog: (_, text) => log.push(text) });
  await alone.shutdown();
  assert.ok(!log.some((line) => line.includes("re-join")), log.join("\n"));

  const back = await start({ snapshot: { path, rejoinAfterLeave: true } });
  await until("the peer", () => namesOf(back) === "peer,us");
  await back.shutdown();
});

Deno.test("SerfNode with seeds gets what it has missed, and nothing from before its first start", async () => {
  using folder = tempFolder();
  const path = folder.at("snapshot");
  await using peer = await SerfNode.start({ ...atLoopback(), name: "peer" });
  peer.userEvent("old");
  const own = atLoopback();
  /** The events of one run, until the last one. */
  const run = async (last: string) => {
    const node = await SerfNode.start({
      ...own,
      name: "us",
      snapshot: { path },
      seeds: [peer.address],
    });
    const heard: string[] = [];
    const listening = (async () => {
      for await (const event of node.events({ types: ["user"] })) {
        if (event.type === "user") heard.push(event.name);
      }
    })();
    await until("the peer", () => namesOf(node) === "peer,us");
    await until("the node", () => namesOf(peer) === "peer,us");
    peer.userEvent(last);
    await until(last, () => heard.includes(last));
    await node.shutdown();
    await listening;
    return heard;
  };
  assert.deepEqual(await run("first"), ["first"]);
  peer.userEvent("missed");
  assert.deepEqual(await run("second"), ["missed", "second"]);
});

Deno.test("SerfNode.start() closes the snapshot when it fails", async () => {
  using folder = tempFolder();
  const path = folder.at("snapshot");
  const taken = await SerfNode.start({ ...atLoopback(), name: "taken" });
  const start = (options: SerfNodeOptions) =>
    SerfNode.start({ ...atLoopback(), snapshot: { path }, ...options });
  try {
    await assert.rejects(start({ bind: taken.address }), BindError);
    await untilReleased(path);
    const tags = { long: "x".repeat(600) };
    await assert.rejects(start({ tags }), RangeError);
    await untilReleased(path);
    await assert.rejects(start({ snapshot: { path: `${path}/x` } }), {
      name: "SnapshotError",
      message: `failed to open snapshot: open ${path}/x: not a directory`,
    });
  } finally {
    await taken.shutdown();
  }
});
