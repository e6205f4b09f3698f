/**
 * Watch connections on real sockets. `test/swim/crashes/watch_connections_test.ts` tests their
 * rules.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { PROFILES } from "../../lib/swim/config.ts";
import { encodeStreamMessage } from "../../lib/wire/stream_frame.ts";
import { until } from "../tools/until.ts";
import { Node } from "./driver_node.ts";

/** Holds a watch connection in the name of another node, as its process does. */
async function watchOf(name: string, to: Node): Promise<Deno.TcpConn> {
  const { host: hostname, port } = to.driver.bound;
  const conn = await Deno.connect({ hostname, port });
  await conn.write(encodeStreamMessage({
    kind: "ping",
    seqNo: 1,
    node: "",
    sourceAddr: EMPTY_BYTES,
    sourcePort: 0,
    sourceNode: name,
    hold: true,
  }));
  // The ack says that the watch connection is held.
  assert.ok((await conn.read(new Uint8Array(512)) ?? 0) > 0);
  return conn;
}

Deno.test("a watch connection closes without a goodbye if its process ends, but not in a shutdown", async () => {
  // With the local profile, a stall of one second would time out a connection.
  await using a = new Node("a", { profile: PROFILES.wan });
  await using b = new Node("b", { profile: PROFILES.wan });
  await b.join(a.address);
  const { linesClosed, tcpAccept } = a.driver.engine.swim.metrics;
  await until("the join and b's watch connection", () => tcpAccept.value >= 2);
  // After another round trip, a has read b's request, which would otherwise replace ours.
  await b.join(a.address);
  await until("two watch connections", () => a.driver.streamCount === 2);

  const watch = await watchOf("b", a);
  assert.equal(linesClosed.value, 0);
  watch.close();
  await until("the closed watch connection", () => linesClosed.value === 1);

  b.driver.shutdown();
  await until("no watch connection", () => a.driver.streamCount === 0);
  assert.equal(linesClosed.value, 1);
});
