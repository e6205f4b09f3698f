/**
 * The test command loads this file before each file of tests.
 *
 * Deno looks for leaks at the moment when a test ends. Some things end by themselves a little
 * later: a process whose pipe we have closed, a connection whose other side has closed, long
 * work that yields to the event loop between its pieces. These are no leaks, and whether Deno
 * still sees them would depend on the speed of the machine. So after each test we wait until
 * they are gone. What is still there after a few seconds is left for Deno to report.
 */

import process from "node:process";
import { loadUnixSockets } from "../lib/platform/unix_socket.ts";

// This library stays loaded for the life of a process, so it must not count as the leak of a test.
try {
  loadUnixSockets();
} catch {
  // Only the tests of syslog need it.
}

// If both a test and a disposal throw, Deno would show neither error. It does show a cause.
Object.defineProperty(SuppressedError.prototype, "cause", {
  get(this: SuppressedError) {
    const errors = [this.suppressed, this.error];
    return new AggregateError(
      errors,
      "The first error, and that of the disposal",
    );
  },
});

const GRACE_MS = 3_000;
const POLL_MS = 5;
/** The product yields with two timers in a row, and timers fire in order. */
const YIELDS = 3;

/** A test may replace these globals. */
const startTimer = setTimeout;
const nowMs = performance.now.bind(performance);

/** The table of open files, sockets and processes. Deno's own check reads it, too. */
interface Internals {
  readonly core: { resources(): Record<string, string> };
}
const { core } = Reflect.get(Deno, Reflect.get(Deno, "internal")) as Internals;

let resourcesBefore = new Set<string>();
let timersBefore = 0;

Deno.test.beforeEach(() => {
  resourcesBefore = new Set(Object.keys(core.resources()));
  timersBefore = timerCount();
});

Deno.test.afterEach(async () => {
  const endMs = nowMs() + GRACE_MS;
  while (true) {
    for (let count = 0; count < YIELDS; count++) await sleep(0);
    if (!isAnythingLeft() || nowMs() >= endMs) return;
    await sleep(POLL_MS);
  }
});

function isAnythingLeft(): boolean {
  return timerCount() > timersBefore ||
    Object.keys(core.resources()).some((id) => !resourcesBefore.has(id));
}

function timerCount(): number {
  const kinds = process.getActiveResourcesInfo();
  return kinds.filter((kind) => kind === "Timeout").length;
}

function sleep(ms: number): Promise<void> {
  return new Promise((done) => startTimer(done, ms));
}
