/** Seeds whose providers fail, in virtual time. */

import assert from "node:assert/strict";
import { SeedRegistry } from "../../lib/net/seed_registry.ts";

const INTERVAL_MS = 30_000;
const MINUTE_MS = 60_000;
const PROVIDER = "srv:_serf._udp.example.com";

/** A book in virtual time, which passes while the book waits. */
class Bench {
  nowMs = 0;
  isAlone = false;
  readonly lines: string[] = [];
  readonly asked: number[] = [];
  readonly book: SeedRegistry;
  readonly over: Promise<void>;

  constructor(
    seeds: readonly string[],
    ask: (nowMs: number) => readonly string[],
    { untilMs = 0, isAlone = false, alive = (_nowMs: number): number => 0 } =
      {},
  ) {
    this.isAlone = isAlone;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.over = promise;
    this.book = new SeedRegistry({
      seeds,
      intervalMs: INTERVAL_MS,
      defaultPort: 7946,
      signal: new AbortController().signal,
      isAlone: () => this.isAlone,
      healthyAddresses: () =>
        new Set(
          Array.from(
            { length: alive(this.nowMs) },
            (_, i) => `10.0.${i >> 8}.${i & 255}:7946`,
          ),
        ),
      onAnswer: () => {},
      log: (level, text) => this.lines.push(`[${level}] ${text}`),
      askProvider: () => {
        this.asked.push(this.nowMs);
        try {
          return Promise.resolve(ask(this.nowMs));
        } catch (error) {
          return Promise.reject(error);
        }
      },
      pause: (ms) => {
        this.nowMs += ms;
        if (this.nowMs >= untilMs) resolve();
        return Promise.resolve(this.nowMs < untilMs);
      },
    });
  }

  get targets(): string[] {
    return this.book.targets.map(({ address }) => address);
  }

  /** The times between questions, ms. */
  get pauses(): number[] {
    return this.asked.map((atMs, i) => atMs - (this.asked[i - 1] ?? 0)).slice(
      1,
    );
  }
}

function assertNear(pausesMs: readonly number[], expected: readonly number[]) {
  for (const [i, expectedMs] of expected.entries()) {
    const pauseMs = pausesMs[i] ?? Number.NaN;
    assert.ok(
      pauseMs >= expectedMs * 0.75 && pauseMs <= expectedMs * 1.25,
      `${i}: ${pauseMs}, not ${expectedMs}`,
    );
  }
}

Deno.test("SeedRegistry notices soon that a provider names others", async () => {
  let namedMs = Infinity;
  const bench = new Bench([PROVIDER], (nowMs) => {
    if (nowMs < 10 * MINUTE_MS) return ["10.0.1.1"];
    namedMs = Math.min(namedMs, nowMs);
    return ["10.0.1.1", "10.0.2.1:5"];
  }, { untilMs: 20 * MINUTE_MS });
  await bench.over;
  assert.deepEqual(bench.targets, ["10.0.1.1:7946", "10.0.2.1:5"]);
  assert.ok(namedMs <= 10 * MINUTE_MS + 1.25 * INTERVAL_MS);
  assertNear(bench.pauses, [INTERVAL_MS, INTERVAL_MS, INTERVAL_MS]);
});

Deno.test("SeedRegistry loses no address while a provider is down for an hour", async () => {
  const bench = new Bench([PROVIDER], (nowMs) => {
    const isDown = nowMs > 10 * MINUTE_MS && nowMs < 70 * MINUTE_MS;
    if (isDown) throw new Error("connection refused");
    return ["10.0.2.1:7946"];
  }, { untilMs: 69 * MINUTE_MS });
  await bench.over;
  assert.deepEqual(bench.targets, ["10.0.2.1:7946"]);
  assert.equal(bench.book.seeds[0]?.error, "connection refused");
  const first = bench.asked.findIndex((atMs) => atMs > 10 * MINUTE_MS);
  const waits = Array.from(
    { length: 12 },
    (_, i) => Math.min(1_000 * 2 ** i, 5 * MINUTE_MS),
  );
  assertNear(bench.pauses.slice(first), waits);
  assert.deepEqual(bench.lines.filter((line) => line.startsWith("[WARN]")), [
    `[WARN] agent: No seeds from '${PROVIDER}': connection refused; keeping 1 ` +
    "addresses and asking again",
  ]);
});

Deno.test("SeedRegistry says when a provider gives seeds again", async () => {
  const bench = new Bench([PROVIDER], (nowMs) => {
    if (nowMs < MINUTE_MS) throw new Error("exit status 1");
    return ["10.0.2.1"];
  }, { untilMs: 5 * MINUTE_MS });
  await bench.over;
  assert.equal(
    bench.lines.at(-1),
    `[INFO] agent: '${PROVIDER}' returns seeds again`,
  );
  assert.equal(bench.book.seeds[0]?.error, "");
});

Deno.test("SeedRegistry asks more often while the node is alone", async () => {
  const bench = new Bench([PROVIDER], () => ["10.0.0.1"], {
    untilMs: 5 * MINUTE_MS,
    isAlone: true,
  });
  await bench.over;
  assertNear(
    bench.pauses,
    [1_000, 2_000, 4_000, 8_000, 16_000, INTERVAL_MS, INTERVAL_MS],
  );
});

Deno.test("SeedRegistry asks less often the larger a healthy cluster is", async () => {
  for (
    const [members, leastMs, mostMs] of [
      [30, 0.75 * INTERVAL_MS, 1.25 * INTERVAL_MS],
      [640, 6 * MINUTE_MS, 15 * MINUTE_MS],
      [5_000, 25 * MINUTE_MS, 35 * MINUTE_MS],
    ] as const
  ) {
    const bench = new Bench([PROVIDER], () => ["10.0.0.1"], {
      untilMs: 120 * MINUTE_MS,
      alive: () => members,
    });
    await bench.over;
    assert.ok(bench.pauses.length >= 2);
    for (const pauseMs of bench.pauses) {
      assert.ok(
        pauseMs >= leastMs && pauseMs <= mostMs,
        `${members}: ${pauseMs}`,
      );
    }
  }
});

Deno.test("SeedRegistry asks in the next interval when most of its seeds are no live members", async () => {
  const cutMs = 3 * MINUTE_MS;
  const seeds = ["10.0.0.1", "10.0.3.1", "10.0.3.2"];
  const bench = new Bench([PROVIDER], () => seeds, {
    untilMs: 6 * MINUTE_MS,
    alive: (nowMs) => nowMs < cutMs ? 1_000 : 500,
  });
  await bench.over;
  const [, askedMs = Infinity] = bench.asked;
  assert.ok(askedMs >= cutMs && askedMs <= cutMs + 1.25 * INTERVAL_MS);
  assertNear(bench.pauses.slice(1), [INTERVAL_MS, INTERVAL_MS]);
  assert.equal(bench.targets.length, 3);
});

Deno.test("SeedRegistry keeps only the addresses of live members from an old answer", async () => {
  const seeds = ["10.0.0.1", "10.0.0.2", "10.9.9.9"];
  const bench = new Bench([PROVIDER], () => seeds, {
    untilMs: 2 * MINUTE_MS,
    alive: () => 1_000,
  });
  await bench.over;
  assert.deepEqual(bench.asked, [0]);
  assert.deepEqual(bench.targets, ["10.0.0.1:7946", "10.0.0.2:7946"]);
});

Deno.test("SeedRegistry looks IP addresses up once, beside names that do not exist", async () => {
  const bench = new Bench(
    ["1.2.3", "n1/10.0.0.1", "10.0.0.1", "[::1]:5"],
    () => [],
    { untilMs: MINUTE_MS },
  );
  await bench.over;
  assert.deepEqual(bench.targets, [
    "10.0.0.1:7946",
    "10.0.0.1:7946",
    "[::1]:5",
  ]);
  assert.deepEqual(
    bench.book.seeds.map(({ error }) => error),
    ["lookup 1.2.3: no such host", "", "", ""],
  );
  assert.deepEqual(bench.lines, []);
});

Deno.test("SeedRegistry.addressesOf() keeps addresses, and draws some of many provided", async () => {
  const many = Array.from({ length: 500 }, (_, i) => `10.0.${i % 2}.${i >> 1}`);
  const seeds = ["10.0.0.9", "file:/seeds"];
  const { book } = new Bench(seeds, () => many);
  assert.deepEqual(book.addressesOf(seeds), ["10.0.0.9"]);
  await book.ready;
  assert.equal(book.addressesOf(seeds).length, 500);
  assert.deepEqual(book.addressesOf(["10.0.0.9"]), ["10.0.0.9"]);
  const some = book.addressesOf(seeds, 16);
  assert.ok(some.length >= 16 && some.length <= 17);
  assert.equal(some[0], "10.0.0.9");
  assert.notDeepEqual(book.addressesOf(seeds, 16), some);
});
