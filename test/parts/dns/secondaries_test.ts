/** Transfers to many secondaries at once, and to slow ones. */

import assert from "node:assert/strict";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import { Transfers } from "../../../lib/parts/dns/secondaries.ts";
import { HeldClock } from "../../net/held_clock.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { question } from "../../tools/dns/dns_packet.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import { pause } from "../../tools/until.ts";

const WEB = { role: "web", port: "80" };
const ZONE = zoneOf(
  Array.from({ length: 600 }, (_, i) => viewMember(`n${i}`, WEB)),
);
const QUERY = decodeQuery(question("serf", "AXFR")) as DnsQuery;

Deno.test("between packets, the agent does its other work", async () => {
  using clock = new HeldClock();
  const transfers = new Transfers();
  /** For each packet, how many had been sent when the runtime next ran a timer. */
  const sent: Promise<number>[] = [];
  const take = async () => {
    for await (const _ of transfers.send(QUERY, 0, () => ZONE, () => false)) {
      // Each packet takes longer than a turn of the scheduler.
      clock.pass(6);
      sent.push(pause(0).then(() => sent.length));
    }
  };
  await Promise.all([take(), take(), take()]);
  assert.ok(sent.length > 15);
  assert.deepEqual(await Promise.all(sent), sent.map((_, i) => i + 1));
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
