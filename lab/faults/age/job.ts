/**
 * Repeats one operation N and 2N times at a new agent with a live peer, in a sandbox
 * (`test/tools/network/sandbox.ts`). This file is also the program that runs there.
 */

import {
  type Outcome,
  runInSandbox,
  serveJob,
  whatSandboxLacks,
} from "../../../test/tools/network/sandbox.ts";
import { mustRun } from "../../../test/tools/run.ts";
import { pause, untilTrue } from "../../../test/tools/until.ts";
import { FakeMembers } from "../../bench/crowd/members.ts";
import { AgingAgent } from "./agent.ts";
import type { Costs } from "./growth.ts";
import {
  CROWD_SIZE,
  type Operation,
  OPERATIONS,
  seeCrowd,
  type Site,
} from "./operations.ts";
import { Servers } from "./servers.ts";

const CROWD_ROLES = 4;
const CROWD_PORT = 7_946;
/**
 * The heap is the lowest of so many samples, one a second. An agent forgets a dead member after
 * 30 s and a probe of each live member, and the results of a query after 30 s.
 */
const HEAP_SAMPLES = 80;

type RunningCosts = Omit<Costs, "restartCpuMs">;

export interface Job {
  /** The name of the operation. */
  readonly operation: string;
  /** The factor for its count, and for the wait after it. */
  readonly scale: number;
}

export interface Report {
  /** N. */
  readonly count: number;
  /** After N and after 2N operations. */
  readonly costs: readonly [Costs, Costs];
}

/** Why no run is possible on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  const servers = ["nginx", "nagios4", "nutcracker"] as const;
  return whatSandboxLacks("ip", "nft", "unshare", ...servers);
}

export function ageInSandbox(job: Job): Promise<Outcome<Report>> {
  return runInSandbox<Report>(import.meta.url, job, "piped");
}

async function perform({ operation: name, scale }: Job): Promise<Report> {
  const operation = OPERATIONS.find((each) => each.name === name) as Operation;
  mustRun("ip link set lo up".split(" "));
  await using servers = operation.hasServers && new Servers();
  await using agent = new AgingAgent(1);
  await using peer = new AgingAgent(2);
  const at = { port: CROWD_PORT };
  // Its sockets last as long as this process.
  const crowd = new FakeMembers(CROWD_SIZE, CROWD_ROLES, at, agent.gossip);
  const site = { agent, peer, crowd };
  if (operation.hasFullStore) agent.fillStore();
  try {
    await Promise.all([agent.start(servers?.plugins), peer.start()]);
    await join(site, operation);
    return await age(site, operation, scale);
  } catch (cause) {
    const logs = [agent, peer].map((each) =>
      `--- ${each.name}\n${each.lastOutput}`
    );
    throw new Error(`Cannot finish the run\n${logs.join("\n")}`, { cause });
  }
}

async function join(site: Site, { hasCrowd }: Operation): Promise<void> {
  const { agent, peer, crowd } = site;
  crowd.otherAgents = [peer.gossip];
  await meetsPeer(agent);
  if (hasCrowd) {
    await crowd.obey({ do: "replace", count: CROWD_SIZE });
    await seeCrowd(site);
  }
  await agent.rpc.pushConfig("app", "first");
}

/** A lone agent cannot send its gossip, which would then count as growth. */
function meetsPeer({ rpc }: AgingAgent): Promise<void> {
  const agents = { status: "alive", name: "agent.*" };
  return untilTrue(
    "the peer is alive",
    async () => (await rpc.members(agents)).length === 2,
  );
}

async function age(
  site: Site,
  { count: fullCount, batch, perform }: Operation,
  scale: number,
): Promise<Report> {
  const count = batch * Math.ceil(scale * fullCount / batch);
  const samples = Math.ceil(Math.min(1, scale) * HEAP_SAMPLES);
  const repeat = async (first: number): Promise<RunningCosts> => {
    for (let i = first; i < first + count; i += batch) await perform(site, i);
    return await costsOf(site.agent, samples);
  };
  const young = await repeat(0);
  using youngFiles = site.agent.copyFiles();
  const old = await repeat(count);
  using oldFiles = site.agent.copyFiles();
  const [youngMs = NaN, oldMs = NaN] = await site.agent.restartCpuMs([
    youngFiles,
    oldFiles,
  ]);
  return {
    count,
    costs: [
      { ...young, restartCpuMs: youngMs },
      { ...old, restartCpuMs: oldMs },
    ],
  };
}

/** Lets the agent finish its work, and measures it. */
async function costsOf(
  agent: AgingAgent,
  samples: number,
): Promise<RunningCosts> {
  await agent.sendsAll();
  await meetsPeer(agent);
  // An agent whose plug-ins have stopped working would not grow either.
  await untilTrue("the plug-ins are in sync", async () => {
    const behind = (await agent.rpc.plugins()).plugins
      .filter(({ in_step }) => !in_step);
    return behind.length === 0 || behind;
  }, { everyMs: 200 });
  let heapBytes = await agent.heapBytes();
  for (let taken = 1; taken < samples; taken++) {
    await pause(1_000);
    heapBytes = Math.min(heapBytes, await agent.heapBytes());
  }
  return { heapBytes, ...agent.stored() };
}

if (import.meta.main) await serveJob(perform);
