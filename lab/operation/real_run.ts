/**
 * Runs a real site in a sandbox (`test/tools/network/sandbox.ts`). This file is also the program
 * that runs there.
 */

import {
  runInSandbox,
  serveJob,
  whatSandboxLacks,
} from "../../test/tools/network/sandbox.ts";
import type { History } from "./history.ts";
import { MACHINES } from "./names.ts";
import type { Plan } from "./plan.ts";
import { play } from "./play.ts";
import { RealWorld } from "./real_world.ts";
import { OperationSite } from "./site.ts";
import { measureTraffic } from "./traffic.ts";

interface Setup {
  /** The program under test. */
  readonly serf: readonly string[];
  /** Gets the output of each agent and of HAProxy. It must exist. */
  readonly logFolder: string;
}

type Job =
  | Setup & { readonly plan: Plan }
  | Setup & { readonly older: readonly string[] };

/** Why no site can run on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  return whatSandboxLacks("haproxy", "ip", "nft", "unshare", "faketime");
}

/** @throws {Error} if the site does not start */
export function playInSandbox(plan: Plan, setup: Setup): Promise<History> {
  return inSandbox({ ...setup, plan }) as Promise<History>;
}

/**
 * @param older the program with which the agents start, before the row with the upgrade
 * @returns a table in Markdown
 */
export function measureInSandbox(
  older: readonly string[],
  setup: Setup,
): Promise<string> {
  return inSandbox({ ...setup, older }) as Promise<string>;
}

async function inSandbox(job: Job): Promise<unknown> {
  const outcome = await runInSandbox(import.meta.url, job, "inherit");
  if (outcome.kind === "done") return outcome.result;
  throw new Error(`The run has failed, see ${job.logFolder}`);
}

async function perform(job: Job): Promise<History | string> {
  const { serf, logFolder } = job;
  const world = new RealWorld({
    programs: { old: "older" in job ? job.older : serf, new: serf },
    wrongClocks: ("plan" in job ? job.plan : [])
      .flatMap(({ kind, machines }) => kind === "clock" ? machines : []),
    logFolder,
  });
  if ("plan" in job) return await play(world, job.plan);
  const site = await OperationSite.start(
    world,
    { oldMachines: MACHINES },
    () => ({}),
  );
  return await measureTraffic(site);
}

if (import.meta.main) await serveJob(perform);
