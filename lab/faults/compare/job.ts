/**
 * Runs one situation with one program in a sandbox (`test/tools/network/sandbox.ts`). This file is
 * also the program that runs there.
 */

import {
  runInSandbox,
  serveJob,
  whatSandboxLacks,
} from "../../../test/tools/network/sandbox.ts";
import type { Anomaly } from "./anomalies.ts";
import { type Programs, Site } from "./site.ts";
import { TIMEOUT_SECONDS } from "./situation.ts";
import { SITUATIONS } from "./situations.ts";

/** No situation takes this long, unless it hangs. */
const RUN_MS_MAX = 300_000;

export interface Job {
  readonly situation: string;
  readonly programs: Programs;
  /** Gets the logs and files of the agents. It is created. */
  readonly folder: string;
}

export type Result =
  | { readonly kind: "played"; readonly mistakes: readonly Anomaly[] }
  | { readonly kind: "broken"; readonly reason: string };

/** Why no situation can be played on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  return whatSandboxLacks("serf", "ip", "nft", "socat", "unshare");
}

export async function playInSandbox(job: Job): Promise<Result> {
  Deno.mkdirSync(job.folder, { recursive: true });
  const outcome = await runInSandbox<Anomaly[]>(import.meta.url, job, "piped");
  return outcome.kind === "done"
    ? { kind: "played", mistakes: outcome.result }
    : { kind: "broken", reason: outcome.errors };
}

async function play(
  { situation: name, programs, folder }: Job,
): Promise<Anomaly[]> {
  const situation = SITUATIONS.find((each) => each.name === name);
  if (situation === undefined) throw new RangeError(`No situation "${name}"`);
  Deno.chdir(folder);
  const site = new Site(programs);
  await situation.play(site);
  return await site.finish(situation.timeoutSeconds ?? TIMEOUT_SECONDS);
}

if (import.meta.main) {
  setTimeout(() => {
    throw new Error(`The situation has not ended after ${RUN_MS_MAX} ms`);
  }, RUN_MS_MAX);
  await serveJob(play);
}
