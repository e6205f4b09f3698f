/** What a rollout does in each situation: a table of cases, which the fake cluster plays. */

import assert from "node:assert/strict";
import { utf8Text } from "../../../../lib/kit/bytes.ts";
import { encodeFileReference } from "../../../../lib/parts/pushed_files/file_reference.ts";
import { RolloutCoordinator } from "../../../../lib/parts/rollout/client/coordinator.ts";
import {
  hasEnded,
  type Rollout,
} from "../../../../lib/parts/rollout/client/state.ts";
import { OperationError } from "../../../../lib/operations/error.ts";
import {
  abortRollouts,
  findRollout,
  readRollout,
} from "../../../../lib/parts/rollout/client/stored_state.ts";
import type { RolloutPlan } from "../../../../lib/parts/rollout/messages.ts";
import { type AnswerChanges, FakeCluster, IDLE } from "./fake_cluster.ts";

const PLAN: RolloutPlan = {
  name: "deploy",
  payload: "v42",
  where: {},
  batch: "1",
  canary: "",
  maxFailed: 0,
  settleMs: 0,
  timeoutMs: 60_000,
};

const WEB = { role: "web", port: "80" };
const TAGS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  web: WEB,
  db: { role: "db" },
  bare: {},
  drained: { ...WEB, drain: "yes" },
  broken: { ...WEB, drain: "yes", "drain.reason": "rollout a did not succeed" },
  sick: { ...WEB, check: "critical:web" },
  backup: { ...WEB, backup: "yes" },
};

type Action = (cluster: FakeCluster, command: Command) => unknown;
type Command = { kill(): void; interrupt(): void };

interface Case extends Partial<RolloutPlan> {
  /** Keys of `TAGS` for n0, n1 and so on, or `hashicorp`. The load balancer b1 is always there. */
  readonly members?: string;
  readonly isForced?: boolean;
  /** What happens at `start`, at `end`, or at a step, such as `n0` (a wave) or `n0 running`. */
  readonly on?: Readonly<Record<string, Action | readonly Action[]>>;
  /** Further commands. */
  readonly next?: "resume" | "retry" | "resume resume";
  /** The waves and settle times, and after a colon the state of each member. */
  readonly story: string;
  /** The warnings, remarks and errors. There are none by default. */
  readonly says?: RegExp;
}

const set = (...args: Parameters<FakeCluster["set"]>): Action => (cluster) =>
  cluster.set(...args);
const crash = (name: string) => set(name, { status: "failed" });
const leave = (name: string) => set(name, { status: "left" });
const after = (ms: number, act: Action): Action => (cluster, command) =>
  cluster.clock.pause(ms).then(() => act(cluster, command));
const tag = (name: string, key: string) => set(name, { tags: TAGS[key] ?? {} });
const breaks = (name: string): Action => (cluster) => cluster.broken.add(name);
const repair: Action = (cluster) => cluster.broken.clear();
const kill: Action = (_, command) => command.kill();
const interrupt: Action = (_, command) => command.interrupt();
/** Gives all members checks, which pass for so long after the deploy. */
const works = (ms = Infinity): Action => ({ members, worksMs }) =>
  members.forEach((_, name) => worksMs.set(name, ms));
/** Changes the answers to the requests whose JSON contains a text; `null` loses them. */
const says = (name: string, to: string, what: AnswerChanges | null) =>
  set(name, { says: (asked) => JSON.stringify(asked).includes(to) && what });
const down = (...names: string[]): Action => ({ balancers }) =>
  balancers.forEach((balancer) => balancer.down = names);
const needs = (node: string, isDrained: boolean) =>
  says("b1", `${isDrained},"asks"`, { needed: { node, plugin: "east" } });

const fileAt = (pushedMs: number) => ({
  sha256: `${pushedMs}`.repeat(64),
  size: 1,
  holders: [],
  pushedMs,
});
const PUSH = {
  name: "config:app",
  payload: utf8Text(encodeFileReference(fileAt(2))),
};
const drainMs = 5_000;
const settleMs = 30_000;

// deno-fmt-ignore
const CASES: Readonly<Record<string, Case>> = {
  // The choice of waves.
  "members without traffic go first, and a wave gets smaller":
    { members: "web web drained drained", drainMs, batch: "1/2",
      story: "n2 n3, n0, n1: ok ok ok ok", says: /^n2 stays drained; n3 stays drained$/ },
  "it stops before the last server":
    { members: "web drained", drainMs,
      story: "n1: waiting ok", says: /n0 is the last server of role web .*; needsForce$/ },
  "the canary is not the last server either":
    { members: "web sick", drainMs, canary: "n0",
      story: ": waiting waiting", says: /n0 is the last server/ },
  "it takes the last server if it is forced":
    { drainMs, isForced: true, batch: "2",
      story: "n0 n1: ok ok", says: /^no server of role web .* n1 is drained$/ },
  "a backup takes over, but not while it is drained itself":
    { members: "web backup", drainMs, batch: "2", story: "n1, n0: ok ok" },
  "each role keeps a server":
    { members: "db db web web", drainMs, batch: "1/1", story: "n0 n2, n1 n3: ok ok ok ok" },
  "selected members without a role are one role":
    { members: "bare bare", drainMs, batch: "2", story: "n0, n1: ok ok" },
  "the only member of a role causes a warning":
    { members: "db web web", drainMs,
      story: "n0, n1, n2: ok ok ok", says: /^no server of role db .* n0 is drained$/ },
  "without a drain, all go at once if the operator says so":
    { batch: "1/1", story: "n0 n1: ok ok", says: /^if the handler stops .* of role web$/ },
  "without a drain, waves get smaller":
    { members: "web web db db", batch: "3", story: "n0 n2, n1 n3: ok ok ok ok" },
  "without a drain, the last server causes a warning":
    { members: "web drained",
      story: "n1, n0: ok ok", says: /^n1 stays drained; .* n0 leaves no server of role web$/ },
  "a server that the load balancer has down goes first":
    { on: { start: down("n1") },
      story: "n1, n0: ok ok", says: /^if .* n0 leaves no server of role web$/ },
  "a load balancer that has all servers down is ignored":
    { drainMs, batch: "2", on: { start: down("n0", "n1") }, story: "n0, n1: ok ok" },
  "a member that is away lets the others go first":
    { members: "web web web sick",
      on: { "n3 ok": crash("n0"), "n1 ok": set("n0", { status: "alive" }) },
      story: "n3, n1, n0, n2: ok ok ok ok" },
  "the last server in the list of a plug-in waits":
    { drainMs, on: { start: needs("n0", false) },
      story: "n1: waiting ok", says: /n0 is the last server of plug-in east at b1/ },

  // Drains.
  "a drain ends if the other servers go while the load balancer is late":
    { members: "db db web web", drainMs, batch: "1/1",
      on: { "n0 n2": [crash("n3"), says("b1", "check", { plugins: "late" })] },
      story: "n0 n2: waiting waiting waiting waiting", says: /web .* n2 is needed; needsForce$/ },
  "a drain ends if the other servers go while requests finish":
    { drainMs: 60_000, on: { n0: after(30_000, leave("n1")) },
      story: "n0: waiting waiting", says: /n0 is needed/ },
  "a drain ends if a plug-in needs the member":
    { drainMs, on: { start: needs("n0", true) },
      story: "n0: waiting waiting", says: /of plug-in east at b1 .* n0 is needed/ },
  "an interrupt ends a drain":
    { drainMs, on: { "n0 draining": interrupt },
      story: "n0: waiting waiting", says: /^Interrupted$/ },
  "it stops for a load balancer that is late":
    { drainMs, on: { n0: says("b1", "check", { plugins: "late", text: "stuck" }) },
      story: "n0: waiting waiting", says: /b1 has not applied the drain .*stuck/ },
  "it stops for a load balancer that no longer answers":
    { drainMs, on: { n0: says("b1", "check", null) },
      story: "n0: waiting waiting", says: /b1 does not answer$/ },
  "it stops for a load balancer whose agent is down":
    { drainMs, on: { n0: crash("b1") },
      story: "n0: waiting waiting", says: /the agent of b1 is down, so/ },
  "it only warns of that load balancer if it is forced":
    { drainMs, isForced: true, on: { n0: crash("b1") },
      story: "n0, n1: ok ok", says: /^a load balancer at b1 [^;]*; unconfirmed b1,failed$/ },
  "it does not warn of an absent agent whose plug-ins keep no list":
    { drainMs, on: { start: says("b1", "check", { hasLists: false }), n0: crash("b1") },
      story: "n0, n1: ok ok" },
  "it stops for an agent that does not even acknowledge":
    { drainMs, on: { start: set("b1", { isCutOff: true }) },
      story: ": waiting waiting", says: /b1 does not answer$/ },
  "an agent of ours that only ever acknowledges may have a load balancer":
    { drainMs: 20_000, on: { start: says("b1", "check", null) },
      story: ": waiting waiting", says: /because b1 does not answer$/ },
  "the next wave waits until the load balancer uses the last one again":
    { drainMs, on: { n0: says("b1", '["n0"],"isDraining":false', { plugins: "late" }) },
      story: "n0: ok waiting", says: /not applied the end of the drain/ },
  "the next wave waits until the end of a drain has reached our agent":
    { drainMs, on: { n0: [tag("n0", "drained"), says("n0", "", { isDrained: false })] },
      story: "n0: ok waiting", says: /not yet learned/ },
  "a member that stays critical after a drain has failed":
    { members: "web sick", drainMs, story: "n1: waiting failed", says: /n1: its check web fails/ },
  "a critical tag does not count if the member says that it is healthy":
    { members: "sick web web", drainMs, batch: "2",
      on: { start: says("n0", "recall", { isHealthy: true }) },
      story: "n0 n1, n2: ok ok ok" },

  // Failures.
  "it stops when too many have failed, and a retry repeats only those":
    { members: "web web web web", maxFailed: 1, next: "retry",
      on: { start: [breaks("n0"), breaks("n2")], end: repair },
      story: "n0, n1, n2, retry, n0, n2, n3: ok ok ok ok", says: /^Stopped, because 2 failed$/ },
  "a tolerated failure is no success":
    { maxFailed: 1, on: { start: breaks("n0") }, story: "n0, n1: failed ok", says: /^1 failed$/ },
  "a failed canary stops it at once, also after a resume":
    { canary: "n1", maxFailed: 9, settleMs, next: "resume", on: { start: breaks("n1") },
      story: "n1, resume: waiting failed", says: /canary failed; .*canary failed$/ },
  "another member goes first and alone if the canary is gone":
    { members: "bare bare bare bare", canary: "n0", batch: "1/1", next: "retry",
      on: { start: breaks("n0"), end: crash("n0") },
      story: "n0, retry, n1, n2 n3: ok ok ok", says: /canary n0 is gone.*missed n0,failed$/ },
  "a member that is gone counts as failed in a resume":
    { next: "resume", on: { start: breaks("n0"), end: crash("n0") },
      story: "n0, resume: waiting", says: /1 failed; away.* n0 .*1 failed/ },
  "a member that crashes during its deploy is no success":
    { on: { "n0 running": crash("n0") },
      story: "n0: unknown waiting", says: /^n0: the member is gone; Stopped, because 1 failed$/ },
  "a member that restarts during its deploy is no success":
    { on: { "n0 running": (c) => c.restart("n0") },
      story: "n0: unknown waiting", says: /^n0: its agent has restarted since; [^;]*$/ },
  "a deploy that does not end in time is no success":
    { on: { start: says("n0", "run", { state: "running", waitsFor: "web" }) },
      story: "n0: unknown waiting",
      says: /^n0 is not healthy yet: web; n0: not finished .*; late n0$/ },
  "an interrupt in the settle time begins no further wave":
    { settleMs, on: { "30s": interrupt }, story: "n0, 30s: ok waiting", says: /^Interrupted$/ },
  "it begins although a member is cut off for a while":
    { on: { start: [set("n1", { isCutOff: true }), after(20_000, set("n1", { isCutOff: false }))] },
      story: "n0, n1: ok ok" },
  "a refusal stops it":
    { on: { start: says("n1", "run", { refused: "taken over" }) },
      story: "n0, n1: ok waiting", says: /^n1: taken over$/ },
  "members that have left, or no longer match, are passed over":
    { members: "web web web", where: { role: "web" },
      on: { "n0 ok": [leave("n1"), tag("n2", "db")] },
      story: "n0: ok", says: /^n2 no longer matches; missed n1,left,n2,alive$/ },
  "it fails if no member is left":
    { on: { begun: [leave("n0"), leave("n1")] },
      story: ": waiting waiting", says: /^No live member matches any more/ },

  // After a wave.
  "a release that fails within the settle time reaches only the first wave":
    { settleMs, on: { start: works(20_000) },
      story: "n0, 30s: failed waiting", says: /^n0: was healthy at first/ },
  "a release that fails slowly is found at the oldest live server":
    { members: "drained sick web web web web", settleMs,
      on: { start: works(), n2: works(50_000), n3: crash("n2") },
      story: "n0, 30s, n1, 30s, n2, 30s, n3, 30s, n4, 30s: ok ok failed failed ok waiting",
      says: /n3: was healthy at first.*n2: the member is gone.*because 1 failed/ },
  "a rollout that stops does not wait for the load balancer":
    { drainMs, on: { start: works(0), n0: says("b1", '"isDraining":false', { plugins: "late" }) },
      story: "n0: failed waiting", says: /1 failed$/ },
  "the last wave settles for ten seconds at most":
    { settleMs, on: { start: works() }, story: "n0, 30s, n1, 10s: ok ok" },
  "a member that leaves in the settle time has failed":
    { settleMs, on: { "30s": leave("n0") },
      story: "n0, 30s: failed waiting", says: /^n0: the member is gone since/ },
  "without a settle time, a member may leave after its deploy":
    { members: "bare bare bare", on: { "n0 ok": leave("n0") }, story: "n0, n1, n2: ok ok ok" },
  "after the last wave a member may leave, but not crash":
    { members: "bare bare", batch: "2", settleMs,
      on: { start: works(), "10s": [leave("n0"), crash("n1")] },
      story: "n0 n1, 10s: ok failed", says: /^n1: the member is gone since/ },
  "checks that do not pass again in time are no success":
    { on: { start: [works(), says("n0", "recheck", { isChecking: true, waitsFor: "web" })] },
      story: "n0: unknown waiting",
      says: /^n0 has not settled yet: web; n0: its checks did not pass/ },
  "a member that has restarted after its deploy has not failed":
    { settleMs, on: { start: works(), "30s": (c) => c.restart("n0") },
      story: "n0, 30s, n1, 10s: ok ok" },
  "a member that is silent about its checks has not failed":
    { on: { start: [works(), says("n0", "recheck", null)] }, story: "n0, n1: ok ok" },
  "a refusal to repeat the checks stops it":
    { on: { start: [works(), says("n0", "recheck", { refused: "no", code: "aborted" })] },
      story: "n0: ok waiting", says: /; wasAborted$/ },
  "a refusal of 0.3.0 has no code":
    { on: { start: [works(), says("n0", "recheck", { refused: "this rollout was aborted", capability: 0 })] },
      story: "n0: ok waiting", says: /; wasAborted$/ },
  "a member may stay as unhealthy as it was":
    { members: "sick web web",
      on: { start: [works(), says("n0", "recheck", { isChecking: true })] },
      story: "n0, n1, n2: ok ok ok", says: /^checks fail at n0 [^;]*$/ },
  "an unhealthy member must keep its other checks":
    { members: "sick web",
      on: { start: [works(), says("n0", "recheck", { isChecking: true, waitsFor: "db" })] },
      story: "n0: unknown waiting", says: /1 failed$/ },
  "a member that has recovered shows that the release works":
    { members: "sick", on: { start: [works(), says("n0", "recheck", { verified: "all" })] },
      story: "n0: ok" },
  "checks are ignored if an operator has drained all members":
    { members: "drained drained", batch: "2",
      story: "n0 n1 forced: ok ok", says: /^all selected members are drained/ },
  "checks count again when one of them gets traffic":
    { members: "drained drained", on: { "n0 ok": tag("n1", "sick") },
      story: "n0 forced, n1: ok ok", says: /^all selected/ },
  "checks count if a failed rollout has drained a member":
    { members: "drained broken", batch: "2", story: "n0 n1: ok ok", says: /^n0 stays/ },
  "checks count at a drained canary":
    { members: "drained", canary: "n0", story: "n0: ok", says: /^n0 stays drained$/ },
  "checks count in a rollout that drains":
    { members: "drained", drainMs, story: "n0: ok", says: /^n0 stays drained$/ },

  // Staged pushes.
  "the only wave of a push settles for the whole time":
    { ...PUSH, members: "bare", settleMs, on: { start: works() }, story: "n0, 30s, pushed: ok" },
  "a push is reverted if a member has lost the file, and that member first":
    { ...PUSH, members: "web web web web", on: { n2: set("n2", { tags: { ...WEB, file: "1" } }) },
      story: "n0, n1, n2, back n2, back n0, back n1: ok ok failed waiting",
      says: /^n2: it no longer has the file/ },
  "a push is reverted after an interrupt":
    { ...PUSH, settleMs, on: { "30s": interrupt },
      story: "n0, 30s, back n0: ok waiting", says: /^Interrupted$/ },
  "an interrupt during the last checks prevents the push to all":
    { ...PUSH, members: "bare", on: { start: works(),
      "n0 ok": [says("n0", "recheck", { isChecking: false }), after(3, interrupt)] },
      story: "n0, back n0: ok", says: /^Interrupted$/ },
  "an interrupt during the push to all reverts nothing":
    { ...PUSH, on: { pushed: interrupt }, story: "n0, n1, pushed: ok ok" },
  "a push that a later one has replaced is not reverted":
    { ...PUSH, on: { n1: set("n1", { tags: { file: "3" } }) },
      story: "n0, n1: ok ok", says: /wasAborted$/ },

  // Other commands, and HashiCorp's agent.
  "a resume finishes the wave of a killed command":
    { drainMs, next: "resume", on: { "n0 draining": kill }, story: "n0, resume, n0, n1: ok ok" },
  "a resume includes a deployed member that no longer matches":
    { where: { role: "web" }, members: "web web web", next: "resume", on: { end: tag("n0", "db") },
      story: "n0, n1, n2, resume: ok ok ok" },
  "a resume keeps the size of the waves":
    { members: "bare bare bare bare bare", batch: "1/3", maxFailed: 9, settleMs, next: "resume",
      on: { "30s": kill, end: [crash("n0"), crash("n1")] },
      story: "n0 n1, 30s, resume, n2 n3, 30s, n4: ok ok ok", says: /2 failed/ },
  "a resume repeats the settle time":
    { settleMs, next: "resume", on: { "30s": kill }, story: "n0, 30s, resume, 30s, n1: ok ok" },
  "a resume does not deploy a silent member like HashiCorp's agent":
    { next: "resume", on: { "1s": kill, end: says("n1", "", null) }, settleMs: 1_000,
      story: "n0, 1s, resume: ", says: /^n1 does not answer$/ },
  "resumes do not repeat a member that was taken for HashiCorp's agent":
    { members: "bare bare", next: "resume resume",
      on: { start: [says("n0", "", null), says("b1", "asksMarks", { foreign: ["n0"] })], end: says("n0", "", {}) },
      story: "n0, n1, resume, resume: ok ok", says: /^deployed without checks, .*: n0$/ },
  "a resume does not repeat HashiCorp's agent where it has failed":
    { members: "hashicorp bare", next: "resume", on: { start: breaks("n0") },
      story: "n0, resume: failed waiting", says: /1 failed; .*1 failed$/ },
  "a retry repeats HashiCorp's agent only where it has failed":
    { members: "hashicorp hashicorp bare", next: "retry", on: { start: breaks("n1"), end: repair },
      story: "n0, n1, retry, n1, n2: ok ok ok", says: /n1: its handler has not answered/ },
  "HashiCorp's agent is not deployed unless a member stores that":
    { members: "hashicorp", on: { begun: says("b1", "note", { refused: "stopped" }) },
      story: "n0: waiting", says: /No member answers any more$/ },
  "it does not begin unless a member stores who runs HashiCorp's agent":
    { members: "hashicorp", on: { start: says("b1", "note", null) },
      story: ": ", says: /^No member answers any more$/ },
  "it does not begin with HashiCorp's agents alone":
    { members: "hashicorp", on: { start: crash("b1") }, story: ": ", says: /^n0 does not answer, and .* HashiCorp's$/ },
};

/** Plays a case, and returns the cluster, the story and what the commands have said. */
async function play(given: Case): Promise<[FakeCluster, string, string]> {
  const { members = "web web", isForced = false, on = {}, next } = given;
  const cluster = new FakeCluster(1, members.split(" ").length, 0);
  for (const [i, key] of members.split(" ").entries()) {
    if (key === "hashicorp") cluster.members.set(`n${i}`, { ...IDLE });
    else cluster.set(`n${i}`, { tags: TAGS[key] ?? assert.fail(key) });
  }
  cluster.addBalancer("b1", 1_000);
  const [steps, said]: [string[], string[]] = [[], []];
  const results: string[] = [];
  const due = new Map(Object.entries(on));
  let states = "";
  for (const kind of ["new", ...next?.split(" ") ?? []]) {
    const connection = cluster.connect();
    const killed = Promise.withResolvers<void>();
    const command: Command = {
      kill: () => (connection.kill(), killed.resolve()),
      interrupt: () => coordinator.interrupt(),
    };
    const happen = (event: string, log?: string[]) => {
      log?.push(event);
      for (const act of [due.get(event) ?? []].flat()) act(cluster, command);
      due.delete(event);
    };
    const ask: typeof connection.ask = (request, options) => {
      const isExcused = "isForced" in request && !isForced;
      if (isExcused) steps.push(`${steps.pop()?.replace(/ f.*/, "")} forced`);
      return connection.ask(request, options);
    };
    const versionsAt = (nodes: readonly string[]) =>
      Promise.resolve(
        new Map(
          nodes.map((
            node,
          ) => [
            node,
            fileAt(Number(cluster.members.get(node)?.tags?.file ?? 2)) as never,
          ]),
        ),
      );
    const coordinator = new RolloutCoordinator({
      ...connection,
      ask,
      versionsAt,
    }, {
      isForced,
      warn: (text) => said.push(text),
      screen: {
        queued: () => {},
        begun: () => happen("begun"),
        waveBegun: (nodes) => happen(nodes.join(" "), steps),
        revertBegun: (nodes) => steps.push(`back ${nodes}`),
        settling: (ms) => happen(`${ms / 1_000}s`, steps),
        remark: (node, text) => said.push(`${node} ${text}`),
        changed(node, { state, text }) {
          if (text && state !== "ok") said.push(`${node}: ${text}`);
          if (hasEnded({ state })) results.push(`${node} ${state}`);
          happen(`${node} ${state}`);
        },
      },
    });
    if (kind === "new") happen("start");
    else happen(kind, steps);
    const work = coordinator.run(
      kind === "new" ? { kind, plan: { ...PLAN, ...given } } : {
        kind: "resume",
        name: "deploy",
        retries: kind === "retry",
        expected: { payload: { ...PLAN, ...given }.payload },
      },
      ({ plan }) =>
        Promise.resolve(
          plan.name === PUSH.name ? happen("pushed", steps) : undefined,
        ),
    ).catch((error) => {
      if (!(error instanceof OperationError)) throw error;
      said.push(error.message);
    });
    const end = Promise.race([work, killed.promise]);
    await cluster.clock.run(end);
    await end;
    for (const key of ["needsForce", "wasAborted"] as const) {
      if (coordinator[key]) said.push(key);
    }
    for (const key of ["late", "missed", "unconfirmed"] as const) {
      const list = [...coordinator[key]].sort();
      if (list.length > 0) said.push(`${key} ${list}`);
    }
    states = [...coordinator.rollout?.members.values() ?? []]
      .map(({ state }) => state).join(" ");
    happen("end");
  }
  assert.deepEqual([...due.keys()], [], "these events have not happened");
  const published = cluster.requests
    .flatMap((each) => "results" in each ? each.results ?? [] : [])
    .map(({ node, state }) => `${node} ${state}`);
  assert.deepEqual(published, results);
  return [cluster, `${steps.join(", ")}: ${states}`, said.join("; ")];
}

for (const [name, given] of Object.entries(CASES)) {
  Deno.test(`a rollout: ${name}`, async () => {
    const [cluster, story, said] = await play(given);
    assert.equal(story, given.story, `${story}\n${said}`);
    assert.match(said, given.says ?? /^$/);
    assert.deepEqual(cluster.inUse, []);
    // The last request releases the lease, and has the outcome for the timelines.
    const last = cluster.requests.findLast((each) => "by" in each);
    const ok = story.match(/ ok/g)?.length ?? 0;
    assert.equal(last?.do === "end" ? last.outcome?.ok : "no end", ok);
    for (const [name, { isDraining, runs }] of cluster.members) {
      assert.ok(!isDraining || runs > 0, `${name} stays drained`);
    }
  });
}

/** Runs an operation of `serf rollout`, and returns the state of each member. */
async function statesOf(
  cluster: FakeCluster,
  work: Promise<Rollout["members"]>,
): Promise<string> {
  await cluster.clock.run(work);
  return [...await work].map(([node, { state }]) => `${node} ${state}`).join();
}

Deno.test("the status has the noted states of HashiCorp's agents, and no stale ones", async () => {
  const [cluster] = await play({
    members: "bare hashicorp hashicorp hashicorp bare",
    on: { n2: kill },
    story: "",
  });
  cluster.restart("n0");
  cluster.set("b1", { says: () => ({ notes: { n1: "running" } }) });
  const connection = cluster.connect();
  const startMs = connection.now();
  const work = findRollout(connection, "deploy")
    .then(async (found) => (await readRollout(connection, found)).members);
  assert.equal(
    await statesOf(cluster, work),
    "n0 unknown,n1 ok,n2 unknown,n3 waiting,n4 waiting",
  );
  assert.ok(connection.now() - startMs < 30_000, "an ack ends the wait");
});

Deno.test("an abort reports the selected members, and fails for one that only acknowledges it", async () => {
  const [cluster] = await play({
    members: "web web web db",
    where: { role: "web" },
    batch: "2",
    on: { "n1 running": kill },
    story: "",
  });
  const abort = () =>
    statesOf(cluster, abortRollouts(cluster.connect(), "deploy"));
  cluster.set("n0", { says: () => ({ state: "running" }) });
  cluster.set("n1", { says: () => ({ state: "failed" }) });
  assert.equal(await abort(), "n0 running,n1 failed,n2 waiting");
  assert.equal(await abort(), "");
  cluster.set("n0", { says: () => null });
  await assert.rejects(abort(), {
    message: /^n0 does not answer\nThe other members have aborted/,
  });
});
