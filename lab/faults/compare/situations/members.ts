/** Agents that are slow, restart, leave, or have odd names and files. */

import { randomBytes } from "node:crypto";
import { comesTrue, pause } from "../../../../test/tools/until.ts";
import type { Command, Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import type { Situation } from "../situation.ts";

/** Several, because HashiCorp's agent sends its tags in random order. */
const TAGS = [..."abcdefghijkl"];

/** Lets an agent run for 10 ms of every 100, as a limit of 100m does, until the run ends. */
async function throttle(machine: Machine): Promise<never> {
  while (true) {
    machine.signal("SIGSTOP");
    await pause(90);
    machine.signal("SIGCONT");
    await pause(10);
  }
}

/** A command with one more flag at its end, in which `printf` replaces octal escapes by bytes. */
function withBytes(program: Command, flag: string): Command {
  return ["sh", "-c", `exec "$@" "$(printf -- '${flag}')"`, "sh", ...program];
}

/** Two of HashiCorp's agents, one of them with an odd flag, are joined by the program under test. */
async function joinOddMember(site: Site, flag: string): Promise<Machine> {
  const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
  a1.program = site.programs.hashicorp;
  a2.program = withBytes(site.programs.hashicorp, flag);
  await site.start([a1, a2], () => TAGS.map((tag) => `-tag=${tag}=x`));
  await a3.start(a1.asSeed);
  await pause(10_000);
  await site.event(a1);
  return a3;
}

export const MEMBERS: readonly Situation[] = [
  {
    name: "cpu-limit",
    title: "an agent may run for 10 ms of every 100",
    async play(site) {
      const [a1] = await site.cluster("a1", "a2");
      const [a3] = await site.machines("a3");
      a3.launch(a1.asSeed);
      throttle(a3);
      await a3.untilUp();
      await site.agree();
      await site.event(a1);
      await pause(10_000);
    },
  },
  {
    name: "pause",
    title: "an agent is stopped for 3 s",
    async play(site) {
      const [a1, , , a4] = await site.cluster("a1", "a2", "a3", "a4");
      a4.signal("SIGSTOP");
      await Promise.all([site.event(a1), pause(3_000)]);
      a4.signal("SIGCONT");
      await pause(6_000);
    },
  },
  {
    name: "crash-restart",
    title: "an agent is killed and started at once, three times",
    async play(site) {
      const [, , a3] = await site.cluster("a1", "a2", "a3");
      for (let i = 0; i < 3; i++) {
        await a3.stop("SIGKILL");
        await a3.startAgain();
        await pause(4_000);
      }
    },
  },
  {
    name: "leave-return",
    title: "a member leaves, is pruned, and returns",
    async play(site) {
      const [a1, a2, a3] = await site.cluster("a1", "a2", "a3");
      await a3.stop("SIGINT");
      for (const each of [a1, a2]) await site.sees(each, a3, "left");
      await a1.serf("force-leave", "-prune", a3.node);
      await pause(2_000);
      await a3.startAgain();
    },
  },
  {
    name: "return-tags",
    title: "a member returns and changes its tags at once",
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      const joins = `${Deno.cwd()}/joins`;
      await a1.start(`-event-handler=member-join=cat >> ${joins}`);
      await a2.start(a1.asSeed);
      await site.agree();
      await a2.stop("SIGINT");
      // Member events are grouped for up to 3 s.
      await pause(4_000);
      Deno.writeTextFileSync(joins, "");
      await a2.startAgain();
      await site.agree();
      await a2.serf("tags", "-set", "state=ready");
      const hasRun = await comesTrue(
        () => Deno.readTextFileSync(joins).includes(a2.node),
        { withinMs: 8_000, everyMs: 500 },
      );
      site.check(hasRun, "the handler of member-join runs");
    },
  },
  {
    name: "join-all",
    title: "all join all at once, then two halves are joined",
    async play(site) {
      const machines = await site.machines("a1", "a2", "a3", "a4");
      const [a1, a2, a3, a4] = machines;
      for (const each of machines) await each.start();
      const pairs = [[a1, a2], [a2, a1], [a3, a4], [a4, a3]] as const;
      await Promise.all(pairs.map(([from, to]) => from.serf("join", to.ip)));
      await pause(2_000);
      await a1.serf("join", a3.ip);
      await pause(3_000);
      await site.event(a2);
      for (const { name, lines } of machines) {
        const joins = lines.filter((line) => line.includes("EventMemberJoin"));
        site.check(
          joins.length <= machines.length,
          `${name} reports each join once`,
        );
      }
    },
  },
  {
    name: "name-cloned",
    title: "two clones have the name of a member",
    async play(site) {
      const [a1, , a3] = await site.cluster("a1", "a2", "a3");
      for (const clone of await site.machines("a4", "a5")) {
        clone.node = a3.node;
        clone.launch(a1.asSeed);
        clone.isMember = false;
      }
      await pause(12_000);
      await site.event(a1);
    },
  },
  {
    name: "name-shared",
    title: "all four agents have one name",
    async play(site) {
      const machines = await site.machines("a1", "a2", "a3", "a4");
      for (const each of machines) {
        each.node = "a1";
        await each.start(machines[0].asSeed);
        // They cannot be one cluster. An agent that ends is what can be counted.
        each.isMember = false;
      }
      await pause(10_000);
      for (const { name, isRunning } of machines) {
        site.check(isRunning, `${name} runs`);
      }
    },
  },
  {
    name: "name-not-utf8",
    title: "a member's name is not UTF-8",
    knownWorse: ["lost"],
    timeoutSeconds: 15,
    async play(site) {
      await joinOddMember(site, "-node=a2-M\\374nchen");
    },
  },
  {
    name: "tag-not-utf8",
    title: "one tag of a member is not UTF-8",
    isQuick: true,
    async play(site) {
      const a3 = await joinOddMember(site, "-tag=dc=M\\374nchen");
      const odd = (await a3.members()).find(({ name }) => name === "a2");
      site.check(
        TAGS.every((tag) => odd?.tags[tag] === "x"),
        "a3 lists the other tags of a2",
      );
    },
  },
  {
    name: "snapshot-damaged",
    title: "snapshots of NULs and of random bytes",
    isQuick: true,
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      Deno.writeFileSync("a2.snapshot", new Uint8Array(4_096));
      Deno.writeFileSync("a3.snapshot", randomBytes(4_096));
      await a1.start();
      for (const each of [a2, a3]) {
        await each.start(a1.asSeed, `-snapshot=${each.name}.snapshot`);
      }
    },
  },
  {
    name: "snapshot-deleted",
    title: "a snapshot is deleted, and its agent restarts",
    timeoutSeconds: 15,
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      await a1.start("-snapshot=a1.snapshot");
      await a2.start(a1.asSeed);
      await site.agree();
      Deno.removeSync("a1.snapshot");
      await site.event(a2);
      await pause(3_000);
      await a1.stop("SIGTERM");
      await a1.startAgain();
      await pause(5_000);
    },
  },
];
