/** The DNS port of an agent: what it follows, whom it tells, and what it refuses. */

import assert from "node:assert/strict";
import { OpenParts } from "../../../lib/agent/open_parts.ts";
import { answers } from "../../tools/dns/answers.ts";
import { DnsCluster } from "./cluster.ts";
import { question, read } from "../../tools/dns/dns_packet.ts";
import { until } from "../../tools/until.ts";
import { readSettings } from "../../agent/read_settings.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import { lacksMoreLoopbacks } from "../../tools/programs.ts";

/** What the port answers, as `short` does. */
async function ask(
  { dns: { at } }: DnsCluster,
  name: string,
  type: string,
): Promise<string> {
  using conn = await Deno.connect({ hostname: at.host, port: at.port });
  const packet = question(name, type);
  await conn.write(Uint8Array.of(0, packet.length));
  await conn.write(packet);
  const bytes = new Uint8Array(65_535);
  let filled = 0;
  while (filled < 2 || filled < 2 + (bytes[0]! << 8 | bytes[1]!)) {
    filled += await conn.read(bytes.subarray(filled)) ?? NaN;
  }
  return answers(read(bytes.subarray(2, filled)));
}

Deno.test(
  "the DNS port waits for the cluster, and keeps a last server until any view releases it",
  {
    ignore: lacksMoreLoopbacks(),
  },
  async () => {
    // A third member must be left to confirm the failure, or it takes long.
    const settings = { expect: 2 };
    await using cluster = await DnsCluster.start(settings);
    assert.equal(await ask(cluster, "web.role.serf", "A"), "SERVFAIL");
    const seeds = await ask(cluster, "_serf._udp.serf", "SRV");
    assert.match(seeds, /^SRV 0 0 \d+ first.node.serf$/);
    await cluster.join(2);
    const { agent } = await cluster.join(3, { role: "mail" });
    const address = () => ask(cluster, "mail.role.serf", "A");
    await until(
      "it has an address",
      async () => await address() === "A 127.0.0.3",
    );
    const tags = new Map([["role", "mail"]]);
    const view = await cluster.first.agent.views.open({ tags });
    await agent.shutdown();
    await until("the view is held", () => view.published.held !== undefined);
    assert.equal(await address(), "A 127.0.0.3");
    view.release();
    view.close();
    assert.equal(await address(), "no records");
    assert.equal(await ask(cluster, "db.role.serf", "A"), "NXDOMAIN");
  },
);

Deno.test("secondaries are told of changes until they confirm it", {
  ignore: lacksMoreLoopbacks(),
}, async () => {
  using ends = new DisposableStack();
  const secondary = Deno.listenDatagram({
    transport: "udp",
    hostname: "127.0.0.1",
    port: 0,
  });
  ends.defer(() => secondary.close());
  const { port } = secondary.addr as Deno.NetAddr;
  await using cluster = await DnsCluster.start({
    dnsNotify: [`127.0.0.1:${port}`],
  });
  const next = async () => {
    let [bytes, from] = await secondary.receive();
    // It is asked for its serial with each attempt, because it does not answer.
    while (read(bytes).opcode === "QUERY") {
      [bytes, from] = await secondary.receive();
    }
    const { id, opcode, answers: [soa] } = read(bytes);
    assert.equal(opcode, "NOTIFY");
    bytes[2]! |= 0x80;
    const confirm = () => secondary.send(bytes, from);
    return { id, serial: soa?.data.serial as number, confirm };
  };
  const first = await next();
  // Each has another number of 65,536, so the second may have that of the first.
  let again = await next();
  while (again.id === first.id) again = await next();
  assert.equal(again.serial, first.serial);
  await again.confirm();
  await cluster.join(2);
  let later = await next();
  while (later.serial === first.serial) later = await next();
  assert.ok(later.serial > first.serial);
  await later.confirm();
});

Deno.test("wrong settings of the DNS port name the error", async () => {
  await using cluster = await DnsCluster.start();
  await using agent = await TestAgent.start("n1");
  const { port } = cluster.dns.at;
  const invalidSettings = [
    [{ dnsAddr: "127.0.0.1" }, /missing port in address/],
    [{ dnsAddr: `127.0.0.1:${port}` }, /bind: address already in use/],
    [{ dnsDomain: "a..b" }, /'a..b' is not a domain/],
    [{ dnsTransfer: ["ns1"] }, /'ns1' is neither an IP address nor a network/],
    [{ dnsNotify: ["ns1:53"] }, /'ns1:53' is not an IP address/],
  ] as const;
  for (const [layer, message] of invalidSettings) {
    const layers = [{ dnsAddr: "127.0.0.1:0", ...layer }];
    const settings = await readSettings(layers, { hostname: () => "n1" });
    await using ends = new AsyncDisposableStack();
    const opened = new OpenParts().open("ports", agent.agent, settings, ends);
    await assert.rejects(opened, { name: "AgentStartError", message });
  }
});
