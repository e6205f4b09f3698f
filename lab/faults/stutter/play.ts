/** The course of a run: a calm start, the stutter, and a calm end that must look like the start. */

import { FailingWorkload } from "../failing_workload.ts";
import { Agent } from "./agent.ts";
import { discover, relayedEndpointsOf, visit } from "./clients.ts";
import type { Dice } from "./dice.ts";
import { Inspection } from "./inspection.ts";
import { expectNoLeak, lowestUsage, type Usage } from "./leaks.ts";
import { Operator } from "./operator.ts";
import type { Run } from "./run.ts";
import { startServers } from "./servers.ts";
import { Settings, SLOW_FILE, TIMEOUT_MS, writePrograms } from "./settings.ts";
import { SyslogDaemon } from "./syslog_daemon.ts";

const CLIENTS = [1, 2, 3, 4];
/** A freeze of several seconds makes the other members suspect the agent. */
const LONG_FREEZE_CHANCE = 0.004;

interface Site {
  /** The second is process 1 of a namespace. Only the third restarts, so the others show leaks. */
  readonly agents: readonly [Agent, Agent, Agent];
  readonly settings: Settings;
  readonly syslog: SyslogDaemon;
}

/** @throws {Error} if a feature does not work, or something has leaked */
export async function play(run: Run): Promise<void> {
  const site = await startSite(run);
  const { agents, settings, syslog } = site;
  const inspection = new Inspection(run, agents, syslog);
  await inspection.everythingWorks("before");
  const usages = await measure(run, agents, "before");

  Deno.writeTextFileSync(SLOW_FILE, "");
  for (const agent of agents) {
    agent.configure(settings.hectic(agent));
    agent.askToReload();
  }
  await stutter(run, site);
  Deno.removeSync(SLOW_FILE);

  await inspection.checksStillRun();
  for (const agent of agents) agent.configure(settings.calm(agent));
  await inspection.reloadWorks();
  await inspection.everythingWorks("after");
  for (const [agent, before] of usages) await expectNoLeak(agent, before);
  await measure(run, agents, "after");
}

/** Returns what each agent holds, and adds the sums to the report. */
function measure(
  run: Run,
  agents: readonly Agent[],
  when: string,
): Promise<[Agent, Usage][]> {
  return Promise.all(agents.map(async (agent) => {
    const usage = await lowestUsage(agent);
    run.count(`descriptors ${when}`, usage.descriptors);
    run.count(`children ${when}`, usage.children);
    return [agent, usage];
  }));
}

async function startSite(run: Run): Promise<Site> {
  writePrograms();
  const syslog = new SyslogDaemon();
  const settings = new Settings(await startServers(run), new FailingWorkload());
  const agents = [
    new Agent(run, 1),
    new Agent(run, 2),
    new Agent(run, 3),
  ] as const;
  for (const agent of agents) {
    agent.configure(settings.calm(agent));
    await agent.start({ isProcess1: agent === agents[1] });
  }
  return { agents, settings, syslog };
}

/** Runs all disturbances side by side. The numbers are their mean pauses, ms. */
async function stutter(run: Run, site: Site): Promise<void> {
  const { agents, settings, syslog } = site;
  const operator = new Operator(run, agents, settings);
  const endpoints = (await Promise.all(
    agents.map((agent) => relayedEndpointsOf(run, agent)),
  )).flat();
  run.startStutter();
  await Promise.all([
    ...agents.map((agent) =>
      run.repeat(`freeze ${agent.name}`, 300, (dice) => freeze(agent, dice))
    ),
    ...CLIENTS.map((number) =>
      run.repeat(`client ${number}`, 200, (dice) => {
        run.count("clients");
        return visit(dice.pick(endpoints), dice);
      })
    ),
    run.repeat("mDNS", 500, async (dice) => {
      const found = await discover(dice.between(0, 1_000));
      run.count("answers by mDNS", found.length);
    }),
    run.repeat("syslog", 2_000, async (dice) => {
      run.count("stalls of syslog");
      const stall = syslog.stall(dice.between(0, 3_000));
      if (dice.chance(0.5)) await stall;
      syslog.restart();
    }),
    run.repeat("command", 3_000, (dice) => operator.runAnyCommand(dice)),
    run.repeat("reload", 3_000, (dice) => operator.reload(dice)),
    run.repeat("rollout", 10_000, (dice) => operator.rollOut(dice)),
    run.repeat("push", 30_000, (dice) => operator.pushInStages(dice)),
    run.repeat("restart", 15_000, (dice) => operator.restart(agents[2], dice)),
  ]);
}

function freeze(agent: Agent, dice: Dice): Promise<void> {
  const ms = dice.chance(LONG_FREEZE_CHANCE)
    ? dice.between(1_000, 7_000)
    : dice.between(5, TIMEOUT_MS + 50);
  return dice.chance(1 / 3) ? agent.freeze(ms) : agent.freezeAtWork(ms);
}
