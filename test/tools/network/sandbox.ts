/**
 * Runs a job in a process with its own namespaces for the network, mounts and processes.
 *
 * Jobs cannot disturb each other or reach anything else, and the kernel removes all that a job
 * has made when its process ends. The process ends when its standard input is closed, so it
 * does not outlive its parent. A job and its result travel as JSON. A job has an empty `/run`,
 * and may mount over any file, such as `/etc/hosts`.
 */

import { fileURLToPath } from "node:url";
import { lacks, lacksAbility, type ProgramName } from "../programs.ts";
import { mustRun } from "../run.ts";

const UNSHARE_FLAGS = ["--net", "--pid", "--kill-child", "--mount-proc"];
/** The variables that the programs get. Those for proxies or for `serf` would mislead them. */
const VARIABLES = [
  "PATH",
  "HOME",
  "DENO_DIR",
  "XDG_CACHE_HOME",
  "SERF_CACHE_DIR",
];

/**
 * Returns why no job can run on this machine, or `undefined` if one can. The test command
 * lists the reason at its end.
 *
 * @param programs the external programs that the job needs, including `ip`, `nft` and `unshare`
 */
export function whatSandboxLacks(
  ...programs: readonly ProgramName[]
): string | undefined {
  if (Deno.build.os !== "linux") return "needs Linux";
  if (lacks(...programs)) {
    return `needs ${programs.slice(0, -1).join(", ")} and ${programs.at(-1)}`;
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

export type Outcome<T> =
  | { readonly kind: "done"; readonly result: T }
  /** `errors` is the standard error of the process, if that was piped. */
  | { readonly kind: "failed"; readonly errors: string };

/**
 * Runs a job in a new sandbox, and waits for its end.
 *
 * @param moduleUrl a module that calls `serveJob` when it is the main module
 */
export async function runInSandbox<T>(
  moduleUrl: string,
  job: unknown,
  stderr: "piped" | "inherit",
): Promise<Outcome<T>> {
  const program = [
    Deno.execPath(),
    "run",
    "--quiet",
    "-A",
    fileURLToPath(moduleUrl),
    JSON.stringify(job),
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
    stderr,
  }).spawn();
  const output = await child.output();
  await child.stdin.close();
  const decoder = new TextDecoder();
  if (output.success) {
    return { kind: "done", result: JSON.parse(decoder.decode(output.stdout)) };
  }
  const errors = stderr === "piped" ? decoder.decode(output.stderr).trim() : "";
  return { kind: "failed", errors };
}

/** Inside the sandbox: performs the job, prints its result, and ends the process. */
export async function serveJob<Job>(
  perform: (job: Job) => Promise<unknown>,
): Promise<never> {
  Deno.stdin.read(new Uint8Array(1)).then(() => Deno.exit(1));
  mustRun(["mount", "-t", "tmpfs", "run", "/run"]);
  console.log(JSON.stringify(await perform(JSON.parse(Deno.args[0] ?? ""))));
  Deno.exit(0);
}
