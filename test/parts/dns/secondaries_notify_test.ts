import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { Notifier } from "../../../lib/parts/dns/secondaries.ts";
import { answerQuery, ERROR } from "../../../lib/parts/dns/answer.ts";
import {
  decodeNotifyAnswer,
  decodeQuery,
  type DnsQuery,
} from "../../../lib/wire/dns/query.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { HeldTime } from "../../tools/held_time.ts";
import { until } from "../../tools/until.ts";

Deno.test("only a confirmation keeps a secondary from being told", async () => {
  const sent: Uint8Array[] = [];
  const notifier = new Notifier({
    secondaries: ["10.0.0.53:53"],
    random: new Random(1),
    zone: () => zoneOf([]),
    send: (_, bytes) => void sent.push(bytes),
    sources: () => [],
    onRefusing: () => {},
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
    sources: () => [],
    onRefusing: () => {},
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

/** A notifier whose secondary gives each notification the response code of `codeFor`, if any. */
class Exchange implements Disposable {
  readonly time = new HeldTime();
  readonly reports: string[] = [];
  readonly notifier: Notifier;
  codeFor: (source: string | undefined) => number | undefined = () =>
    ERROR.REFUSED;
  #sources: (string | undefined)[] = [];

  constructor(sources: readonly string[]) {
    this.notifier = new Notifier({
      secondaries: ["10.0.0.53:53"],
      random: new Random(1),
      zone: () => zoneOf([]),
      sources: () => sources,
      send: (to, bytes, source) => {
        const answer = bytes.slice();
        const code = this.codeFor(source);
        answer[2]! |= 0x80;
        answer[3] = code ?? 0;
        if (decodeNotifyAnswer(answer) === undefined) return;
        this.#sources.push(source);
        if (code === undefined) return;
        setTimeout(() => this.notifier.handlePacket(to, answer, source));
      },
      onRefusing: () => this.reports.push("refusing"),
      onSilent: () => this.reports.push("silent"),
      onSerial: () => {},
    });
  }

  /** Lets time pass, and returns the sources of the notifications that were sent meanwhile. */
  pass(ms: number): (string | undefined)[] {
    this.time.pass(ms);
    return this.#sources.splice(0);
  }

  [Symbol.dispose](): void {
    this.notifier.close();
    this.time[Symbol.dispose]();
  }
}

Deno.test("a refused notification is repeated from each fitting address, and the accepted one is kept", () => {
  const fitting = ["10.0.0.1", "10.0.0.100", "10.0.1.1"];
  using exchange = new Exchange([
    "127.0.0.1",
    "fd00::1",
    "fe80::1%eth0",
    ...fitting,
  ]);
  const { notifier } = exchange;
  exchange.codeFor = (source) =>
    source === "10.0.0.100" ? ERROR.NONE : ERROR.REFUSED;
  notifier.zoneChanged();
  assert.deepEqual(exchange.pass(600_000), [undefined, ...fitting]);
  notifier.zoneChanged();
  assert.deepEqual(exchange.pass(600_000), ["10.0.0.100"]);
  // That address stops working.
  exchange.codeFor = (source) => source === undefined ? ERROR.NONE : undefined;
  notifier.zoneChanged();
  assert.deepEqual(exchange.pass(600_000), ["10.0.0.100", undefined]);
  assert.deepEqual(exchange.reports, []);
  assert.deepEqual(notifier.refusing(), []);
});

Deno.test("a refusing secondary is reported once, and listed until it accepts or falls silent", () => {
  using exchange = new Exchange(
    Array.from({ length: 99 }, (_, i) => `10.0.1.${i}`),
  );
  const { notifier, reports } = exchange;
  notifier.zoneChanged();
  assert.equal(exchange.pass(500).length, 1 + 16);
  exchange.pass(3_600_000);
  notifier.zoneChanged();
  exchange.pass(600_000);
  assert.equal(exchange.pass(64_000).length, 2 * (1 + 16));
  assert.deepEqual(reports, ["refusing"]);
  assert.deepEqual(notifier.refusing(), ["10.0.0.53:53"]);

  exchange.codeFor = () => ERROR.NONE;
  exchange.pass(60_000);
  assert.deepEqual(notifier.refusing(), []);
  assert.deepEqual(exchange.pass(600_000), []);

  exchange.codeFor = () => ERROR.NOT_AUTHORITATIVE;
  notifier.zoneChanged();
  exchange.pass(10_000);
  exchange.codeFor = () => undefined;
  exchange.pass(600_000);
  assert.deepEqual(reports, ["refusing", "refusing", "silent"]);
  assert.deepEqual(notifier.refusing(), []);
});
