/**
 * Runs a site in a sandbox (`test/tools/network/sandbox.ts`). This file is also the program that runs there.
 */

import {
  runInSandbox,
  serveJob,
  whatSandboxLacks,
} from "../../test/tools/network/sandbox.ts";
import type { History } from "./history.ts";
import { isScaling, type Plan } from "./plan.ts";
import { play } from "./play.ts";
import { SCALING_TIMERS, SHORT_TIMERS } from "./settings.ts";
import { Site } from "./site.ts";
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

export interface RunResult {
  readonly history: History;
  /** Programs that have ended by themselves. */
  readonly failures: readonly string[];
}

/** Why no site can run on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  return whatSandboxLacks("haproxy", "ip", "nft", "unshare");
}

/** @throws {Error} if the site does not start */
export function playInSandbox(plan: Plan, setup: Setup): Promise<RunResult> {
  return inSandbox({ ...setup, plan }) as Promise<RunResult>;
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

async function perform(job: Job): Promise<RunResult | string> {
  const { serf, logFolder } = job;
  if ("older" in job) {
    const site = await Site.start({ serf: job.older, settings: {}, logFolder });
    return await measureTraffic(site, serf);
  }
  const settings = isScaling(job.plan) ? SCALING_TIMERS : SHORT_TIMERS;
  const site = await Site.start({ serf, settings, logFolder });
  return { history: await play(site, job.plan), failures: site.failures };
}

if (import.meta.main) await serveJob(perform);
