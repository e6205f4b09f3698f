/** User events around starts, restarts, leaves and losses. */

import { comesTrue, pause } from "../../../../test/tools/until.ts";
import type { Machine } from "../machine.ts";
import type { Situation } from "../situation.ts";

function withSnapshot({ name }: Machine): string[] {
  return [`-snapshot=${name}.snapshot`, "-rejoin"];
}

/** Waits until a handler has run so many times on the machine, or should have. */
function untilRun(machine: Machine, times: number): Promise<boolean> {
  return comesTrue(() => machine.runs.length >= times, {
    withinMs: 10_000,
    everyMs: 100,
  });
}

export const EVENTS: readonly Situation[] = [
  {
    name: "event-before-join",
    title: "an event is sent before the seed answers",
    promises: ["missed"],
    timeoutSeconds: 20,
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      await a1.start();
      for (let i = 0; i < 3; i++) await site.event(a1);
      await pause(3_000);
      await a2.start(a1.asSeed);
      await site.agree();
      await pause(2_000);
      site.cut(a3);
      await a3.start(a1.asSeed);
      await site.event(a3, "booted");
      site.heal();
    },
  },
  {
    name: "event-each-boot",
    title: "the same event is sent right after each of four starts",
    timeoutSeconds: 15,
    async play(site) {
      const [a1] = await site.cluster("a1", "a2");
      const [a3] = await site.machines("a3");
      for (let boot = 1; boot <= 4; boot++) {
        await a3.start(a1.asSeed);
        await site.event(a3, "booted");
        await pause(3_000);
        await a3.stop("SIGINT");
      }
    },
  },
  {
    name: "event-while-alone",
    title: "a member is alone and sends events; later one joins",
    promises: ["late"],
    async play(site) {
      const [a1, a2] = await site.cluster("a1", "a2");
      await a2.stop("SIGINT");
      await site.sees(a1, a2, "left");
      await pause(2_000);
      for (let i = 0; i < 3; i++) await site.event(a1);
      await pause(10_000);
      const [a3] = await site.machines("a3");
      // The state of the seed is lost at first, so that its gossip arrives earlier.
      site.drop(`ip saddr ${a1.ip} meta l4proto tcp ip length > 100`);
      await a3.start(a1.asSeed);
      await pause(1_000);
      site.heal();
    },
  },
  {
    name: "event-during-cut",
    title: "a node joins during a cut; then the other side sends",
    promises: ["missed"],
    async play(site) {
      const [a1, , a3] = await site.cluster("a1", "a2", "a3");
      const [a4] = await site.machines("a4");
      site.excuseFailures();
      site.cut(a3);
      await site.event(a1);
      await pause(3_000);
      await a4.start(a1.asSeed);
      await site.sees(a4, a1, "alive");
      await pause(8_000);
      await site.event(a3, "deploy");
      await pause(3_000);
      site.heal();
    },
  },
  {
    name: "event-restarts",
    title: "events between restarts with a snapshot",
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      await site.start([a1, a2, a3], withSnapshot);
      for (const [i, signal] of (["SIGTERM", "SIGINT"] as const).entries()) {
        await site.event(a1);
        await untilRun(a3, i + 1);
        await pause(1_000);
        await a3.stop(signal);
        await a3.startAgain();
        await site.agree();
        await pause(2_000);
      }
      await site.event(a1);
    },
  },
  {
    name: "event-cloned-snapshot",
    title: "a clone starts with the snapshot of a member",
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      await site.start([a1, a2], withSnapshot);
      await site.event(a1);
      await pause(2_000);
      Deno.copyFileSync("a2.snapshot", "a3.snapshot");
      const [a3] = await site.machines("a3");
      await a3.start(...withSnapshot(a3));
      await site.agree();
      await site.event(a1);
    },
  },
  {
    name: "event-then-leave",
    title: "a member sends an event and leaves at once",
    async play(site) {
      const [, , a3, a4] = await site.cluster("a1", "a2", "a3", "a4");
      site.drop("meta l4proto udp numgen random mod 10 == 0");
      for (const each of [a3, a4]) {
        await site.event(each);
        await each.stop("SIGINT");
      }
      site.heal();
    },
  },
  {
    name: "event-missed",
    title: "a member misses the gossip of two events",
    async play(site) {
      const [a1, a2, a3] = await site.cluster("a1", "a2", "a3");
      site.cut(a3);
      await Promise.all([site.event(a1), site.event(a2), pause(2_000)]);
      site.heal();
    },
  },
  {
    name: "event-burst",
    title: "40 events; UDP over 1,200 bytes is lost",
    async play(site) {
      const [a1] = await site.cluster("a1", "a2", "a3");
      site.drop("udp length > 1200");
      await site.burst(a1, 40, "x".repeat(200));
    },
  },
];
