/**
 * The test command loads this file before each file of tests.
 *
 * The product yields to the event loop with two timers of 0 ms in a row (`lib/net/rest.ts`,
 * `lib/net/accept_loop.ts`), and a test may end between them. They are no leak, so they get
 * their turns before Deno looks. Timers fire in order, so this does not depend on speed.
 */

const TURNS = 3;
/** A test may replace the global function. */
const startTimer = setTimeout;

Deno.test.afterEach(async () => {
  for (let turn = 0; turn < TURNS; turn++) {
    await new Promise((done) => startTimer(done, 0));
  }
});
