/**
 * Injects one fault into a cluster of real agents and measures its impact.
 *
 * The fault lasts a fixed time. Meanwhile the members take turns to send user events. Then the
 * cluster is watched for twice as long: a late suspicion may still fail a member, and a push/pull
 * may still bring an event.
 */

import { RpcClient } from "../../lib/api/rpc_client.ts";
import { readChange } from "../bench/cluster/agent.ts";
import type { Fault } from "../../test/tools/network/fault.ts";
import type { Host, Lan } from "../../test/tools/faults/lan.ts";
import { pause } from "../../test/tools/until.ts";

const EVENT_EVERY_MS = 500;
const LOOK_EVERY_MS = 250;

/** A fault to inject into a six-member cluster. */
export interface LinkFault {
  readonly name: string;
  /** Begins it. Disposing of the result ends it. */
  readonly begin?: (lan: Lan) => Fault;
  /** Whether the last member is dead meanwhile. */
  readonly kills?: boolean;
}

export const LINK_FAULTS: readonly LinkFault[] = [
  { name: "none" },
  { name: "25 % of packets lost", begin: (lan) => lan.faults("loss 25%") },
  {
    name: "packets 60 to 140 ms late",
    begin: (lan) => lan.faults("delay 100ms 40ms"),
  },
  {
    name: "50 % of packets twice",
    begin: (lan) => lan.faults("duplicate 50%"),
  },
  {
    name: "25 % of packets corrupt",
    begin: (lan) => lan.faults("corrupt 25%"),
  },
  {
    name: "a firewall forgets idle connections",
    begin: (lan) => lan.faults("forget 2000ms"),
  },
  {
    name: "a firewall ends connections",
    begin: (lan) => lan.faults("end 2000ms"),
  },
  {
    name: "one member cut off",
    begin: (lan) => lan.cutOff(lan.hosts.slice(-1)),
  },
  {
    name: "cut into halves",
    begin: (lan) => lan.cutOff(lan.hosts.slice(lan.hosts.length / 2)),
  },
  { name: "one member killed, started again", kills: true },
];

export interface Outcome {
  /** Packets that the fault has hit. */
  readonly hits: number;
  /** User events, times the members that ran all the time. */
  readonly deliveries: number;
  /** Deliveries that are missing, by member. */
  readonly lost: Readonly<Record<string, number>>;
  /** Deliveries after the first one of an event to a member. */
  readonly repeated: number;
  /** Running members that another one called failed: `MEMBER by OBSERVER`. */
  readonly failed: readonly string[];
  /** All pairs of a running member and another one. */
  readonly pairs: number;
  /**
   * From when the fault begins to end until all list all as alive for good; `undefined`
   * if they do not in the end. Only as exact as LOOK_EVERY_MS.
   */
  readonly healedMs: number | undefined;
}

/** Injects a fault into a healthy cluster for the given duration. */
export async function measureFault(
  lan: Lan,
  { begin, kills = false }: LinkFault,
  faultMs: number,
): Promise<Outcome> {
  const victim = kills ? lan.hosts.at(-1) : undefined;
  const running = lan.hosts.filter((host) => host !== victim);
  const received = await Promise.all(
    running.map((host) => lan.watch(host, "user")),
  );
  const printed = running.map(({ output }) => output.length);

  await victim?.kill();
  const fault = begin?.(lan);
  const events = await sendEvents(running, faultMs);
  const hits = fault?.hits() ?? 0;
  // Opens the connections for the questions that follow.
  await isWhole(lan);
  const endMs = performance.now();
  fault?.[Symbol.dispose]();
  if (victim !== undefined) lan.launch(victim);
  const healedMs = await watchHealing(lan, endMs, 2 * faultMs);

  const lost: Record<string, number> = {};
  let repeated = 0;
  for (const [i, records] of received.entries()) {
    const names = new Set(records.map(({ Name }) => Name));
    repeated += records.length - names.size;
    const missing = events.filter((name) => !names.has(name)).length;
    if (missing > 0) lost[(running[i] as Host).name] = missing;
  }
  const failed = running.flatMap(({ name, output }, i) =>
    failuresIn(output.slice(printed[i]))
      .filter((member) => member !== victim?.name)
      .map((member) => `${member} by ${name}`)
  );
  const deliveries = events.length * running.length;
  const pairs = running.length * (running.length - 1);
  return { hits, deliveries, lost, repeated, failed, pairs, healedMs };
}

/** Members take turns for that long. Returns the names of the events. */
async function sendEvents(
  hosts: readonly Host[],
  durationMs: number,
): Promise<string[]> {
  const clients: RpcClient[] = [];
  for (const { rpcAddr } of hosts) {
    clients.push(await RpcClient.connect({ address: rpcAddr }));
  }
  const names: string[] = [];
  const startMs = performance.now();
  while (names.length * EVENT_EVERY_MS < durationMs) {
    const name = `event-${names.length}`;
    await clients[names.length % clients.length]?.userEvent(name);
    names.push(name);
    await pauseUntil(startMs + names.length * EVENT_EVERY_MS);
  }
  for (const client of clients) client.close();
  return names;
}

/** See `Outcome.healedMs`. */
async function watchHealing(
  lan: Lan,
  startMs: number,
  durationMs: number,
): Promise<number | undefined> {
  let healedMs: number | undefined;
  while (performance.now() < startMs + durationMs) {
    const nextMs = performance.now() + LOOK_EVERY_MS;
    if (!await isWhole(lan)) healedMs = undefined;
    else healedMs ??= performance.now() - startMs;
    await pauseUntil(nextMs);
  }
  return healedMs;
}

/** Whether all agents answer, and list all members as alive. */
async function isWhole({ hosts }: Lan): Promise<boolean> {
  const views = await Promise.allSettled(hosts.map((host) => host.statuses()));
  return views.every((view) =>
    view.status === "fulfilled" &&
    hosts.every(({ name }) => view.value.get(name) === "alive")
  );
}

/**
 * The members that an agent calls failed in its output, each once. Streams of
 * events hold failures back, and leave out those that are taken back soon.
 */
function failuresIn(output: string): string[] {
  const changes = output.split("\n").map(readChange);
  const failures = changes.filter((found) => found?.change === "Failed");
  return [...new Set(failures.map((found) => found?.member ?? ""))];
}

async function pauseUntil(atMs: number): Promise<void> {
  const waitMs = Math.max(0, atMs - performance.now());
  await pause(waitMs);
}
