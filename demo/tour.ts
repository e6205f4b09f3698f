/**
 * The features of the demo agents, and example commands that use them.
 *
 * Each agent has a role and a health check, may be drained, and answers the query `load`. It
 * handles `deploy`, as an event or in a rollout, by writing the payload to a file. The demo reports
 * these files, so the user sees the release arrive.
 */

import { delimiter, join, relative } from "node:path";
import { cutText } from "../lib/kit/short_text.ts";
import { oneLine, shortList } from "../lib/kit/visible.ts";
import { ROOT, serfCommand } from "./cluster.ts";
import type { Observer } from "./matrix.ts";

/** Where commands look for their agent unless they are told otherwise. */
export const DEFAULT_RPC_ADDRESS = "127.0.0.1:7373";

/** The roles, which the agents get in turn. */
const ROLES = ["web", "web", "web", "db", "cache"];
/** Most characters of a payload that are shown. */
const PAYLOAD_SHOWN_MAX = 24;
const IS_WINDOWS = Deno.build.os === "windows";

/** The roles and handlers of the agents, with the directory into which the handlers write. */
export class Services implements Disposable {
  readonly #folder = Deno.makeTempDirSync({ prefix: "serf-demo-" });
  readonly #configFile = join(this.#folder, "agent.json");
  readonly #names: readonly string[];

  constructor(names: readonly string[]) {
    this.#names = names;
    // These settings have no flags. The demo has no application, so the check only tests that
    // the directory of the releases exists.
    const checks = [{ name: "app", exec: `cd ${quoted(this.#folder)}` }];
    Deno.writeTextFileSync(
      this.#configFile,
      JSON.stringify({ allow_drain: true, checks }),
    );
  }

  /** The flags of `serf agent` for one of the agents. */
  flagsOf(name: string): string[] {
    const file = quoted(join(this.#folder, name));
    const draft = quoted(join(this.#folder, `${name}.new`));
    const load = IS_WINDOWS
      ? "echo %NUMBER_OF_PROCESSORS% processors"
      // Small containers lack `uptime`.
      : "{ uptime || cat /proc/loadavg; } 2> /dev/null | sed 's/.*load/load/'";
    const deploy = IS_WINDOWS
      ? `sort > ${draft} && move /y ${draft} ${file}`
      : `cat > ${draft} && mv ${draft} ${file}`;
    return [
      `-config-file=${this.#configFile}`,
      `-snapshot=${join(this.#folder, `${name}.snapshot`)}`,
      `-tag=role=${ROLES[this.#names.indexOf(name) % ROLES.length]}`,
      `-event-handler=query:load=${load}`,
      `-event-handler=user:deploy=${deploy}`,
      `-event-handler=query:deploy=${deploy} && echo deployed`,
    ];
  }

  /** A line for each payload that handlers have written since the last call. */
  takeReports(): string[] {
    const files = new Set(
      [...Deno.readDirSync(this.#folder)].map(({ name }) => name),
    );
    const namesByPayload = Map.groupBy(
      this.#names.filter((name) => files.has(name)),
      (name) => this.#takePayload(name),
    );
    return [...namesByPayload].map(([payload, names]) =>
      `${`deploy ${payload}`.trimEnd()} handled by ${shortList(names)}`
    );
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#folder, { recursive: true });
  }

  #takePayload(name: string): string {
    // The handler may write the next payload at any moment.
    const taken = join(this.#folder, "taken");
    Deno.renameSync(join(this.#folder, name), taken);
    const payload = Deno.readTextFileSync(taken).trim();
    return oneLine(cutText(payload, PAYLOAD_SHOWN_MAX));
  }
}

export interface TourEnvironment {
  /** How the user types `serf` in the project's directory. */
  readonly serf: string;
  /** That directory, unless the user is in it. */
  readonly folder: string | undefined;
  /** The value of SERF_RPC_ADDR, which would send the commands to another agent. */
  readonly addressVariable: string | undefined;
}

/** The agents that the commands name. */
export interface TourTargets {
  readonly rpcAddress: string;
  /** The address that `serf ui` prints. */
  readonly dashboard: string;
  /** Whether the demo kills agents itself, which would stop a rollout. */
  readonly hasChaos: boolean;
  /** The agent that the user may kill. It has no pid once it has ended. */
  readonly victim: Pick<Observer, "name" | "pid"> | undefined;
}

/** The lines below the table: the dashboard, and commands to copy. */
export function renderTour(
  { rpcAddress, dashboard, hasChaos, victim }: TourTargets,
  { serf, folder, addressVariable }: TourEnvironment,
): string[] {
  const isDefault = rpcAddress === DEFAULT_RPC_ADDRESS && !addressVariable;
  const flag = isDefault ? "" : ` -rpc-addr=${rpcAddress}`;
  const lines = [
    `Dashboard: ${dashboard}`,
    `Try these in another terminal, in ${folder ?? "this folder"}:`,
    `  ${serf} members${flag}`,
    `  ${serf} query${flag} -results -where role=web load`,
    `  ${serf} event${flag} deploy v1.2`,
  ];
  if (hasChaos) return lines;
  lines.push(
    `  ${serf} rollout${flag} -where role=web -batch 1/3 -drain -settle 1s deploy v2`,
  );
  if (victim === undefined) return lines;
  const { name, pid } = victim;
  const kill = IS_WINDOWS ? "taskkill /f /pid" : "kill -9";
  return [
    ...lines,
    ...pid === undefined
      ? [`${name} is down. Ask what happened:`]
      : [`Kill ${name}, and ask what happened:`, `  ${kill} ${pid}`],
    `  ${serf} why${flag} ${name}`,
  ];
}

/** Never names plain `serf`, which may be missing, or be HashiCorp's. */
export function surroundings(): TourEnvironment {
  const [program = "", ...args] = serfCommand();
  // `deno task` changes the directory, and keeps the user's in this variable.
  const userFolder = Deno.env.get("INIT_CWD") ?? Deno.cwd();
  return {
    serf: args.length === 0
      ? relative(ROOT, program)
      : `${typedDeno()} task -q start`,
    folder: isSameFile(userFolder, ROOT) ? undefined : ROOT,
    addressVariable: Deno.env.get("SERF_RPC_ADDR"),
  };
}

/** How a user starts the Deno that runs the demo: by npx, by its name, or by its path. */
export function typedDeno(
  execPath: string = Deno.execPath(),
  env: Partial<Record<"PATH" | "npm_command", string | undefined>> = {
    PATH: Deno.env.get("PATH"),
    npm_command: Deno.env.get("npm_command"),
  },
): string {
  // npx adds directories to the search path, which the user's other terminal lacks.
  if (env.npm_command === "exec") return `npx -y deno@${Deno.version.deno}`;
  const isFound = (env.PATH ?? "").split(delimiter).some((folder) =>
    isSameFile(join(folder, IS_WINDOWS ? "deno.exe" : "deno"), execPath)
  );
  return isFound ? "deno" : quoted(execPath);
}

function isSameFile(a: string, b: string): boolean {
  try {
    return Deno.realPathSync(a) === Deno.realPathSync(b);
  } catch {
    return false;
  }
}

/** A path as one word for the shell. */
function quoted(path: string): string {
  if (/^[\w/.@-]+$/.test(path)) return path;
  return IS_WINDOWS ? `"${path}"` : `'${path.replaceAll("'", "'\\''")}'`;
}
