/** DNS seeds against a stub name server, so that this file also runs where BIND is missing. */

import assert from "node:assert/strict";
import { resolveProviderSeed } from "../../../lib/agent/providers/resolve.ts";
import { read, response } from "../../tools/dns/dns_packet.ts";

const SERVICE = "_serf._udp.example.com";

/**
 * Resolves an SRV record with this target. Every host name has the address 127.0.0.2.
 *
 * @param aliases the target of each CNAME record, by its name
 */
async function resolveSrv(
  target: string,
  aliases: Readonly<Record<string, string>> = {},
): Promise<readonly string[]> {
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
      const alias = aliases[name];
      const exists = alias !== name &&
        name.startsWith("_") === (type === "SRV");
      const answers = [
        ...alias ? [{ name, type: "CNAME", data: alias }] : [],
        ...records.filter((record) => record.type === type && exists)
          .map((record) => ({ name: alias ?? name, ...record })),
      ];
      await socket.send(response(query, answers), from);
    }
  };
  const served = serve();
  try {
    const { port } = socket.addr as Deno.NetAddr;
    return await resolveProviderSeed(
      `srv:${SERVICE}@127.0.0.1:${port}`,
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

Deno.test("an SRV target may have an underscore", async () => {
  for (const target of ["web_1.node.serf", "a.b_c.serf"]) {
    assert.deepEqual(await resolveSrv(target), ["127.0.0.2:7001"]);
  }
});

Deno.test("the name of SRV records may be an alias, but not of itself", async () => {
  const viaAlias = (alias: string) =>
    resolveSrv("n1.example.com", { [SERVICE]: alias });
  assert.deepEqual(await viaAlias("_serf._udp.example.org"), [
    "127.0.0.2:7001",
  ]);
  await assert.rejects(viaAlias(SERVICE), /SRV/);
});
