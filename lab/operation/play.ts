/** Runs a plan on a site, and records its history. Must run inside `sandbox.ts`. */

import { comesTrue, pause } from "../../test/tools/until.ts";
import { sendRequests } from "./clients.ts";
import { watchStalls } from "./clock.ts";
import type { History } from "./history.ts";
import type { Repair } from "./machine.ts";
import { type Name, SERVERS } from "./names.ts";
import { Operator } from "./operator.ts";
import type { Plan, Step } from "./plan.ts";
import { checkOutcomes } from "./guarantees.ts";
import { PORTS } from "./settings.ts";
import type { Site } from "./site.ts";

const REQUESTS_PER_SECOND = 10;
/** After the last step, the lists are watched for at least this long. */
const AFTERMATH_MS = 6_000;
/** In a blue/green swap, the time from the start of the new servers to the end of the old. */
const OVERLAP_MS = 5_000;
/** The time that the cluster gets after the last step: two tries of 30 s, and a margin. */
const HEALING_MS_MAX = 75_000;

export async function play(site: Site, plan: Plan): Promise<History> {
  const operator = new Operator(site);
  const requests = sendRequests(PORTS.recipe, REQUESTS_PER_SECOND, site.nowMs);
  const stalls = watchStalls(site.nowMs);
  await Promise.all(plan.map(async (step) => {
    await pause(step.atS * 1_000 - site.nowMs());
    await perform(step, site, operator);
  }));
  await pause(AFTERMATH_MS);
  const historyNow = async (): Promise<History> => ({
    outcomes: await site.outcomes(),
    endMs: site.nowMs(),
    troubles: site.troubles,
    commands: operator.commands,
    deploys: operator.deploys(),
    badInstalls: operator.badInstalls,
    lists: site.lists,
    requests,
    stalls,
  });
  await comesTrue(
    // A drain that is gone does not come back, so there is no need to wait for it.
    async () =>
      checkOutcomes(await historyNow()).every(({ rule }) =>
        rule === "drain ended"
      ),
    { withinMs: HEALING_MS_MAX, everyMs: 1_000 },
  );
  return await historyNow();
}

/** Does a step, including its end. */
async function perform(
  { atS, kind, machines, via, forS, flags = [] }: Step,
  site: Site,
  operator: Operator,
): Promise<unknown> {
  const untilItsEnd = () => pause((atS + (forS ?? 0)) * 1_000 - site.nowMs());
  const lasting = async (trouble: Promise<Repair>) => {
    const repair = await trouble;
    await untilItsEnd();
    await repair();
  };
  const atEach = (action: (name: Name) => Promise<void>) =>
    Promise.all(machines.map(action));
  switch (kind) {
    case "drain":
      return await atEach(async (name) => {
        await operator.drain("drain", name, via ?? name);
        if (forS === undefined) return;
        await untilItsEnd();
        await operator.drain("undo", name, via ?? name);
      });
    case "rollout":
      return await atEach((name) => operator.rollout(name, flags));
    case "push":
      return await atEach((name) => operator.push(name, flags));
    case "badrollout":
      return await atEach((name) =>
        operator.badRollout(name, flags, (forS ?? 0) * 1_000)
      );
    case "badpush":
      return await atEach((name) =>
        operator.badPush(name, flags, (forS ?? 0) * 1_000)
      );
    case "fixrollout":
    case "fixpush":
      return await atEach((name) =>
        operator.fixBrokenSite(
          kind === "fixpush" ? "push" : "rollout",
          name,
          flags,
          (forS ?? 0) * 1_000,
        )
      );
    case "rotate":
      return await atEach((name) => operator.rotate(name));
    case "reload":
      return await atEach((name) => operator.reload(name));
    case "restart":
    case "upgrade":
      return await atEach((name) => site.restartAgent(name));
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
      return await atEach((name) => lasting(site.sicken(name)));
    case "full":
      return await atEach((name) => lasting(site.fillDisk(name)));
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
      await pause(OVERLAP_MS);
      return await atEach((name) => lasting(site.remove(name, "terminate")));
    }
    case "rename":
      return await atEach((name) => site.rename(name));
    case "backup":
      return await atEach((name) => lasting(site.makeBackup(name)));
  }
}
