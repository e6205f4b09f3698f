import assert from "node:assert/strict";
import { acceptAll } from "../../lib/net/accept_loop.ts";
import { CONNECTIONS } from "../../lib/net/connection_budget.ts";
import { work } from "./busy.ts";
import { HeldClock } from "./held_clock.ts";

function failure(code: string): Error {
  return Object.assign(new Error(code), { code });
}

/**
 * Runs the loop over a script: errors are thrown, texts are connections; the
 * listener counts as closed behind its end.
 *
 * @returns what the loop did, without the turns that it gave to others
 */
async function run(script: readonly (Error | string)[]): Promise<string[]> {
  const lines: string[] = [];
  using clock = new HeldClock();
  let next = 0;
  await acceptAll<string>({
    accept: () => {
      const step = script[next++];
      return typeof step === "string"
        ? Promise.resolve(step)
        : Promise.reject(step);
    },
    isClosed: () => next >= script.length,
    onConnection: (conn) => lines.push(conn),
    onAborted: () => lines.push("aborted"),
    onFailed: () => lines.push("failed"),
    pause: (ms) => {
      if (ms > 0) lines.push(`pause ${ms}`);
      clock.pass(ms);
      return Promise.resolve();
    },
  });
  return lines;
}

Deno.test("acceptAll() distinguishes lost connections from other failures", async () => {
  const errors = [
    ...["ENOTCONN", "ECONNABORTED", "EMFILE", "ENOMEM", "EIO"].map(failure),
    new Error("no code"),
  ];
  assert.deepEqual(await run([...errors, "a"]), [
    ...["aborted", "aborted", "failed", "pause 5", "failed", "pause 10"],
    ...["failed", "failed", "a"],
  ]);
});

Deno.test("acceptAll() does not pause after connections that were reset", async () => {
  const resets = Array.from({ length: 5_000 }, () => failure("ENOTCONN"));
  const lines = await run([...resets, "a", ""]);
  assert.deepEqual(lines, [...resets.map(() => "aborted"), "a", ""]);
  // Nor do they lengthen the pause for others.
  const short = failure("ENFILE");
  const reset = failure("ECONNABORTED");
  assert.deepEqual(await run([short, reset, reset, short, "a"]), [
    ...["failed", "pause 5", "aborted", "aborted"],
    ...["failed", "pause 10", "a"],
  ]);
});

Deno.test("acceptAll() pauses during a shortage of descriptors, longer each time", async () => {
  const short = failure("EMFILE");
  const lines = await run([
    ...Array.from({ length: 10 }, () => short),
    "a",
    short,
    "b",
  ]);
  assert.deepEqual(
    lines.filter((line) => line !== "failed"),
    [5, 10, 20, 40, 80, 160, 320, 640, 1_000, 1_000].map((ms) => `pause ${ms}`)
      .concat(["a", "pause 5", "b"]),
  );
});

Deno.test("acceptAll() does not spin when every accept fails for an unknown reason", async () => {
  const broken = Array.from({ length: 2_000 }, () => failure("EINVAL"));
  const lines = await run([...broken, "a"]);
  const pauses = lines.filter((line) => line === "pause 10").length;
  // The budget pays for the first thousand; each pause of 10 ms then for ten.
  assert.ok(pauses >= 90 && pauses <= 110, `${pauses} pauses`);
  assert.equal(lines.at(-1), "a");
});

Deno.test("acceptAll() takes EINVAL for a reset connection, unless every accept fails", async () => {
  const invalid = failure("EINVAL");
  assert.deepEqual(await run([invalid, "a"]), ["aborted", "a"]);
  const lines = await run(Array.from({ length: 2_000 }, () => invalid));
  assert.equal(lines.indexOf("failed"), 1_000);
});

Deno.test("acceptAll() lets a connection be read before it accepts many more", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const conns: Deno.Conn[] = [];
  for (let i = 0; i < 100; i++) {
    const conn = await Deno.connect({ hostname: "127.0.0.1", port });
    conns.push(conn);
    await conn.write(Uint8Array.of(1));
  }
  let accepted = 0;
  let isFirst = true;
  const firstHeard = Promise.withResolvers<number>();
  const accepting = acceptAll({
    accept: () => listener.accept(),
    isClosed: () => accepted === 100,
    onConnection: (conn) => {
      accepted++;
      conns.push(conn);
      if (!isFirst) return;
      isFirst = false;
      conn.read(new Uint8Array(1)).then(() => firstHeard.resolve(accepted));
    },
    onAborted: () => {},
    onFailed: () => {},
  });
  // They have all come, and all wait to be accepted.
  const waiting = await firstHeard.promise;
  assert.ok(waiting < 50, `${waiting} were accepted before one was read`);
  listener.close();
  await accepting;
  for (const conn of conns) conn.close();
});

Deno.test("acceptAll() waits for one timer, however many ports are flooded", async () => {
  const { setTimeout } = globalThis;
  let timers = 0;
  let timersMax = 0;
  const flood = (): Promise<void> => {
    let accepts = 0;
    return acceptAll({
      accept: () => Promise.resolve(accepts++),
      isClosed: () => accepts > 200,
      onConnection: () => {},
      onAborted: () => {},
      onFailed: () => {},
    });
  };
  const countedTimeout = (callback: () => void, ms: number): unknown => {
    timersMax = Math.max(timersMax, ++timers);
    return setTimeout(() => {
      timers--;
      callback();
    }, ms);
  };
  try {
    Object.assign(globalThis, { setTimeout: countedTimeout });
    await Promise.all([flood(), flood(), flood()]);
  } finally {
    Object.assign(globalThis, { setTimeout });
  }
  // While a timer is due, the runtime may end no read, so evicted connections stay open.
  assert.equal(timersMax, 1);
});

Deno.test("with few files, acceptAll() waits until closed connections are released", async () => {
  const { setTimeout } = globalThis;
  /** The closed sockets whose read has not ended. Each still has its descriptor. */
  let held = 0;
  let heldMax = 0;
  const reads: Promise<unknown>[] = [];
  const evict = (): void => {
    const at = { transport: "udp", hostname: "127.0.0.1", port: 0 } as const;
    const socket = Deno.listenDatagram(at);
    reads.push(socket.receive().catch(() => held--));
    socket.close();
    heldMax = Math.max(heldMax, ++held);
  };
  const flood = (): Promise<void> => {
    let accepts = 0;
    return acceptAll({
      accept: () => Promise.resolve(accepts++),
      isClosed: () => accepts > 200 || heldMax > 100,
      onConnection: evict,
      onAborted: () => {},
      onFailed: () => {},
    });
  };
  // Reads end late if another thread finishes some work, as for a log line, while timers are due.
  let isOver = false;
  const hashAll = async (bytes: number): Promise<void> => {
    const data = new Uint8Array(bytes);
    while (!isOver) await crypto.subtle.digest("SHA-256", data);
  };
  const dueTimeout = (callback: () => void, ms: number): unknown => {
    const timer = setTimeout(callback, ms);
    work(2);
    return timer;
  };
  const hashing = [100_000, 500_000, 2_000_000].map(hashAll);
  // Background tasks of V8 keep the event loop turning in the same way.
  const turning = (async () => {
    while (!isOver) await new Promise((resolve) => setImmediate(resolve));
  })();
  try {
    CONNECTIONS.setLimit(256);
    Object.assign(globalThis, { setTimeout: dueTimeout });
    await Promise.all([flood(), flood(), flood()]);
  } finally {
    Object.assign(globalThis, { setTimeout });
    CONNECTIONS.setLimit(Infinity);
    isOver = true;
  }
  await Promise.all([turning, ...hashing, ...reads]);
  // Each loop accepts eight connections at a time.
  assert.ok(heldMax <= 3 * 8, `${heldMax} descriptors were held`);
});
