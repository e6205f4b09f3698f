/**
 * Plays one situation with one program, in a process with namespaces of its own for the
 * network, mounts and processes. So runs cannot meet each other or reach anything else, and
 * the kernel removes all that a run has made when its process ends. The process ends when its
 * standard input is closed, so it does not outlive the one that started it.
 *
 * This file is also the program of that process.
 */

import { fileURLToPath } from "node:url";
import { lacks, lacksAbility } from "../../../test/tools/programs.ts";
import type { Mistake } from "./ledger.ts";
import { type Programs, Site } from "./site.ts";
import { PATIENCE_SECONDS } from "./situation.ts";
import { SITUATIONS } from "./situations.ts";

const UNSHARE_FLAGS = ["--net", "--pid", "--kill-child", "--mount-proc"];
/** The variables that the programs get. Those for proxies or for `serf` would mislead them. */
const VARIABLES = [
  "PATH",
  "HOME",
  "DENO_DIR",
  "XDG_CACHE_HOME",
  "SERF_CACHE_DIR",
];
/** No situation takes this long, unless it hangs. */
const RUN_MS_MAX = 300_000;

export interface Job {
  readonly situation: string;
  readonly programs: Programs;
  /** Gets the logs and files of the agents. It is created. */
  readonly folder: string;
}

export type Result =
  | { readonly kind: "played"; readonly mistakes: readonly Mistake[] }
  | { readonly kind: "broken"; readonly reason: string };

/** Why no situation can be played on this machine, if that is so. It is noted for the test command. */
export function whatIsMissing(): string | undefined {
  if (Deno.build.os !== "linux") return "needs Linux";
  if (lacks("serf", "ip", "nft", "socat", "unshare")) {
    return "needs serf, ip, nft, socat and unshare";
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

export async function playInSandbox(job: Job): Promise<Result> {
  Deno.mkdirSync(job.folder, { recursive: true });
  const program = [
    ...[Deno.execPath(), "run", "--quiet", "-A"],
    ...[fileURLToPath(import.meta.url), JSON.stringify(job)],
  ];
  const env = Object.entries(Deno.env.toObject()).filter(([name]) =>
    VARIABLES.includes(name)
  );
  const child = new Deno.Command("unshare", {
    // The shell is the process 1 there, and reaps the handlers of killed agents.
    args: [...UNSHARE_FLAGS, "sh", "-c", '"$@"; exit', "sh", ...program],
    clearEnv: true,
    env: { ...Object.fromEntries(env), NO_COLOR: "1" },
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const { success, stdout, stderr } = await child.output();
  await child.stdin.close();
  const decoder = new TextDecoder();
  return success
    ? { kind: "played", mistakes: JSON.parse(decoder.decode(stdout)) }
    : { kind: "broken", reason: decoder.decode(stderr).trim() };
}

async function play(
  { situation: name, programs, folder }: Job,
): Promise<Mistake[]> {
  const situation = SITUATIONS.find((each) => each.name === name);
  if (situation === undefined) throw new RangeError(`No situation "${name}"`);
  Deno.chdir(folder);
  const site = await Site.create(programs);
  await situation.play(site);
  return await site.finish(situation.patienceSeconds ?? PATIENCE_SECONDS);
}

if (import.meta.main) {
  Deno.stdin.read(new Uint8Array(1)).then(() => Deno.exit(1));
  setTimeout(() => {
    throw new Error(`The situation has not ended after ${RUN_MS_MAX} ms`);
  }, RUN_MS_MAX);
  console.log(JSON.stringify(await play(JSON.parse(Deno.args[0] ?? ""))));
  Deno.exit(0);
}
