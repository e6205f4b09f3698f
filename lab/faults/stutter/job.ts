/**
 * Plays a run in a sandbox (`test/tools/network/sandbox.ts`). This file is also the program that
 * runs there.
 */

// With a listener here, the commands do not inherit an ignored SIGINT.
import "../../../test/tools/interrupts.ts";
import {
  runInSandbox,
  serveJob,
  whatSandboxLacks,
} from "../../../test/tools/network/sandbox.ts";
import { mustRun } from "../../../test/tools/run.ts";
import { pause } from "../../../test/tools/until.ts";
import { play } from "./play.ts";
import { type Job, type Report, Run } from "./run.ts";

/** The time after the first failure in which the rest of a stack trace and an exit arrive. */
const AFTERMATH_MS = 1_000;

/** Why no run is possible on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  return whatSandboxLacks("ip", "nft", "unshare");
}

export async function playInSandbox(job: Job): Promise<Report> {
  const outcome = await runInSandbox<Report>(import.meta.url, job, "piped");
  if (outcome.kind === "done") return outcome.result;
  return { counts: {}, failures: [`The sandbox has ended: ${outcome.errors}`] };
}

/** Returns at the first failure. The end of the sandbox kills all that still runs. */
async function perform(job: Job): Promise<Report> {
  mustRun("ip link set lo up multicast on".split(" "));
  mustRun("ip route add 224.0.0.0/4 dev lo src 127.0.0.1".split(" "));
  Deno.chdir(job.folder);
  const run = new Run(job);
  await Promise.race([
    play(run).catch((error: Error) => run.fail(error.message)),
    run.failed,
  ]);
  if (run.report.failures.length > 0) await pause(AFTERMATH_MS);
  return run.report;
}

if (import.meta.main) await serveJob(perform);
