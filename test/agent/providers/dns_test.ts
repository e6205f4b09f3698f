/** DNS seeds against a stub name server, so that this file also runs where BIND is missing. */

import assert from "node:assert/strict";
import { resolveProviderSeed } from "../../../lib/agent/providers/resolve.ts";
import { read, response } from "../../tools/dns/dns_packet.ts";

/** Resolves an SRV record with this target. Every host name has the address 127.0.0.2. */
async function resolveSrv(target: string): Promise<readonly string[]> {
  const socket = Deno.listenDatagram({
    transport: "udp",
    hostname: "127.0.0.1",
    port: 0,
  });
  const records = [
    { type: "SRV", data: { target, port: 7001 } },
    { type: "A", data: "127.0.0.2" },
  ];
  const serve = async (): Promise<void> => {
    for await (const [bytes, from] of socket) {
      const query = read(bytes);
      const { name, type } = query.questions[0] ?? assert.fail();
      const answers = records.filter((record) => record.type === type)
        .map((record) => ({ name, ...record }));
      await socket.send(response(query, answers), from);
    }
  };
  const served = serve();
  try {
    const { port } = socket.addr as Deno.NetAddr;
    return await resolveProviderSeed(
      `srv:_serf._udp.example.com@127.0.0.1:${port}`,
      {
        defaultPort: 7946,
        signal: new AbortController().signal,
      },
    );
  } finally {
    socket.close();
    await served;
  }
}

Deno.test("the SRV target . means that there is no such service", async () => {
  assert.deepEqual(await resolveSrv("n1.example.com"), ["127.0.0.2:7001"]);
  await assert.rejects(resolveSrv("."), /has no SRV records/);
});
