/**
 * A process that sends UDP packets at a given rate, so that the test itself
 * stays free to watch.
 *
 *     deno run -A lab/faults/packet_flooder.ts HOST PORT KIND PER_SECOND SECONDS [SINK]
 *
 * KIND is one of `PACKETS`, or of `COSTLY_PACKETS`. The latter are generated
 * for each packet, and name SINK, a port on this machine, as the address for
 * answers. It prints how many packets and bytes it has passed to the system,
 * the packets per second, and the bytes that came back.
 */

import { COSTLY_PACKETS } from "./costly_packets.ts";
import { compress } from "../../test/tools/wire/whole.ts";
import { pause } from "../../test/tools/until.ts";

/** Different packets of a kind, which take turns. */
const VARIANTS = 64;
/** Sends on their way at one time. */
const AT_ONCE = 64;
/** Longest time in which nothing is sent because the rate is kept, ms. */
const TICK_MS = 5;
/** How long answers are counted after the last packet, ms. */
const LAST_ANSWERS_MS = 500;

function noise(length: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(length));
}

const PACKETS: Readonly<Record<string, (i: number) => Uint8Array>> = {
  noise: (i) => noise(1 + (i * 37) % 1_400),
  /** 64 KiB in a few hundred bytes. */
  bombs: () => compress(new Uint8Array(65_536).fill(0x63)),
};

const [hostname = "", port, kind = "", perSecond, seconds, sink] = Deno.args;
const make = PACKETS[kind];
const makeCostly = COSTLY_PACKETS[kind];
if (make === undefined && makeCostly === undefined) {
  throw new SyntaxError(`No such kind: '${kind}'`);
}
const packets = make === undefined
  ? []
  : Array.from({ length: VARIANTS }, (_, i) => make(i));

function packetAt(i: number): Uint8Array {
  return makeCostly?.(i, Number(sink)) ?? packets[i % VARIANTS] as Uint8Array;
}

const socket = Deno.listenDatagram({
  transport: "udp",
  hostname: "127.0.0.1",
  port: 0,
});
const to = { transport: "udp", hostname, port: Number(port) } as const;

let returned = 0;
(async () => {
  for await (const [bytes] of socket) returned += bytes.length;
})();

const startMs = performance.now();
let sent = 0;
let bytes = 0;
for (let atMs = 0; atMs < Number(seconds) * 1_000;) {
  const due = Number(perSecond) * atMs / 1_000;
  while (sent < due) {
    const some = Math.min(AT_ONCE, Math.ceil(due - sent));
    await Promise.all(Array.from({ length: some }, () => {
      const packet = packetAt(sent++);
      bytes += packet.length;
      // A buffer that is full is what a flood is for.
      return socket.send(packet, to).catch(() => {});
    }));
    if (performance.now() - startMs > Number(seconds) * 1_000) break;
  }
  atMs = performance.now() - startMs;
  if (sent >= Number(perSecond) * atMs / 1_000) {
    await pause(TICK_MS);
    atMs = performance.now() - startMs;
  }
}
const rate = Math.round(sent / ((performance.now() - startMs) / 1_000));
// Wait for answers that are still on their way.
await pause(LAST_ANSWERS_MS);
socket.close();
console.log(JSON.stringify({ sent, rate, bytes, returned }));
