/**
 * Runs a site in a process with namespaces of its own for the network, mounts and
 * processes. So runs cannot meet each other or reach anything else. When that process
 * ends, however it does, the kernel removes all that it has made. It ends when its standard
 * input is closed, so it does not outlive the process that started it.
 *
 * This file is also the program of that process.
 */

import { fileURLToPath } from "node:url";
import { lacks, lacksAbility } from "../../test/tools/programs.ts";
import type { History } from "./history.ts";
import type { Plan } from "./plan.ts";
import { play } from "./play.ts";
import { SHORT_TIMERS } from "./settings.ts";
import { Site } from "./site.ts";
import { measureTraffic } from "./traffic.ts";

const UNSHARE_FLAGS = ["--net", "--pid", "--kill-child", "--mount-proc"];
/** The variables that the programs get. Those for proxies or for `serf` would mislead them. */
const VARIABLES = [
  "PATH",
  "HOME",
  "DENO_DIR",
  "XDG_CACHE_HOME",
  "SERF_CACHE_DIR",
];

interface Setup {
  /** The program under test. */
  readonly serf: readonly string[];
  /** Gets the output of each agent and of HAProxy. It must exist. */
  readonly logFolder: string;
}

type Job =
  | Setup & { readonly plan: Plan }
  | Setup & { readonly older: readonly string[] };

export interface Played {
  readonly history: History;
  /** Programs that have ended by themselves. */
  readonly failures: readonly string[];
}

/** Why no site can run on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  if (Deno.build.os !== "linux") return "needs Linux";
  if (lacks("haproxy", "ip", "nft", "unshare")) {
    return "needs haproxy, ip, nft and unshare";
  }
  const probe = "mount -t tmpfs probe /run && ip netns add probe && " +
    "ip netns exec probe nft add table bridge probe";
  const { success } = new Deno.Command("unshare", {
    args: [...UNSHARE_FLAGS, "sh", "-c", probe],
  }).outputSync();
  return lacksAbility("the right to disturb networks", success)
    ? "needs root, and a kernel that can filter on bridges"
    : undefined;
}

/** @throws {Error} if the site does not start */
export function playInSandbox(plan: Plan, setup: Setup): Promise<Played> {
  return inSandbox({ ...setup, plan }) as Promise<Played>;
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
  const program = [
    ...[Deno.execPath(), "run", "--quiet", "-A"],
    ...[fileURLToPath(import.meta.url), JSON.stringify(job)],
  ];
  const env = Object.entries(Deno.env.toObject())
    .filter(([name]) => VARIABLES.includes(name));
  const child = new Deno.Command("unshare", {
    // The shell is the process 1 there, and reaps the handlers of killed agents.
    args: [...UNSHARE_FLAGS, "sh", "-c", '"$@"; exit', "sh", ...program],
    clearEnv: true,
    env: { ...Object.fromEntries(env), NO_COLOR: "1" },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const result = await new Response(child.stdout).text();
  const { success } = await child.status;
  await child.stdin.close();
  if (!success) throw new Error(`The run has failed, see ${job.logFolder}`);
  return JSON.parse(result);
}

async function perform(job: Job): Promise<Played | string> {
  const { serf, logFolder } = job;
  if ("older" in job) {
    const site = await Site.start({ serf: job.older, settings: {}, logFolder });
    return await measureTraffic(site, serf);
  }
  const site = await Site.start({ serf, settings: SHORT_TIMERS, logFolder });
  return { history: await play(site, job.plan), failures: site.failures };
}

if (import.meta.main) {
  Deno.stdin.read(new Uint8Array(1)).then(() => Deno.exit(1));
  console.log(JSON.stringify(await perform(JSON.parse(Deno.args[0] ?? ""))));
  Deno.exit(0);
}
