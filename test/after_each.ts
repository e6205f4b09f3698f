/**
 * The test command loads this file before each file of tests.
 *
 * The product does long work in pieces, and yields to the event loop between them with timers
 * of 0 ms (`lib/net/rest.ts`, `lib/net/accept_loop.ts`). A test may end in between. Work that
 * ends by itself is no leak, so it may finish before Deno looks.
 */

import { isTurnOpen } from "../lib/net/rest.ts";

/** The product yields with two timers in a row, and timers fire in order. */
const YIELDS_MIN = 3;
/** Work that goes on for longer is left for Deno to report. */
const YIELDS_MAX = 1_000;
/** A test may replace the global function. */
const startTimer = setTimeout;

Deno.test.afterEach(async () => {
  for (let yields = 0; yields < YIELDS_MAX; yields++) {
    if (yields >= YIELDS_MIN && !isTurnOpen()) return;
    await new Promise((done) => startTimer(done, 0));
  }
});
