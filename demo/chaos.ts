/**
 * Kills and restarts agents, one at a time, and measures when the others notice.
 *
 *     calm: all agents see each other alive
 *       └─SIGKILL──▶ until all others report it as failed: the detection time
 *             └─pause, restart──▶ until all report it as alive: the rejoin time ──▶ calm
 */

import type { DemoCluster, Slot } from "./cluster.ts";

/** Pause before the next kill, ms. */
const CALM_MS = 1_500;
/** How long an agent stays down after all others have noticed, ms. */
const DOWN_MS = 1_500;
/** The time between two polls of the agents. */
const POLL_INTERVAL_MS = 100;

export interface ChaosOptions {
  /** Ends the chaos. */
  readonly signal: AbortSignal;
  /** Receives each result as a line. */
  report(line: string): void;
}

/** Runs until the signal is aborted. Needs at least two agents. */
export async function runChaos(
  cluster: DemoCluster,
  { signal, report }: ChaosOptions,
): Promise<void> {
  while (!signal.aborted) {
    await until(cluster, signal, () => isCalm(cluster));
    await pause(CALM_MS, signal);
    if (signal.aborted) return;
    // The first agent has the dashboard, and takes the user's commands.
    const victim = pick(cluster.slots.slice(1));
    await measureDetection(cluster, victim, { signal, report });
    await pause(DOWN_MS, signal);
    if (signal.aborted) return;
    await measureRejoin(cluster, victim, { signal, report });
  }
}

async function measureDetection(
  cluster: DemoCluster,
  victim: Slot,
  { signal, report }: ChaosOptions,
): Promise<void> {
  const others = cluster.slots.filter((slot) => slot !== victim);
  const noticed = new Map<string, number>();
  report(`${victim.name} killed`);
  const process = victim.process;
  const startMs = performance.now();
  process?.kill();
  await process?.exited;
  await until(cluster, signal, () => {
    for (const { name, view } of others) {
      if (view?.get(victim.name) !== "failed" || noticed.has(name)) continue;
      noticed.set(name, performance.now() - startMs);
    }
    return noticed.size === others.length;
  });
  const [first] = noticed;
  if (signal.aborted || first === undefined) return;
  const lastMs = Math.max(...noticed.values());
  report(
    `${victim.name} called failed by ${first[0]} after ${seconds(first[1])}, ` +
      `by all after ${seconds(lastMs)}`,
  );
}

async function measureRejoin(
  cluster: DemoCluster,
  victim: Slot,
  { signal, report }: ChaosOptions,
): Promise<void> {
  const startMs = performance.now();
  await cluster.launch(victim);
  const readyMs = performance.now() - startMs;
  await until(cluster, signal, () => isCalm(cluster));
  if (signal.aborted) return;
  const calmMs = performance.now() - startMs;
  report(
    `${victim.name} restarted, up after ${seconds(readyMs)}, ` +
      `alive for all after ${seconds(calmMs)}`,
  );
}

/** Whether every agent answers and reports all members as alive. */
export function isCalm(cluster: DemoCluster): boolean {
  return cluster.slots.every(({ view }) =>
    cluster.slots.every(({ name }) => view?.get(name) === "alive")
  );
}

/** Asks the agents until the condition holds or the signal is aborted. */
export async function until(
  cluster: DemoCluster,
  signal: AbortSignal,
  isMet: () => boolean,
): Promise<void> {
  while (!signal.aborted) {
    await cluster.poll();
    if (isMet()) return;
    await pause(POLL_INTERVAL_MS, signal);
  }
}

/** Waits until the time is over or the signal is aborted. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  await new Promise<void>((done) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      done();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end);
  });
}

function pick(slots: readonly Slot[]): Slot {
  return slots[Math.floor(Math.random() * slots.length)] as Slot;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
