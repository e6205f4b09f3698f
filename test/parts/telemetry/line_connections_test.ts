/** Real sockets on loopback, with a fake resolver. */

import assert from "node:assert/strict";
import {
  openDatagrams,
  openStream,
} from "../../../lib/parts/telemetry/line_connections.ts";

for (const open of [openDatagrams, openStream]) {
  Deno.test(`${open.name}() notices when the receiver's name loses its address`, async () => {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const { port } = listener.addr;
    let ips: readonly string[] | undefined = ["127.0.0.1"];
    const lookup = () =>
      ips ? Promise.resolve(ips) : Promise.reject(new Error("no answer"));
    const named = await open(`metrics.test:${port}`, lookup);
    const unnamed = await open(`:${port}`, lookup);
    try {
      for (
        const [now, hasMoved] of [
          [["127.0.0.1"], false],
          [["127.0.0.2", "127.0.0.1"], false],
          [undefined, false],
          [["127.0.0.2"], true],
          [["::1"], true],
        ] as const
      ) {
        ips = now;
        assert.equal(await named.hasMoved(), hasMoved, `${now}`);
        assert.equal(await unnamed.hasMoved(), false);
      }
    } finally {
      for (const connection of [named, unnamed]) {
        connection.close();
        await connection.ended;
      }
    }
  });
}
