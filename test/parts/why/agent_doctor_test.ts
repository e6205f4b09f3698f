import assert from "node:assert/strict";
import { FactKind } from "../../../lib/facts/kinds.ts";
import { LOSS_COUNTERS } from "../../../lib/parts/why/losses.ts";
import { FactRing } from "../../../lib/facts/fact_ring.ts";
import {
  type DoctorInput,
  suspicionsOf,
} from "../../../lib/parts/why/doctor_input.ts";
import type { ConnectivityResult } from "../../../lib/parts/why/symptoms.ts";
import { examine } from "../../../lib/parts/why/agent_doctor.ts";
import { CUT_OFF_TEXT } from "../../../lib/parts/why/roles.ts";
import { WORDS } from "../../../lib/parts/why/words.ts";
import { HEALTHY } from "./healthy.ts";

/** What `serf why b` says. */
const CRASHED: DoctorInput["verdicts"] = new Map([["b", {
  cause: "crashed",
  text: "The agent of b has crashed",
  advice: "Start it again.",
}]]);
/** How b answers in each way. */
function reached(
  shortMs: number | undefined,
  longMs: number | undefined,
  stream: ConnectivityResult["stream"],
): DoctorInput["testResults"] {
  return new Map([["b", { shortMs, longMs, stream }]]);
}
const B_FAILED = HEALTHY.members.map((each) =>
  each.name === "b" ? { ...each, status: "failed" as const } : each
);

/** Each change to a healthy cluster, and what is then found. */
const CASES: readonly [Partial<DoctorInput>, string, "warn" | "fail"][] = [
  [
    {
      testResults: reached(undefined, undefined, "answered"),
    },
    "udp: b does not answer over UDP",
    "fail",
  ],
  [
    {
      testResults: reached(undefined, undefined, "refused"),
      verdicts: CRASHED,
    },
    "udp: The agent of b has crashed",
    "fail",
  ],
  [
    {
      testResults: reached(1, 1, "refused"),
    },
    "tcp: b accepts no connections",
    "fail",
  ],
  [
    {
      testResults: reached(1, undefined, "answered"),
    },
    "packet-size: b gets no packets of 1,400 bytes",
    "fail",
  ],
  [
    {
      // The long pings are lost by chance, like the short ones.
      testResults: new Map([["b", {
        shortMs: 1,
        longMs: undefined,
        stream: "answered",
        pings: { sent: 20, answered: 9, lost: 11 },
      }]]),
    },
    "udp: b loses packets",
    "warn",
  ],
  [
    { testResults: reached(700, 700, "answered") },
    "udp: Round trips to b take more than 500 ms",
    "warn",
  ],
  [
    { otherDisks: new Map([["b", "no space left on device"]]) },
    'others: b has logged "no space left on device"',
    "warn",
  ],
  [{ accusers: ["b"] }, "reachable: b often did not reach", "warn"],
  [{ expect: 3 }, "members: 2 members are alive, 3 are expected", "fail"],
  [
    { seeds: [{ address: "x", isOwn: false, error: "no such host" }] },
    "seeds: x: no",
    "warn",
  ],
  [
    { keys: { nodes: 2, counts: [2, 1], silent: 0 } },
    "keys: The members",
    "fail",
  ],
  [
    { keys: { nodes: 2, counts: [1], silent: 1 } },
    "keys: 1 member has not reported",
    "warn",
  ],
  [
    { otherKeys: ["10.0.0.9:7946"] },
    "keys: Cannot decrypt what 10.0.0.9",
    "fail",
  ],
  [
    { otherLabels: ["10.0.0.9"] },
    "label: Refused agents with another label: 10.0.0.9",
    "fail",
  ],
  [{ claims: ["b at 10.0.0.9:7946"] }, "unique: Names that are taken", "fail"],
  [{ loopDelayMs: 900 }, "work: This agent is 900 ms late", "warn"],
  [{ queued: 4_096 }, "work: 4096 messages wait", "warn"],
  [{ healthScore: 3 }, "work: This agent misses probe responses", "warn"],
  [
    {
      losses: [
        { what: "Packets dropped", count: 7, cause: "it is slow" },
        { what: "Events lost", count: 1, cause: "it has died" },
      ],
    },
    "losses: Packets dropped: 7; Events lost: 1",
    "fail",
  ],
  [
    { descriptors: { open: 900, limit: 1_024 } },
    "descriptors: 900 of 1024 file descriptors are in use",
    "warn",
  ],
  [
    { descriptors: { open: 30, limit: 64 } },
    "descriptors: 30 of 64 file",
    "warn",
  ],
  [
    { receiveBuffer: { bytes: 212_992, dropped: 9 } },
    "buffer: The system dropped 9 packets, because 208 KiB were full",
    "warn",
  ],
  [
    {
      files: [
        { path: "/k", error: "denied" },
        { path: "/s", error: "no space left on device" },
      ],
    },
    "files: Cannot write /k: denied; /s: no space left on device",
    "fail",
  ],
  [
    { services: [{ name: "web", level: "critical", output: "503\nsorry" }] },
    "services: web: 503",
    "fail",
  ],
  [
    { services: [{ name: "disk", level: "warning", output: "95% full" }] },
    "services: disk: 95% full",
    "warn",
  ],
  [{ plugins: [{ name: "p", error: "no socket" }] }, "plugins: p: no", "fail"],
  [
    {
      otherPlugins: [{
        agent: "lb",
        plugin: "p",
        level: "warn",
        text: "w1 DOWN",
      }],
    },
    "plugins: p at lb: w1 DOWN",
    "warn",
  ],
  [
    { aheadMs: new Map([["a", 1], ["b", 172_800_400], ["c", -5_000]]) },
    "wall-clocks: Wall clocks differ: b is 48h0m0s ahead",
    "warn",
  ],
  [{ clocks: [1n, 2n ** 63n, 1n] }, "clocks: A Lamport time", "warn"],
];

Deno.test("a healthy cluster passes all checks", () => {
  const { level, checks } = examine(HEALTHY);
  assert.equal(level, "ok", JSON.stringify(checks));
  assert.ok(checks.every(({ advice }) => advice === ""));
  assert.equal(checks[0]?.text, "1 member answers over UDP");
});

Deno.test("a check that could not run is not blamed on the service", () => {
  const adviceFor = (shortage: boolean) => {
    const services = [{ name: "web", level: "critical", output: "", shortage }];
    const { checks } = examine({ ...HEALTHY, services });
    const found = checks.find(({ name }) => name === "services");
    assert.equal(found?.level, "fail");
    return found.advice;
  };
  assert.match(adviceFor(false), /^Repair the service/);
  assert.match(adviceFor(true), /^Find what uses up the machine's processes/);
});

Deno.test("an advertised address is blamed if all answers are lost", () => {
  const { checks } = examine({
    ...HEALTHY,
    advertised: { address: "192.0.2.1:7946", isOurs: false },
    testResults: reached(undefined, undefined, "answered"),
  });
  const [udp, reachable, ...others] = checks.filter(({ level }) =>
    level === "fail"
  );
  assert.match(udp?.advice ?? "", /Answers go to 192\.0\.2\.1:7946; see -adv/);
  assert.match(reachable?.text ?? "", /^No member reaches 192\.0\.2\.1:7946/);
  assert.deepEqual(others, []);
});

Deno.test("what an agent cannot know is no problem", () => {
  const { level, checks } = examine({
    ...HEALTHY,
    descriptors: undefined,
    receiveBuffer: undefined,
    hasFacts: false,
  });
  const namesWith = (start: string) =>
    checks.filter(({ text }) => text.startsWith(start)).map(({ name }) => name);
  assert.equal(level, "ok");
  assert.deepEqual(namesWith("Does not apply"), ["descriptors", "buffer"]);
  assert.deepEqual(namesWith("Unknown"), [
    "reachable",
    "label",
    "unique",
  ]);
});

Deno.test("the first agent of a cluster is healthy, also with its own address as a seed", () => {
  const alone = {
    ...HEALTHY,
    members: HEALTHY.members.slice(0, 1),
    testResults: new Map(),
    expect: 0,
  };
  const levelWith = (seeds: DoctorInput["seeds"]) =>
    examine({ ...alone, seeds }).level;
  assert.equal(levelWith([]), "ok");
  assert.equal(levelWith([{ address: "a:7946", isOwn: true }]), "ok");
  const other = { address: "b:7946", isOwn: false };
  assert.equal(
    levelWith([{ address: "a:7946", isOwn: true }, other]),
    "warn",
  );
  assert.equal(levelWith([other]), "fail");
});

Deno.test("each counter of losses is a documented metric", async () => {
  const page = new URL(
    "../../../docs/internals/metrics.md",
    import.meta.url,
  );
  const text = await Deno.readTextFile(page);
  const unknown = LOSS_COUNTERS.filter(({ name }) =>
    !text.includes(`\`${name}\``)
  );
  assert.deepEqual(unknown, []);
});

Deno.test("suspicionsOf() has no doubts that a success has ended", () => {
  const doubtersAfter = (accusations: number, agoMs: number) => {
    const ring = new FactRing(64);
    const nowMs = 700_000;
    for (let i = 0; i < accusations; i++) {
      ring.add(FactKind.refuted, nowMs - agoMs, "a", "b");
      ring.add(FactKind.refuted, nowMs - agoMs, "a", "a");
      ring.add(FactKind.late, nowMs - agoMs, "a");
    }
    return suspicionsOf(ring, "a", nowMs, String, () => undefined).accusers;
  };
  assert.deepEqual(doubtersAfter(3, 1_000), ["b"]);
  // As after a restart.
  assert.deepEqual(doubtersAfter(1, 1_000), []);
  assert.deepEqual(doubtersAfter(9, 61_000), []);
});

Deno.test("a member that failed is explained as `serf why` does, and nobody else is blamed", () => {
  const found = (more: Partial<DoctorInput>) =>
    examine({ ...HEALTHY, members: B_FAILED, testResults: new Map(), ...more })
      .checks.filter(({ level }) => level !== "ok");
  assert.deepEqual(
    found({ verdicts: CRASHED, expect: 0, healthScore: 2 }),
    [{
      name: "members",
      level: "fail",
      text: "The agent of b has crashed",
      advice: "Start it again.",
    }],
  );
  assert.equal(found({ healthScore: 2 })[0]?.text, "b has failed");
});

Deno.test("the log and the configuration give notes, for those who may read the log", () => {
  const notesOf = (isSecret: boolean) => {
    const logged = { errors: ["[ERR] a"], warnings: ["[WARN] c"], isSecret };
    const { level, checks } = examine({
      ...HEALTHY,
      logged,
      configWarnings: ["Odd"],
    });
    assert.equal(level, "ok");
    return checks.filter(({ advice }) => advice !== "").map(({ text }) => text);
  };
  assert.deepEqual(notesOf(false), [
    "The agent has logged errors in the last ten minutes:\n[ERR] a\n[WARN] c",
    "The agent has warnings about its configuration:\nOdd",
  ]);
  assert.deepEqual(notesOf(true), [
    "The agent has logged errors in the last ten minutes",
    "The agent has warnings about its configuration",
  ]);
});

Deno.test("a member that answers now has the right keys", () => {
  const { level } = examine({
    ...HEALTHY,
    otherKeys: ["b"],
    otherLabels: ["b"],
  });
  assert.equal(level, "ok");
});

Deno.test("each problem fails its own check only, with an advice", () => {
  for (const [change, expected, level] of CASES) {
    const report = examine({ ...HEALTHY, ...change });
    const found = report.checks.filter((check) => check.level !== "ok");
    const [first] = found;
    assert.equal(found.length, 1, expected);
    assert.ok(
      `${first?.name}: ${first?.text}`.startsWith(expected),
      first?.text,
    );
    assert.equal(report.level, level);
    assert.notEqual(first?.advice, "");
  }
});

Deno.test("suspicionsOf() forgets the wrong key of a sender that has joined since", () => {
  const ring = new FactRing(64);
  ring.add(FactKind.joined, 0, "c");
  ring.add(FactKind.keyDiffers, 1, "", "b");
  ring.add(FactKind.keyDiffers, 1, "", "c");
  ring.add(FactKind.joined, 2, "b");
  assert.deepEqual(suspicionsOf(ring, "a", 3, String, String).otherKeys, ["c"]);
});

Deno.test("suspicionsOf() sees no conflict with our previous process", () => {
  const ring = new FactRing(64);
  ring.add(FactKind.claimed, 0, "a", "10.0.0.8:1");
  ring.add(FactKind.claimed, 0, "a", "10.0.0.9:1");
  ring.add(FactKind.claimed, 0, "b", "10.0.0.9:1");
  const isFormer = (address: string) => address === "10.0.0.9:1";
  const { claims } = suspicionsOf(ring, "a", 0, String, String, isFormer);
  assert.deepEqual(claims, ["b at 10.0.0.9:1", "a at 10.0.0.8:1"]);
});

Deno.test("suspicionsOf() has what a node noted in the last ten minutes", () => {
  const ring = new FactRing(64);
  ring.add(FactKind.claimed, 0, "old", "10.0.0.9:1");
  const nowMs = 700_000;
  ring.add(FactKind.keyDiffers, nowMs, "", "10.0.0.7:1");
  ring.add(FactKind.keyDiffers, nowMs, "", "10.0.0.7");
  ring.add(FactKind.keyDiffers, nowMs, "g", "10.0.0.7:1");
  ring.add(FactKind.labelDiffers, nowMs, "e", "10.0.0.8:1");
  ring.add(FactKind.claimed, nowMs, "b", "10.0.0.9:1");
  // It has moved to that address.
  ring.add(FactKind.claimed, nowMs, "g", "10.0.0.7:1");
  const addressOf = (name: string) =>
    name === "g" ? "10.0.0.7:1" : "10.0.0.9:2";
  assert.deepEqual(suspicionsOf(ring, "a", nowMs, () => "g", addressOf), {
    hasFacts: true,
    accusers: [],
    otherKeys: ["g"],
    otherLabels: ["e"],
    claims: ["b at 10.0.0.9:1"],
  });
  assert.equal(
    suspicionsOf(undefined, "a", nowMs, String, String).hasFacts,
    false,
  );
});

Deno.test("doctor advises the profile wan only where it is not in use", () => {
  const adviceWith = (timeoutMs: number) => {
    const testResult = {
      shortMs: 700,
      longMs: 700,
      stream: "answered",
      timeoutMs,
    } as const;
    const { checks } = examine({
      ...HEALTHY,
      testResults: new Map([["b", testResult]]),
    });
    return checks.find(({ name }) => name === "udp")?.advice ?? "";
  };
  assert.match(adviceWith(500), /-profile=wan/);
  assert.equal(adviceWith(3_000), "");
});

Deno.test("doctor names a handler that keeps other events waiting", () => {
  const checkOf = (runningMs: number, waiting: number) => {
    const queue = {
      script: "sleep 99",
      event: "query:slow",
      runningMs,
      waiting,
    };
    return examine({ ...HEALTHY, blockedQueues: [queue] }).checks
      .find(({ name }) => name === "handlers");
  };
  assert.equal(
    checkOf(20_000, 3)?.text,
    "'sleep 99' has run for 20 s for query:slow, and 3 events wait behind it",
  );
  const levels = [checkOf(1_000, 3), checkOf(20_000, 0), checkOf(700_000, 0)];
  assert.deepEqual(levels.map((check) => check?.level), ["ok", "ok", "warn"]);
});

Deno.test("members that are silent together get one sentence, and the advice to force them out", () => {
  const names = ["w3", "w4", "w5"];
  const { advice } = WORDS.cut;
  const { checks } = examine({
    ...HEALTHY,
    members: [
      ...HEALTHY.members,
      ...names.map((name) => ({
        name,
        status: "failed" as const,
        tagBytes: 1,
        isFitForDns: true,
      })),
    ],
    verdicts: new Map(
      names.map((
        name,
      ) => [name, { cause: "cut", text: `${name} and 2 others`, advice }]),
    ),
  });
  const members = checks.find(({ name }) => name === "members");
  assert.match(
    members?.text ?? "",
    /^Most likely: w3, w4, w5 are silent: [^;]*$/,
  );
  assert.match(members?.advice ?? "", /serf force-leave/);
});

Deno.test("a plug-in that fails does not hide the warning of another", () => {
  const plugins = [{ name: "a", warning: "odd" }, { name: "b", error: "down" }];
  const found = examine({ ...HEALTHY, plugins }).checks.find(({ name }) =>
    name === "plugins"
  );
  assert.deepEqual([found?.level, found?.text], ["fail", "b: down\na: odd"]);
});

Deno.test("examine() gives no verdict on roles while the agent is cut off", () => {
  const checksWith = (rolesDoubt: string | undefined) => {
    const { checks } = examine({
      ...HEALTHY,
      members: B_FAILED,
      services: [{ name: "web", level: "critical", output: "refused" }],
      rolesDoubt,
      roles: [{
        role: "db",
        level: "fail",
        servers: 1,
        serving: 0,
        healthy: 0,
        kept: 0,
        text: "0 of 1 healthy",
        details: ["b has failed"],
        members: [{ name: "b", state: "failed", gets_traffic: false }],
      }],
    });
    return new Map(
      checks.map((
        { name, level, text, advice },
      ) => [name, `${level} ${text} ${advice}`]),
    );
  };
  const cutOff = checksWith(CUT_OFF_TEXT);
  assert.match(`${cutOff.get("roles")}`, /^fail Unknown/);
  assert.doesNotMatch(`${cutOff.get("roles")}`, /has failed|Repair/);
  assert.match(`${cutOff.get("services")}`, /^fail web: refused/);
  assert.match(`${checksWith(undefined).get("roles")}`, /b has failed Repair/);
});
