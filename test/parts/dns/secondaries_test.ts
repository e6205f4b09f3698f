/** Transfers to many secondaries at once, and to slow ones. */

import assert from "node:assert/strict";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import { Transfers } from "../../../lib/parts/dns/secondaries.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { question } from "../../tools/dns/dns_packet.ts";
import { viewMember } from "../../tools/fake_agent.ts";

const WEB = { role: "web", port: "80" };
const ZONE = zoneOf(
  Array.from({ length: 600 }, (_, i) => viewMember(`n${i}`, WEB)),
);
const QUERY = decodeQuery(question("serf", "AXFR")) as DnsQuery;

Deno.test("between packets, the agent does its other work", async () => {
  const transfers = new Transfers();
  /** How often the runtime has come to the end of what was to do. */
  let turns = 0;
  const timer = setInterval(() => turns++, 0);
  let packets = 0;
  const take = async () => {
    for await (const _ of transfers.send(QUERY, 0, () => ZONE, () => false)) {
      packets++;
    }
  };
  await Promise.all([take(), take(), take()]);
  clearInterval(timer);
  assert.ok(packets > 15);
  assert.ok(turns > packets / 2, `${turns} turns for ${packets} packets`);
});

Deno.test("ten transfers hold a zone, however many secondaries are slow", async () => {
  const transfers = new Transfers();
  let held = 0;
  const begin = () => {
    const zone = () => {
      held++;
      return ZONE;
    };
    return transfers.send(QUERY, 0, zone, () => false);
  };
  const slow = Array.from({ length: 10 }, begin);
  for (const each of slow) await each.next();
  const late = begin();
  const first = late.next();
  assert.equal(held, 10);
  await slow[0]?.return(undefined);
  assert.equal((await first).done, false);
  assert.equal(held, 11);
  await Promise.all([...slow, late].map((each) => each.return(undefined)));
});
