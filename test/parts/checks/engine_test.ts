/** When checks run, what their results mean, and what is published. */

import assert from "node:assert/strict";
import type { HealthLevel } from "../../../lib/parts/checks/report.ts";
import { specOf, Timeline, ttlOf } from "./timeline.ts";

const SECOND = 1_000;

/** Critical in these spans of time, s. */
function failing(...spans: readonly (readonly [number, number])[]) {
  return (nowMs: number): HealthLevel =>
    spans.some(([from, to]) => nowMs >= from * SECOND && nowMs < to * SECOND)
      ? "critical"
      : "passing";
}

Deno.test("a healthy service is checked in time, and nobody hears of it", () => {
  const time = new Timeline({});
  time.replace(specOf({ name: "web", interval: "5s" }));
  time.until(62);
  assert.deepEqual(time.states, ["0 web passing"]);
  assert.deepEqual(time.told, []);
  const [first, second, ...later] = time.runs.map(({ atS }) => atS);
  assert.equal(first, 0);
  assert.ok((second as number) < 5.1);
  later.forEach((atS, i) =>
    assert.ok(Math.abs(atS - (second as number) - 5 * (i + 1)) < 0.001)
  );
});

Deno.test("the first result counts at once, later ones after `fall` and `rise`", () => {
  const time = new Timeline({ web: failing([0, 7], [20, 27], [40, 42]) });
  time.replace(specOf({ name: "web", interval: "1s", rise: 2, fall: 3 }));
  time.until(60);
  const seconds = time.states.map((line) => {
    const [atS = "", , state] = line.split(" ");
    return `${Math.round(Number(atS))} ${state}`;
  });
  // Two seconds of failures from 40 on are two results.
  assert.deepEqual(seconds, [
    "0 critical",
    "8 passing",
    "22 critical",
    "28 passing",
  ]);
});

Deno.test("a surprising result is confirmed soon", () => {
  for (
    const [interval, outS, backS] of [
      ["5s", 7, 6],
      ["10s", 12, 11],
      ["60s", 72, 66],
    ] as const
  ) {
    const time = new Timeline({ web: failing([100, 300]) });
    time.replace(specOf({ name: "web", interval }));
    time.until(500);
    const [, out, back] = time.states.map((line) => Number(line.split(" ")[0]));
    assert.ok((out as number) <= 100 + outS + 0.1, `out after ${out}`);
    assert.ok((back as number) <= 300 + backS + 0.1, `back after ${back}`);
    // Only while the state is in doubt.
    assert.ok(
      time.runs.length <=
        500_000 / specOf({ name: "x", interval }).intervalMs + 6,
    );
  }
});

Deno.test("checks of many members do not stay in step", () => {
  const phases = Array.from({ length: 200 }, (_, seed) => {
    const time = new Timeline({}, 1, seed);
    time.replace(specOf({ name: "db", interval: "10s" }));
    time.until(35);
    return (time.runs.at(-1)?.atS ?? 0) % 10;
  });
  for (let from = 0; from < 10; from += 2) {
    const count = phases.filter((at) => at >= from && at < from + 2).length;
    assert.ok(count > 20 && count < 60, `${count} of 200 from ${from} s on`);
  }
});

Deno.test("a run that takes longer than the interval is not joined by another", () => {
  const time = new Timeline({}, 7 * SECOND);
  time.replace(specOf({ name: "slow", interval: "3s", timeout: "10s" }));
  time.until(40);
  const starts = time.runs.map(({ atS }) => atS);
  for (const [i, atS] of starts.entries()) {
    if (i > 0) assert.ok(atS - (starts[i - 1] as number) >= 7, `${starts}`);
  }
  assert.ok(starts.length >= 4);
  time.engine.run(time.engine.find("slow"), time.nowMs);
  time.engine.drain();
  time.engine.run(time.engine.find("slow"), time.nowMs);
  assert.deepEqual(time.engine.drain(), []);
});

Deno.test("a service may take its time to start", () => {
  const time = new Timeline({ app: failing([0, 12]) });
  time.replace(specOf({ name: "app", interval: "2s", start: "20s" }));
  time.until(30);
  assert.match(time.states.join(), /^0 app starting,1[23][.\d]* app passing$/);
  // It gets no traffic until then.
  assert.equal(time.told[0], "0 check=critical:app");
  const late = new Timeline({ app: failing([0, 60]) });
  late.replace(specOf({ name: "app", interval: "2s", start: "20s" }));
  late.until(30);
  assert.match(late.states.join(), /^0 app starting,2[01][.\d]* app critical$/);
  // A pass ends the start period, and then `fall` failures are needed.
  const again = new Timeline({ app: failing([5, 60]) });
  again.replace(specOf({ name: "app", interval: "1s", start: "20s" }));
  again.until(30);
  assert.match(again.states.join(), /^0 app passing,7[.\d]* app critical$/);
});

Deno.test("an application that is silent for too long is critical", () => {
  const time = new Timeline({});
  time.replace(ttlOf("jobs", "30s"));
  time.until(20);
  time.report("jobs", "passing");
  time.until(60);
  time.report("jobs", "warning");
  time.report("jobs", "passing");
  time.until(61);
  assert.deepEqual(time.states, [
    "20 jobs passing",
    "50 jobs critical",
    "60 jobs warning",
    "60 jobs passing",
  ]);
});

Deno.test("an application that never reports is critical after its time", () => {
  const time = new Timeline({});
  time.replace(ttlOf("jobs", "30s", "2m"));
  time.until(200);
  assert.deepEqual(time.states, ["120 jobs critical"]);
  assert.deepEqual(time.told, ["120 check=critical:jobs"]);
});

Deno.test("an application that was suspended with the agent may report again", () => {
  const time = new Timeline({});
  time.replace(ttlOf("jobs", "30s"));
  time.sleepUntil(600);
  assert.deepEqual(time.states, []);
  time.until(629);
  time.report("jobs", "passing");
  time.sleepUntil(1_200);
  time.until(1_300);
  assert.deepEqual(time.states.slice(1), ["1230 jobs critical"]);
  // It gets only one further period.
  time.report("jobs", "passing");
  for (const endS of [1_400, 1_500]) time.sleepUntil(endS);
  assert.equal(time.states.at(-1), "1500 jobs critical");
});

Deno.test("the worst state is published, for each service", () => {
  const time = new Timeline({
    web: failing([0, 90]),
    db: failing([0, 90]),
    disk: () => "warning",
    login: () => "warning",
  });
  time.replace(
    specOf({ name: "disk" }),
    specOf({ name: "db" }),
    specOf({ name: "web" }),
    specOf({ name: "login", service: "admin" }),
  );
  time.until(60);
  assert.equal(
    time.told.at(-1)?.replace(/^\S+ /, ""),
    "check=critical:db+web check.admin=warning:login",
  );
  time.until(200);
  assert.equal(
    time.told.at(-1)?.replace(/^\S+ /, ""),
    "check=warning:disk check.admin=warning:login",
  );
});

Deno.test("a check that goes to and fro costs few broadcasts, and its bad state wins", () => {
  const flapping = (nowMs: number): HealthLevel =>
    nowMs % (20 * SECOND) < 10 * SECOND ? "critical" : "passing";
  const time = new Timeline({ web: flapping });
  time.replace(specOf({ name: "web", interval: "1s", rise: 1, fall: 1 }));
  time.until(600);
  assert.ok(time.states.length >= 59, `${time.states.length}`);
  assert.ok(time.told.length <= 5, time.told.join("\n"));
  assert.match(time.told.at(-1) ?? "", /critical:web$/);
});

Deno.test("a service that has recovered from flapping is used again", () => {
  const time = new Timeline({
    web: failing([10, 20], [30, 40], [50, 60], [70, 80]),
  });
  time.replace(specOf({ name: "web", interval: "1s", rise: 1, fall: 1 }));
  time.until(100);
  const [check] = time.engine.checks;
  assert.equal(check?.state, "passing");
  const heldS = (check?.heldUntilMs(time.nowMs) ?? 0) / 1_000;
  time.until(600);
  assert.equal(check?.heldUntilMs(time.nowMs), undefined);
  const [atS, ...text] = time.told.at(-1)?.split(" ") ?? [];
  assert.equal(text.join(" "), "all well");
  // The fourth alarm is told for 40 s longer.
  assert.ok(Math.abs(Number(atS) - 120) < 2, atS);
  assert.ok(Math.abs(Number(atS) - heldS) < 0.1, `${heldS}`);
});

Deno.test("a warning is held too, but not after ten quiet minutes", () => {
  const time = new Timeline({});
  time.replace(ttlOf("jobs", "1h"));
  const heldAfter = (atS: number, ...levels: HealthLevel[]) => {
    time.until(atS);
    for (const level of levels) time.report("jobs", level);
    return time.engine.find("jobs").heldUntilMs(time.nowMs);
  };
  assert.equal(heldAfter(0, "warning", "passing"), undefined);
  assert.equal(heldAfter(20, "warning"), undefined);
  assert.equal(heldAfter(30, "passing"), 40 * SECOND);
  assert.equal(heldAfter(700, "critical", "passing"), undefined);
  assert.deepEqual(time.told.slice(3), [
    "40 all well",
    "700 check=critical:jobs",
    "700 all well",
  ]);
  assert.equal(heldAfter(720, "critical"), undefined);
  assert.equal(heldAfter(730, "warning"), 740 * SECOND);
});

Deno.test("a deploy ends the hold of a flapping check, until it fails again", () => {
  // The deploy succeeds before the check has recovered, or after it.
  for (const [deployS, wellS] of [[75, 80], [90, 90]] as const) {
    const time = new Timeline({
      web: failing([10, 20], [30, 40], [50, 60], [70, 80], [200, 210]),
    });
    const lastTold = () => time.told.at(-1) ?? "";
    time.replace(specOf({ name: "web", interval: "1s", rise: 1, fall: 1 }));
    time.until(deployS);
    assert.match(lastTold(), /critical:web$/);
    time.engine.handleDeploy(time.nowMs);
    time.until(deployS + 2);
    assert.equal(/critical/.test(lastTold()), deployS < wellS);
    time.until(wellS + 2);
    assert.match(lastTold(), /all well$/);
    // The fifth alarm is held for 80 s.
    time.until(288);
    assert.match(lastTold(), /critical:web$/);
    time.until(292);
    assert.match(lastTold(), /all well$/);
  }
});

Deno.test("all checks together have a budget for broadcasts", () => {
  const names = Array.from({ length: 20 }, (_, i) => `c${i}`);
  const time = new Timeline(
    Object.fromEntries(names.map((name, i) => [name, failing([10 + i, 600])])),
  );
  time.replace(
    ...names.map((name) => specOf({ name, interval: "1s", fall: 1 })),
  );
  time.until(60);
  assert.ok(time.told.length <= 3 + 20 / 5 + 1, time.told.join("\n"));
  assert.match(time.told.at(-1) ?? "", /critical:c0\+c1\+.*\+more$/);
});

Deno.test("a reload keeps the state of checks that stay", () => {
  const time = new Timeline({ web: failing([0, 600]), db: () => "passing" });
  const web = { name: "web", interval: "2s" };
  time.replace(specOf(web), specOf({ name: "db" }));
  time.until(30);
  const [check] = time.engine.checks;
  time.replace(specOf(web), specOf({ name: "disk" }));
  assert.equal(time.engine.checks[0], check);
  time.until(60);
  assert.deepEqual(time.told, ["0 check=critical:web"]);
  // The tag stays until the changed check has a result of its own.
  time.replace(specOf({ ...web, interval: "3s" }));
  time.until(90);
  assert.deepEqual(time.told, ["0 check=critical:web"]);
  time.replace();
  assert.deepEqual(time.told.slice(1), ["90 all well"]);
  assert.equal(time.engine.nextDeadlineMs(), undefined);
});

Deno.test("only checks that take reports are reported", () => {
  const time = new Timeline({});
  time.replace(specOf({ name: "web" }), ttlOf("jobs", "9s"));
  assert.throws(
    () => time.report("web", "passing"),
    /runs the check 'web' itself/,
  );
  assert.throws(() => time.report("wbe", "passing"), /no check 'wbe'/);
  const jobs = time.engine.find("jobs");
  assert.throws(() => time.engine.run(jobs, 0), /reports the state of 'jobs'/);
});

Deno.test("the log has the last state of a check that changes all the time", () => {
  const time = new Timeline({});
  time.replace(ttlOf("jobs", "1h"));
  for (let ms = 0; ms < 10_000; ms += 10) {
    time.until(ms / 1_000);
    time.report("jobs", ms % 20 === 0 ? "passing" : "critical");
  }
  time.report("jobs", "passing");
  time.until(60);
  assert.deepEqual(time.states, [
    "0 jobs passing",
    "0 jobs critical",
    "0 jobs passing",
    "5 jobs critical",
    "10 jobs passing",
  ]);
});

Deno.test("after a start, checks are critical until their first results, which are published at once", () => {
  const time = new Timeline({}, 1_500);
  const ttls = ["a", "b", "c", "d"].map((name) => ttlOf(name, "1m"));
  time.start([specOf({ name: "web" }), ...ttls]);
  time.until(2);
  for (const { name } of ttls) time.report(name, "passing");
  assert.deepEqual(time.told, [
    "0 check=critical:web+a+b+c+d+no-result",
    "1.5 check=critical:a+b+c+d+no-result",
    "2 check=critical:b+c+d+no-result",
    "2 check=critical:c+d+no-result",
    "2 check=critical:d+no-result",
    "2 all well",
  ]);
});

Deno.test("a check that has failed hides those without a result", () => {
  const time = new Timeline({ web: failing([0, 60]) });
  time.start([specOf({ name: "web" }), ttlOf("jobs", "1m")]);
  time.until(2);
  assert.equal(time.told.at(-1), "0 check=critical:web");
});

Deno.test("a reload keeps a check without a result critical, and a new check passing", () => {
  const time = new Timeline({});
  time.start([ttlOf("jobs", "1m")]);
  time.replace(ttlOf("jobs", "2m"), ttlOf("added", "1m"));
  assert.deepEqual(time.told, ["0 check=critical:jobs+no-result"]);
});
