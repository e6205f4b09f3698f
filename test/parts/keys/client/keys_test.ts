/** The client side of `serf keys`, with members that answer anything. */

import assert from "node:assert/strict";
import type { RpcClient } from "../../../../lib/api/rpc_client.ts";
import { KeyError } from "../../../../lib/net/key_error.ts";
import { surveyStages } from "../../../../lib/parts/keys/client/encryption.ts";
import {
  type KeyTask,
  planChange,
} from "../../../../lib/parts/keys/client/key_change.ts";
import { KeyRotator } from "../../../../lib/parts/keys/client/keys.ts";
import { fingerprintOf } from "../../../../lib/system/key_fingerprint.ts";
import { NO_KEY_REPORT } from "../../../../lib/serf/query/key_manager.ts";
import type {
  KeyCapabilities,
  RotationRecord,
} from "../../../../lib/serf/query/key_record.ts";

const keyOf = (byte: number) => new Uint8Array(16).fill(byte).toBase64();
const idOf = (key: string) => fingerprintOf(Uint8Array.fromBase64(key));
const [A, B, C] = [keyOf(1), keyOf(2), keyOf(3)];
const OURS = { savesKeys: true, file: { has: [], trouble: "" } };
const TO_B: RotationRecord = {
  revision: 4,
  to: idOf(B),
  from: [idOf(A)],
  startedMs: 0,
  keepOldMs: 60_000,
  isDone: false,
};

interface Member {
  /** Without keys, it answers with an error. */
  keys?: string[];
  status?: string;
  /** HashiCorp's agents have none. */
  habits?: Partial<KeyCapabilities>;
  /** Its error after each change, which it makes nevertheless. */
  error?: string;
  /** How many of its next lists of keys, and of its next habits, get lost. */
  lost?: { keys: number; habits: number };
}

function clusterOf(members: Record<string, Member>) {
  const all = Object.entries(members);
  const clock = { nowMs: 0, lists: 0, requests: [] as string[] };
  const answers = <T>(of: (member: Member) => T | undefined | false) =>
    new Map(all.flatMap(([name, member]) => {
      const answer = member.status === undefined && of(member);
      return answer ? [[name, answer] as const] : [];
    }));
  const change =
    (kind: string, apply: (others: string[], key: string) => string[]) =>
    (key: string) => {
      clock.requests.push(`${kind} at ${clock.nowMs}`);
      for (const [, each] of all) {
        if (kind === "install" && each.keys?.includes(key)) continue;
        each.keys &&= apply(each.keys.filter((other) => other !== key), key);
      }
      const messages = answers(({ error }) => error);
      if (messages.size === 0) return;
      throw new KeyError("failed", { ...NO_KEY_REPORT, messages });
    };
  const client = {
    members: () =>
      all.map(([name, { status = "alive" }]) => ({ name, status })),
    keyRings() {
      assert.ok(++clock.lists < 1_000, "the rotation never ends");
      return {
        rings: answers(({ keys, lost }) => !(lost && lost.keys-- > 0) && keys),
        messages: answers(({ keys }) => !keys && "Keyring is empty"),
      };
    },
    keyHabits: (record: string) =>
      answers(({ habits, lost }) => {
        if (lost && lost.habits-- > 0) return false;
        if (habits && record) {
          Object.assign(habits, { record: JSON.parse(record) });
        }
        return habits ? JSON.stringify(habits) : "unknown query";
      }),
    installKey: change("install", (others, key) => [...others, key]),
    useKey: change("use", (others, key) => [key, ...others]),
    removeKey: change("remove", (others) => others),
    query: () => [],
  } as unknown as RpcClient;
  const rotator = new KeyRotator(client, {
    nowMs: () => clock.nowMs,
    pause: (ms) => Promise.resolve((clock.nowMs += ms) > 0),
  });
  const rotate = async () => {
    const steps: string[] = [];
    rotator.learn(B);
    const { stuck } = await rotator.run(TO_B, ({ kind }) => steps.push(kind));
    return [steps.join(), ...stuck ? [stuck.step, ...stuck.why] : []];
  };
  const plan = async (task: KeyTask) =>
    await planChange(rotator, task, await rotator.survey());
  return { client, rotator, clock, rotate, plan };
}

Deno.test("survey() asks again for lost answers, and says why keys or files are unknown", async () => {
  const lost = { keys: 4, habits: 0 };
  const file = { has: [1], trouble: "full" };
  const { rotator } = clusterOf({
    good: { keys: [A], habits: { ...OURS, record: TO_B }, lost },
    stale: { keys: [A, B], habits: { file, record: { ...TO_B, revision: 3 } } },
    theirs: { keys: [A] },
    odd: { keys: ["!"] },
    plain: {},
    gone: { status: "failed" },
  });
  const survey = await rotator.survey();
  assert.deepEqual([...survey.keyrings.keys()], ["good", "stale", "theirs"]);
  assert.match([...survey.unknown].join(), /^odd,.*base64,plain,.*empty$/);
  assert.deepEqual(
    [...survey.files],
    [
      ["stale", { keyring: [idOf(B)], why: "full" }],
      ["theirs", { keyring: [], why: "" }],
    ],
  );
  assert.deepEqual([survey.record, survey.failed], [TO_B, ["gone"]]);
  lost.habits = 4;
  assert.deepEqual(await rotator.survey(), survey);
  lost.habits = 5;
  assert.equal((await rotator.survey()).files.get("good")?.why, "no answer");
  lost.keys = 5;
  assert.equal((await rotator.survey()).unknown.get("good"), "no answer");
  // An answer or an error ends the wait for a member.
  const absent = { status: "failed" };
  const calm = clusterOf({ a: { keys: [A] }, plain: {}, absent });
  await calm.rotator.survey();
  assert.equal(calm.clock.lists, 1);
});

Deno.test("run() removes the old key after both waits, and records the end", async () => {
  const ours = { keys: [A], habits: { ...OURS, record: undefined } };
  const { rotator, clock, rotate } = clusterOf({
    ours,
    theirs: { keys: [A] },
    gone: { status: "failed" },
  });
  assert.deepEqual(await rotate(), ["install,use,settle,keep,remove,done"]);
  assert.equal(clock.requests.join(), "install at 0,use at 0,remove at 61000");
  assert.deepEqual(ours.keys, [B]);
  assert.deepEqual(ours.habits.record, { ...TO_B, revision: 5, isDone: true });
  assert.equal(await rotator.publishRecord(TO_B), true);
  assert.equal(await clusterOf({ a: {} }).rotator.publishRecord(TO_B), false);
});

Deno.test("run() waits for members that leave until an hour after its own start, and names them", async () => {
  const hourMs = 3_600_000;
  const record = { ...TO_B, keepOldMs: 24 * hourMs };
  // The second run resumes a rotation that began long ago.
  for (const beganMs of [0, 5 * hourMs]) {
    // From the start on, another member leaves every 25 minutes.
    const away = {
      failed: [],
      get left() {
        const sinceMs = clock.nowMs - beganMs;
        const name = `n${Math.floor(sinceMs / 1_500_000)}`;
        return [{ name, ageMs: sinceMs % 1_500_000 }];
      },
    };
    const { rotator, clock } = clusterOf({
      a: { keys: [A], habits: { ...OURS, away } },
    });
    clock.nowMs = beganMs;
    rotator.learn(B);
    const waits: unknown[] = [];
    await rotator.run(record, (step) => {
      if (step.kind === "keep") waits.push([step.untilMs, ...step.members]);
    });
    const untilMs = beganMs + hourMs;
    assert.deepEqual(waits, ["n0", "n1", "n2"].map((name) => [untilMs, name]));
    assert.equal(clock.requests.at(-1), `remove at ${untilMs + 1_000}`);
  }
});

Deno.test("run() gives up at a member that cannot follow, and says why", async () => {
  const error = "Failed to write keyring file: full";
  const habits = { file: { has: [0], trouble: "full" } };
  for (
    const [b, end] of [
      [{ keys: [A, B], error }, ["install", "install", ["b", error]]],
      [{ keys: [A], habits }, ["install", "install", ["b", "full"]]],
      [{}, ["", "ask", ["b", "Keyring is empty"]]],
    ] satisfies [Member, unknown][]
  ) {
    const a = { keys: [A], habits: { ...OURS } };
    const { rotate, clock } = clusterOf({ a, b });
    assert.deepEqual(await rotate(), end);
    assert.deepEqual([a.keys[0], clock.nowMs], [A, 7_000]);
  }
});

Deno.test("run() fails while a file keeps the old key, and ends once that is saved", async () => {
  const file = { has: [0], trouble: "full" };
  const { rotate } = clusterOf({
    a: { keys: [B, A], habits: { ...OURS } },
    b: { keys: [B, A], habits: { file } },
  });
  assert.deepEqual(await rotate(), ["settle,remove,save", "save", [
    "b",
    "full",
  ]]);
  file.trouble = "";
  assert.deepEqual(await rotate(), ["done"]);
});

Deno.test("run() counts the wait before a removal from when all members use the new key", async () => {
  const { client, clock, rotate } = clusterOf({ a: { keys: [A] } });
  const { useKey } = client;
  client.useKey = (key: string) => {
    clock.nowMs += 60_000;
    return useKey(key);
  };
  await rotate();
  assert.deepEqual(clock.requests, [
    "install at 0",
    "use at 60000",
    "remove at 70000",
  ]);
});

Deno.test("run() sends no request for a key that it does not know", async () => {
  const { rotator, clock } = clusterOf({ a: { keys: [A] } });
  await assert.rejects(rotator.run(TO_B, () => {}), /No member has key/);
  assert.deepEqual(clock.requests, []);
});

Deno.test("run() stops when its own agent refuses a request", async () => {
  const { client, rotate } = clusterOf({ a: { keys: [A] } });
  client.installKey = () => Promise.reject(new Error("Permission denied"));
  await assert.rejects(rotate(), /Permission denied/);
});

Deno.test("planChange() begins, resumes and undoes a rotation", async () => {
  const waits = { keepOldMs: 1 };
  const plan = (task: KeyTask, record?: RotationRecord, keys = [A, B]) => {
    const a = { keys: [B, A], habits: { ...OURS, record } };
    return clusterOf({ a, b: { keys }, c: { keys } }).plan(task);
  };
  const random = { kind: "new", key: undefined, waits } as const;
  const resume = { kind: "resume", waits } as const;
  const changed = { ...TO_B, ...waits, revision: 5 };
  const done = { ...TO_B, isDone: true };
  const [a, b, c] = [A, B, C].map(idOf);
  assert.deepEqual(await plan({ ...resume, waits: undefined }, TO_B), TO_B);
  assert.deepEqual(await plan(resume, TO_B), changed);
  const undone = await plan({ kind: "abort", waits }, TO_B);
  assert.deepEqual(undone, { ...changed, to: a, from: [b] });
  await assert.rejects(plan(resume, done), /no key rotation/);
  await assert.rejects(plan(random, TO_B), /under way/);
  // The most used key comes first, because `-abort` returns to it.
  const next = await plan({ ...random, key: C }, done, [A, C]);
  assert.deepEqual(
    { ...next, startedMs: 0 },
    { ...changed, to: c, from: [a, b] },
  );
  assert.deepEqual((await plan(random, TO_B, [B, A])).from, [b, a]);
  const many = Array.from({ length: 16 }, (_, i) => keyOf(i + 1));
  assert.equal((await plan(random, undefined, many)).revision, 1);
  await assert.rejects(plan(random, done, [...many, keyOf(0)]), /17 keys/);

  const late = clusterOf({ a: { keys: [B], habits: { record: TO_B } } });
  await assert.rejects(
    late.plan({ ...resume, kind: "abort" }),
    /already removed/,
  );
  assert.equal((await late.plan(resume)).to, b);

  const habits = { record: TO_B };
  const early = clusterOf({ a: { keys: [A], habits } });
  await assert.rejects(early.plan(resume), /no member has/);
  assert.deepEqual(habits.record, { ...done, revision: 5, from: [] });
  await assert.rejects(early.plan(random), /restart: a\./);
  assert.equal((await early.plan({ ...random, key: C })).to, c);
});

Deno.test("surveyStages() infers the stages of members that do not tell them", async () => {
  const { client } = clusterOf({
    a: { keys: [A] },
    b: {},
    c: { keys: [A], habits: { acceptsPlaintext: true } },
    d: { habits: { acceptsPlaintext: false } },
    e: { habits: { acceptsPlaintext: true, takesSteps: true } },
  });
  const rows = [...(await surveyStages(client)).members.values()].map((
    { stage, key, problem, remedy },
  ) => [stage, key, problem ?? remedy?.match(/HashiCorp/)?.[0]]);
  assert.deepEqual(rows, [
    ["encrypted", idOf(A), "HashiCorp"],
    ["plain", "", "HashiCorp"],
    ["prepared", idOf(A), "no answer"],
    ["encrypted", "", "no answer"],
    ["plain", "", "no answer"],
  ]);
});
