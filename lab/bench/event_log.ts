/**
 * How long does a large event log keep an agent from answering?
 *
 *     deno run -A lab/bench/event_log.ts [MEMBERS ...]
 *
 * Writes and reads 170 incidents, each with 300, 3,000 or 10,000 members unless others are given,
 * and then small events.
 * "Longest" is the most processor time between two chances to answer a ping, so other work on
 * the machine hardly counts. Linux only.
 */

import { JournalDisk } from "../../lib/parts/journal/disk.ts";
import { Journal, PAGE_LENGTH } from "../../lib/parts/journal/journal.ts";
import { wholePage } from "../../lib/control/port/whole_page.ts";
import { encode } from "../../lib/control/request.ts";
import type { RpcEventRequest } from "../../lib/control/protocol.ts";
import { readEvents } from "../../lib/control/requests.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { member } from "../../test/tools/fake_agent.ts";
import { pause, print } from "./footprint.ts";

const INCIDENTS = 170;
const SMALL_EVENTS = 100_000;
const BYTES_MAX = 67_108_864;

/** Processor time of this thread, ms. */
function busyMs(): number {
  const [ns] = Deno.readTextFileSync("/proc/thread-self/schedstat").split(" ");
  return Number(ns) / 1e6;
}

const table = [["", "longest", "all"]];

async function measure(title: string, work: () => Promise<unknown>) {
  let longestMs = 0;
  let lastMs = busyMs();
  const beganMs = lastMs;
  const timer = setInterval(() => {
    const nowMs = busyMs();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
  }, 0);
  await work();
  await pause(10);
  clearInterval(timer);
  const totalMs = busyMs() - beganMs;
  table.push([title, `${longestMs.toFixed(1)} ms`, `${totalMs.toFixed(0)} ms`]);
}

/** Writes events as an agent does, and reads them for several clients. */
async function measureLog(
  title: string,
  count: number,
  eventOf: (n: number) => SerfEvent,
): Promise<void> {
  const folder = Deno.makeTempDirSync({ prefix: "serf_bench_" });
  const log = (_: unknown, text: string) => console.error(text);
  const disk = await JournalDisk.open({ folder, bytesMax: BYTES_MAX, log });
  const journal = new Journal({ now: () => Date.now(), disk });
  const read = (query: RpcEventRequest) => journal.read(query);
  await measure(`${title}: write`, async () => {
    for (let n = 1; n <= count; n++) {
      journal.addEvent(eventOf(n));
      // Incidents come one by one.
      while (n % 100 === 0 || count === INCIDENTS) {
        if (disk.written === n) break;
        await pause(0);
      }
    }
  });
  await measure(`${title}: read all`, async () => {
    const query = { max: 512, bytesMax: PAGE_LENGTH, mayBePacked: true };
    let since = "";
    let hasMore = true;
    while (hasMore) {
      const page = await read({ ...query, since, waitMs: 0 });
      if (readEvents.answer) encode(readEvents.answer, page);
      since = page.next;
      hasMore = page.hasMore ?? false;
    }
  });
  await measure(
    `${title}: a page for version 0.1.1`,
    () => wholePage({ since: "", max: 512, waitMs: 0 }, read),
  );
  await measure(`${title}: find a time`, () => journal.startNumberOf("1s"));
  await journal.close();
  await Deno.remove(folder, { recursive: true });
}

const sizes = Deno.args.length > 0
  ? Deno.args.map(Number)
  : [300, 3_000, 10_000];
for (const size of sizes) {
  const members = Array.from(
    { length: size },
    (_, i) =>
      member(`member-${i}.example.internal`, {
        ip: `127.1.${i >> 8}.${i & 255}`,
        tags: { role: "web", dc: `dc${i % 3}`, port: "8080", rev: "17" },
      }),
  );
  await measureLog(
    `${INCIDENTS} incidents, ${size} members`,
    INCIDENTS,
    () => ({ type: "member-failed", members }),
  );
}
const payload = new TextEncoder().encode("v42");
await measureLog(`${SMALL_EVENTS} small events`, SMALL_EVENTS, (n) => ({
  type: "user",
  name: "deploy",
  ltime: BigInt(n),
  payload,
  coalesce: false,
}));
print(table);
