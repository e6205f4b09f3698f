import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { Notifier } from "../../../lib/parts/dns/secondaries.ts";
import { answerQuery } from "../../../lib/parts/dns/answer.ts";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { until } from "../../tools/until.ts";

Deno.test("only a confirmation keeps a secondary from being told", async () => {
  const sent: Uint8Array[] = [];
  const notifier = new Notifier({
    secondaries: ["10.0.0.53:53"],
    random: new Random(1),
    zone: () => zoneOf([]),
    send: (_, bytes) => void sent.push(bytes),
    onSilent: () => {},
    onSerial: () => {},
  });
  notifier.zoneChanged();
  // Anyone can forge the address of a packet.
  notifier.handlePacket("10.0.0.53:53", Uint8Array.of(0));
  await until("the news", () => sent.length > 0);
  notifier.close();
});

Deno.test("only the answer of a secondary tells its serial, and only once", async () => {
  const sent: Uint8Array[] = [];
  const serials: number[] = [];
  const notifier = new Notifier({
    secondaries: ["10.0.0.53:53"],
    random: new Random(1),
    zone: () => zoneOf([]),
    send: (_, bytes) => void sent.push(bytes),
    onSilent: () => {},
    onSerial: (serial) => serials.push(serial),
  });
  notifier.zoneChanged();
  await until("the question", () => sent.length > 0);
  notifier.close();
  const query = decodeQuery(sent.at(-2) as Uint8Array) as DnsQuery;
  const answer = (id: number, serial: number) =>
    answerQuery({ ...query, id }, zoneOf([], { serial }), {
      bytesMax: 512,
      isTcp: false,
    }, new Random(1));
  notifier.handlePacket("10.0.0.54:53", answer(query.id, 1));
  notifier.handlePacket("10.0.0.53:53", answer(query.id ^ 1, 2));
  notifier.handlePacket("10.0.0.53:53", answer(query.id, 4_000_000_000));
  notifier.handlePacket("10.0.0.53:53", answer(query.id, 3));
  assert.deepEqual(serials, [4_000_000_000]);
});
