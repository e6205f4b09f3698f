/** Runs a plan on a new site, and records its history. */

import { sendRequests } from "./clients.ts";
import { isSettled } from "./guarantees/mod.ts";
import type { History } from "./history.ts";
import { type Name, SERVERS } from "./names.ts";
import { Operator } from "./operator.ts";
import {
  checkKindOf,
  clockErrorOf,
  isErrorStep,
  isScaling,
  misreadPathOf,
  type Plan,
  type Step,
} from "./plan.ts";
import type { Repair } from "./reasons.ts";
import {
  jobSettings,
  PORTS,
  SCALING_TIMERS,
  SHORT_TIMERS,
} from "./settings.ts";
import { ALL_NEW, type Mix, OperationSite } from "./site.ts";
import { comesTrue, type World } from "./world.ts";

const REQUESTS_PER_SECOND = 10;
const EVENT_EVERY_MS = 500;
/** In a blue/green swap, the time from the start of the new servers to the end of the old. */
const OVERLAP_MS = 5_000;
/** The time that the cluster gets after the last step: two tries of 30 s, and a margin. */
const HEALING_MS_MAX = 75_000;

const DEPLOYS = {
  badrollout: "rollout",
  fixrollout: "rollout",
  badpush: "push",
  fixpush: "push",
} as const;

export interface PlayOptions {
  /** By default, everything runs the new release. */
  readonly mix?: Mix;
  /** After the last step, the site is watched for at least this long; 6 s by default. */
  readonly aftermathMs?: number;
}

export async function play(
  world: World,
  plan: Plan,
  { mix = ALL_NEW, aftermathMs = 6_000 }: PlayOptions = {},
): Promise<History> {
  const timers = isScaling(plan) ? SCALING_TIMERS : SHORT_TIMERS;
  const hasJobs = plan.some(isErrorStep);
  const site = await OperationSite.start(
    world,
    mix,
    (disk) => ({ ...timers, ...(hasJobs && jobSettings(disk)) }),
  );
  const operator = new Operator(site);
  const requests = world.hasHaproxy
    ? sendRequests(PORTS.recipe, REQUESTS_PER_SECOND, site.nowMs)
    : [];
  const stalls = world.watchStalls(site.nowMs);
  await Promise.all(plan.map(async (step) => {
    await world.pause(step.atS * 1_000 - site.nowMs());
    await perform(step, site, operator);
  }));
  await world.pause(aftermathMs);
  const historyNow = async (): Promise<History> => {
    const outcomes = await site.outcomes();
    const { deploys, starts, handlerRuns, failures, arrivals } = site.recorder;
    const endMs = site.nowMs();
    const troubles = site.recorder.troubles.map((trouble) => ({
      ...trouble,
      untilMs: Math.min(trouble.untilMs, endMs),
    }));
    return {
      endMs,
      hasJobs,
      troubles,
      stalls,
      deploys,
      starts,
      handlerRuns,
      failures,
      commands: operator.commands,
      lists: site.lists,
      requests,
      arrivals,
      outcomes,
    };
  };
  await comesTrue(world, async () => isSettled(await historyNow()), {
    withinMs: HEALING_MS_MAX,
    everyMs: 1_000,
  });
  return await historyNow();
}

/** Does a step, including its end. */
async function perform(
  step: Step,
  site: OperationSite,
  operator: Operator,
): Promise<unknown> {
  const { atS, kind, machines, via, forS, flags = [] } = step;
  const { world } = site;
  const forMs = (forS ?? 0) * 1_000;
  const leftMs = () => atS * 1_000 + forMs - site.nowMs();
  const untilItsEnd = () => world.pause(leftMs());
  const lasting = async (trouble: Repair | Promise<Repair>) => {
    const repair = await trouble;
    await untilItsEnd();
    await repair();
  };
  const atEach = (action: (name: Name) => unknown) =>
    Promise.all(machines.map(action));
  switch (kind) {
    case "drain":
      return await atEach(async (name) => {
        await operator.drain("drain", name, via ?? name, flags);
        if (forS === undefined) return;
        await untilItsEnd();
        await operator.drain("undo", name, via ?? name);
      });
    case "rollout":
    case "push":
      return await atEach((name) => operator.deploy(kind, name, flags));
    case "badrollout":
    case "badpush":
      return await atEach((name) =>
        operator.deployDefect(DEPLOYS[kind], name, flags, forMs)
      );
    case "fixrollout":
    case "fixpush":
      return await atEach((name) =>
        operator.fixBrokenSite(DEPLOYS[kind], name, flags, forMs)
      );
    case "cancel":
      return await atEach((name) => operator.disturb(name, "SIGINT"));
    case "kill":
      return await atEach((name) => operator.disturb(name, "SIGKILL"));
    case "suspend":
      return await atEach((name) => lasting(operator.disturb(name, "SIGSTOP")));
    case "resume":
      return await atEach((name) => operator.resume(name, flags));
    case "events":
      return await atEach(async (name) => {
        do {
          await Promise.all([
            operator.event(name),
            world.pause(EVENT_EVERY_MS),
          ]);
        } while (leftMs() > 0);
      });
    case "query":
      return await atEach((name) => operator.query(name));
    case "clock":
      return await atEach((name) =>
        site.setClockError(name, clockErrorOf(step))
      );
    case "checks":
      return await atEach((name) =>
        site.setChecks(name, checkKindOf(step) ?? "http")
      );
    case "rotate":
      return await atEach((name) => operator.rotate(name));
    case "reload":
      return await atEach((name) => operator.reload(name));
    case "restart":
      return await atEach((name) => site.restartAgent(name));
    case "upgrade":
      return await atEach((name) => site.upgrade(name));
    case "detach":
      return await atEach((name) => site.detach(name));
    case "stop":
      return await atEach((name) => lasting(site.stopAgent(name, "SIGINT")));
    case "reboot":
      return await atEach((name) => lasting(site.shutDown(name)));
    case "crash":
      return await atEach((name) => lasting(site.stopAgent(name, "SIGKILL")));
    case "silence":
      return await atEach((name) => lasting(site.cut([name])));
    case "cut":
      return await lasting(site.cut(machines));
    case "firewall":
      return await lasting(site.firewall(machines));
    case "sick":
      return await atEach((name) =>
        lasting(site.machine(name).service.sicken())
      );
    case "full":
      return await atEach((name) => lasting(site.fillDisk(name)));
    case "nofork":
    case "nofiles": {
      const shortage = kind === "nofork" ? "processes" : "files";
      return await atEach((name) => lasting(site.limitAgent(name, shortage)));
    }
    case "misread":
      return await atEach((name) =>
        site.machine(name).misread(misreadPathOf(step)!)
      );
    case "terminate":
    case "retire": {
      const tenant = (["api", "stranger"] as const).find((each) =>
        flags.includes(`-${each}`)
      );
      return await atEach((name) => lasting(site.remove(name, kind, tenant)));
    }
    case "bluegreen": {
      const green = SERVERS.filter((name) => !machines.includes(name));
      await Promise.all(
        green.map(async (name) => await (await site.remove(name, "retire"))()),
      );
      await world.pause(OVERLAP_MS);
      return await atEach((name) => lasting(site.remove(name, "terminate")));
    }
    case "rename":
      return await atEach((name) => site.rename(name));
    case "backup":
      return await atEach((name) => lasting(site.makeBackup(name)));
  }
}
