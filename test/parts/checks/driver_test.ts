/** The driver of the checks, with a clock and a service that the test controls. */

import assert from "node:assert/strict";
import { utf8Text } from "../../../lib/kit/bytes.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { CheckDriver } from "../../../lib/parts/checks/driver.ts";
import { readCheck } from "../../../lib/parts/checks/entry.ts";
import { CHECK_METRICS } from "../../../lib/parts/checks/metrics.ts";
import {
  type PartAgent,
  type TagChoice,
  VERIFICATION_ABORTED,
} from "../../../lib/parts/part.ts";
import { HeldTimers } from "../../agent/held_timers.ts";
import { HeldClock } from "../../net/held_clock.ts";
import { rawCheck, ttlOf } from "./timeline.ts";

function open() {
  const ends = new AsyncDisposableStack();
  const clock = ends.use(new HeldClock());
  const timers = ends.use(new HeldTimers(1));
  const metrics = new Metrics();
  const { configured, failing, failures } = metrics.of(CHECK_METRICS);
  const member = { tag: "", tagsMax: 1, levels: [] as string[] };
  const publish = (choice: TagChoice) => {
    member.tag = choice(({ size }) => size <= member.tagsMax).get("check") ??
      "";
    return Promise.resolve();
  };
  const log = (level: string) => member.levels.push(level);
  const driver = new CheckDriver(
    { metrics, log, tags: { publish } } as unknown as PartAgent,
  );
  /** The status that the service answers with, as soon as it is known. */
  const service: { status: number | Promise<number> } = { status: 200 };
  const { addr } = ends.use(Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async () => new Response("", { status: await service.status }),
  ));
  ends.defer(() => driver.close());
  const http = `http://127.0.0.1:${addr.port}/`;
  return {
    driver,
    member,
    service,
    counts: () => [configured, failing, failures].map(({ value }) => value),
    httpOf: (name: string) =>
      readCheck(rawCheck({ name, http, interval: "1h", rise: 1, fall: 1 })),
    report: (name: string, state: string) =>
      driver.report({ name, state, output: "" }),
    /** It gives up instead of waiting for a further run. */
    verify() {
      const stop = new AbortController();
      const rules = {
        ignored: [],
        mayWarn: [],
        endsDrain: false,
        reportWaitMs: 0,
      };
      const onWait = () => stop.abort();
      return driver.verify({ ...rules, stopSignal: stop.signal, onWait });
    },
    pass(ms: number) {
      clock.pass(ms);
      timers.fire();
    },
    [Symbol.asyncDispose]: () => ends.disposeAsync(),
  };
}

Deno.test("results reach the tags, the log, the metrics and other members", async () => {
  await using test = open();
  const { driver, member, report } = test;
  const names = ["up", "slow", "down", "new", "unknown"];
  const specs = names.map((name) => ttlOf(name, "1m"));
  driver.replace(specs, new Map([["unknown", "unknown"]]));
  report("up", "passing");
  report("slow", "warning");
  report("down", "critical");
  assert.throws(() => report("up", "well"), RangeError);
  assert.deepEqual(driver.failing(), ["down", "unknown"]);
  assert.deepEqual(driver.warning(), ["slow"]);
  const answer = utf8Text(driver.encodeFailedChecks());
  assert.deepEqual(answer.match(/\b(up|slow|down|new)\b/g), ["slow", "down"]);
  assert.deepEqual([member.tag, test.counts()], ["critical:down", [5, 1, 1]]);
  test.pass(30_000);
  report("up", "passing");
  report("down", "passing");
  assert.deepEqual(member.levels, ["DEBUG", "WARN", "WARN", "INFO"]);
  const ages = driver.reports().map(({ since, checked }) =>
    checked && Math.round((Date.parse(checked) - Date.parse(since)) / 10_000)
  );
  assert.deepEqual(ages, [3, 0, 0, undefined, undefined]);
  test.pass(30_000);
  assert.equal(member.tag, "critical:slow+new+unknown");
  driver.close();
  report("up", "passing");
  test.pass(30_000);
  test.pass(30_000);
  assert.equal(member.tag, "critical:slow+new+unknown", "no timer is left");
});

Deno.test("tags without room for the checks cause one warning", async () => {
  await using test = open();
  test.member.tagsMax = 0;
  const specs = [ttlOf("a", "1m"), ttlOf("b", "1m")];
  test.driver.replace(specs, new Map([["a", "unknown"], ["b", "unknown"]]));
  test.report("a", "passing");
  assert.deepEqual(test.member.levels, ["WARN", "DEBUG"]);
});

Deno.test("a reload aborts only the runs of removed checks, and closing aborts all", async () => {
  await using test = open();
  const { driver, service, httpOf } = test;
  for (const state of ["critical", "pending"]) {
    const status = Promise.withResolvers<number>();
    service.status = status.promise;
    driver.replace([httpOf("gone"), httpOf(state)]);
    const [gone, kept] = [driver.run("gone"), driver.run(state)];
    driver.replace([httpOf(state)]);
    if (state === "pending") driver.close();
    status.resolve(500);
    assert.equal((await gone).state, "pending");
    assert.equal((await kept).state, state);
    assert.equal(test.counts()[2], 1);
  }
});

Deno.test("a verified deploy counts as a recovery, and ends the hold of a flapping check", async () => {
  await using test = open();
  const { driver, member, service } = test;
  driver.replace([test.httpOf("web")]);
  for (const status of [200, 500, 200, 500, 200]) {
    service.status = status;
    await driver.runAll();
  }
  service.status = 500;
  assert.equal(await test.verify(), VERIFICATION_ABORTED);
  assert.deepEqual([member.tag, driver.failing()], ["critical:web", []]);
  assert.match(utf8Text(driver.encodeFailedChecks()), /web/);
  assert.ok(driver.reports()[0]?.held_until);
  await driver.runAll();
  // Broadcasts have a rate limit.
  test.pass(5_000);
  service.status = 200;
  assert.equal(await test.verify(), undefined);
  assert.deepEqual([member.tag, driver.failing()], ["", []]);
  assert.equal(driver.reports()[0]?.held_until, undefined);
  driver.close();
  assert.equal(await test.verify(), VERIFICATION_ABORTED);
});
