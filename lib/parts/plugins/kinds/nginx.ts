/**
 * The plug-in `nginx`: writes the servers of an upstream into a file that nginx includes.
 *
 *     upstream web {
 *         include /etc/nginx/serf.servers;
 *     }
 *
 * nginx reads its files only on a reload. Each reload starts new workers while the old ones finish
 * their requests, so reloads are rate-limited.
 *
 * nginx cannot be asked which servers it uses. So we verify two things instead: `nginx -T` lists
 * our file, and all active workers started after the file was last changed.
 */

import { formatEndpoint } from "../../../kit/address.ts";
import { wallMs } from "../../../net/clock.ts";
import { fileNameOf, isAbsolute, pathIn } from "../../../net/disk/paths.ts";
import type { ViewMember } from "../../../views/member.ts";
import { rootCheckOf } from "../check_and_reload.ts";
import { runCommand, tryCommand } from "../command.ts";
import { hasEnded, readPid } from "../pid_file.ts";
import { pollUntil } from "../poll_until.ts";
import { programFinding, settingFinding } from "../inspect.ts";
import {
  commandOption,
  durationOption,
  omittable,
  type OptionsOf,
  pathOption,
  textOption,
} from "../../../kit/options.ts";
import {
  type OwnFilePlugin,
  PluginError,
  type PluginKind,
  type RootWrite,
  type Verdict,
} from "../plugin.ts";
import {
  normalEndpoint,
  PORT,
  proxyServers,
  scaledWeights,
  type Server,
} from "../servers.ts";
import { checkWithTempFile } from "../target_file.ts";

/**
 * nginx refuses an upstream without servers, or with only backups, so such an upstream gets this
 * line. The server is marked down and never contacted.
 */
const PLACEHOLDER_SERVER = "server 127.0.0.1:9 down;";

/** The locations of nginx's configuration on Debian. */
const CONFIG = [
  "/etc/nginx/nginx.conf",
  "/etc/nginx/conf.d",
  "/etc/nginx/sites-enabled",
];

const NOT_RUNNING = "nginx does not run";

const OPTIONS = {
  file: pathOption(
    "The file to include in the upstream",
    "/etc/nginx/serf.servers",
  ),
  port: PORT,
  server_args: textOption(
    'Parameters of each server, such as "max_fails=1 fail_timeout=5s"',
    "",
  ),
  nginx: commandOption(
    'The program, such as ["nginx", "-c", "/srv/nginx.conf"]',
    ["nginx"],
  ),
  reload: omittable(
    commandOption('Reloads nginx; "nginx -s reload" unless given'),
  ),
  reload_every: durationOption("Shortest time between two reloads", 5_000),
};

type Options = OptionsOf<typeof OPTIONS>;

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "nginx",
  about: "Servers of an nginx upstream, with paced reloads",
  options: OPTIONS,
  instructions: ({ file }) =>
    `Include the servers in your upstream:\n\n` +
    `    upstream web {\n        include ${file};\n    }\n`,
  rootCommands: (options) => [
    rootCheckOf(undefined, options.file),
    configCommand(options),
    reloadCommand(options),
  ],
  inspect: async ({ file, nginx: [program = "nginx"] }) => [
    await programFinding([program, "-v"], "nginx-light"),
    await settingFinding(`include ${file}`, CONFIG),
  ],
  open: (options) => new Nginx(options),
};

/** The command that checks the whole configuration, and prints it. */
function configCommand({ nginx }: Options): string[] {
  return [...nginx, "-T"];
}

function reloadCommand({ nginx, reload }: Options): readonly string[] {
  return reload ?? [...nginx, "-s", "reload"];
}

/** Debian's default path of nginx's pid file. */
const PID_FILE = "/run/nginx.pid";
/** The most output of `nginx -T` that is read, bytes. */
const CONFIG_BYTES_MAX = 16 * 1_024 * 1_024;
/** The most output of `nginx -V`, the build options, that is read, bytes. */
const BUILD_BYTES_MAX = 65_536;
/**
 * Weights are scaled down to this. With `hash ... consistent`, nginx computes 160 points for each
 * unit of weight, at each reload and each check.
 */
const WEIGHT_MAX = 100;
/** How long new workers may take to start, and how often we poll meanwhile, ms. */
const STARTING = { msMax: 10_000, everyMs: 20 };

class Nginx implements OwnFilePlugin {
  readonly mode = "ownFile";
  readonly file: string;
  readonly applyEveryMs: number;
  /** Polling notices that nginx has been stopped. */
  readonly pollMs = 5_000;
  readonly rootWrite: RootWrite;
  #warnings: readonly string[] = [];
  readonly #options: Options;
  /** The path of nginx's pid file; `undefined` until its configuration has been read. */
  #pidFile: string | undefined;
  /** The addresses of hand-written servers in the upstreams that include our file. */
  #listed: ReadonlySet<string> = new Set();
  /** Whether the upstream can have backups: not with `hash`, `ip_hash` and `random`. */
  #hasBackups = true;

  constructor(options: Options) {
    this.#options = options;
    this.file = options.file;
    this.rootWrite = {
      check: rootCheckOf(undefined, this.file),
      hasOnlyServers: true,
    };
    this.applyEveryMs = options.reload_every;
    if (/[;{}\n\r]/.test(options.server_args)) {
      throw new SyntaxError('"server_args" must be words without ";"');
    }
  }

  get warnings(): readonly string[] {
    return this.#warnings;
  }

  render(members: readonly ViewMember[]): string {
    const { port } = this.#options;
    const { servers, remarks } = proxyServers(members, { port });
    this.#warnings = [
      ...remarks.map((line) => line.slice(2)),
      ...servers.map(({ address, port }) => formatEndpoint(address, port))
        .filter((endpoint) => this.#listed.has(endpoint)).map((endpoint) =>
          `The upstream lists ${endpoint} a second time. Delete the line ` +
          `"server ${endpoint}", or it gets requests after it has left`
        ),
    ];
    const isEmpty = servers.every(({ member }) => member.service.isBackup);
    const weightOf = scaledWeights(WEIGHT_MAX, servers);
    return [
      "# Written by serf. Your changes would be lost.",
      ...servers.map((server) => this.#lineOf(server, weightOf(server))),
      ...(isEmpty ? [PLACEHOLDER_SERVER] : []),
      ...remarks,
      "",
    ].join("\n");
  }

  #lineOf(
    { name, address, port, state, isStandby, member }: Server,
    weight: number,
  ): string {
    const { server_args: args } = this.#options;
    const { isBackup } = member.service;
    // nginx has no state for draining, so such a server is marked down. So is a standby server if
    // the balancing method does not allow `backup`.
    const isDown = state !== "ready" || isStandby && !this.#hasBackups;
    const words = [
      "server",
      formatEndpoint(address, port),
      ...(weight > 1 ? [`weight=${weight}`] : []),
      ...(isBackup && this.#hasBackups ? ["backup"] : []),
      ...(isDown ? ["down"] : []),
      ...(args === "" ? [] : [args]),
    ];
    return `${words.join(" ")}; # ${name}`;
  }

  /**
   * Checks the candidate in a minimal configuration, because the real one includes the old file.
   */
  async check(candidate: string): Promise<void> {
    const { nginx: [program = "nginx"] } = this.#options;
    await checkWithTempFile(
      candidate,
      "pid /dev/null;\nerror_log stderr;\nevents {}\n" +
        `http { access_log off; upstream check { include "${candidate}"; } }\n`,
      (path) => runCommand([program, "-t", "-q", "-c", path]),
    );
  }

  async apply(): Promise<void> {
    this.#pidFile = await this.#readConfig();
    try {
      await runCommand(reloadCommand(this.#options));
    } catch (cause) {
      if (await this.#pid() !== undefined) throw cause;
      // nginx's own error adds nothing, but that of the user's command may: it may have tried a
      // start.
      const more = this.#options.reload && `. ${(cause as Error).message}`;
      throw new PluginError(NOT_RUNNING + (more ?? ""), { cause });
    }
    const isRead = async () => (await this.verify()).is !== "different";
    if (await pollUntil(isRead, STARTING)) return;
    throw new PluginError(
      "nginx has not started workers with the new servers; its error log has the reason",
    );
  }

  async verify(): Promise<Verdict> {
    this.#pidFile ??= await this.#readConfig();
    const changedMs = (await Deno.stat(this.file)).mtime?.getTime() ?? 0;
    const pid = await this.#pid();
    // This is a difference and not an error, because the user's reload command may start nginx.
    if (pid === undefined) return { is: "different", text: NOT_RUNNING };
    // The oldest worker counts, because old workers accept requests for a moment after a reload.
    const startedMs = await oldestWorkerMs(pid);
    if (startedMs === undefined) return { is: "unknown" };
    return startedMs >= changedMs
      ? { is: "same" }
      : { is: "different", text: `nginx has not read ${this.file} yet` };
  }

  /**
   * The id of nginx's master process, if it is running. A killed nginx leaves its pid file behind.
   */
  async #pid(): Promise<number | undefined> {
    const path = this.#pidFile ?? PID_FILE;
    const pid = await readPid(path).catch(() => undefined);
    return pid === undefined || hasEnded(pid) ? undefined : pid;
  }

  /**
   * Runs `nginx -T`, and notes the hand-written servers and whether `backup` is allowed.
   *
   * @returns the path of nginx's pid file
   * @throws {PluginError} if nginx would refuse its configuration, or does not include our file
   */
  async #readConfig(): Promise<string> {
    const { reload } = this.#options;
    const { code, output } = await tryCommand(configCommand(this.#options), {
      outputBytesMax: CONFIG_BYTES_MAX,
    });
    const name = fileNameOf(this.file);
    if (code !== 0) {
      // The check needs root. The user's reload command may have more privileges, so we go on.
      if (reload !== undefined && output.includes("(13: Permission denied)")) {
        return PID_FILE;
      }
      if (output.includes('does not support parameter "backup"')) {
        this.#hasBackups = false;
      }
      // A mistake in another file is no reason to roll back our file.
      throw new PluginError(output, { isRefusal: output.includes(`${name}:`) });
    }
    if (!output.includes(`/${name}:\n`)) {
      throw new PluginError(
        `nginx does not read ${this.file}: add "include ${this.file};" to an upstream`,
      );
    }
    this.#listed = serversBeside(output, name);
    return await this.#pidFileIn(output);
  }

  /** Finds the pid file from the directive `pid`, or else from nginx's build options. */
  async #pidFileIn(config: string): Promise<string> {
    const { nginx } = this.#options;
    const given = firstArguments(withoutComments(config), "pid")[0];
    if (given !== undefined && isAbsolute(given)) return given;
    const { output } = await tryCommand([...nginx, "-V"], {
      outputBytesMax: BUILD_BYTES_MAX,
    });
    const builtWith = (name: string) =>
      new RegExp(` --${name}=(\\S+)`).exec(output)?.[1];
    const path = given ?? builtWith("pid-path") ?? PID_FILE;
    if (isAbsolute(path)) return path;
    const at = nginx.indexOf("-p");
    const prefix = at < 0 ? builtWith("prefix") ?? "" : nginx[at + 1] ?? "";
    return pathIn(prefix, path);
  }
}

/** The servers in all upstreams that include a file. */
function serversBeside(config: string, file: string): ReadonlySet<string> {
  const upstreams = withoutComments(config)
    .matchAll(/(?:^|[;{}])[ \t]*upstream\s+\S+\s*\{([^}]*)(?=\})/gm)
    .map(([, body = ""]) => body).filter((body) => body.includes(file));
  return new Set(
    upstreams.flatMap((body) => firstArguments(body, "server")).map(
      normalEndpoint,
    ),
  );
}

/** The first argument of each directive with this name. Several directives may share a line. */
function firstArguments(config: string, directive: string): string[] {
  const pattern = String.raw`(?:^|[;{}])[ \t]*${directive}\s+([^\s;]+)`;
  return [...config.matchAll(new RegExp(pattern, "gm"))].map(([, first = ""]) =>
    first
  );
}

function withoutComments(config: string): string {
  return config.replaceAll(/(?<=^|[\s;{}])#.*/gm, "");
}

// --- When the workers have started --------------------------------------------
// Source: proc(5), `/proc/pid/stat`, `/proc/pid/task/tid/children` and `/proc/uptime`.

/**
 * The unit of `starttime`, ms. It is fixed for user programs, whatever the kernel's own tick is.
 */
const TICK_MS = 10;
/** The largest error in the difference of two such times, in ticks. */
const PRECISION = 2;
/** The index of `starttime` among the fields that follow the name of the process. */
const START_FIELD = 19;

/**
 * Returns the wall-clock start time of the oldest worker that is not shutting down. The result may
 * be up to 20 ms too early.
 *
 * @returns `undefined` if there is no worker, or if the system has no `/proc`
 */
async function oldestWorkerMs(pid: number): Promise<number | undefined> {
  // The clock is read before `/proc`, so that no worker seems younger than it is.
  const nowMs = wallMs();
  const children = `/proc/${pid}/task/${pid}/children`;
  const first = await contentsOf("/proc/uptime", children);
  const folders = (first.get(children) ?? "").trim().split(" ")
    .filter((child) => /^\d+$/.test(child)).map((child) => `/proc/${child}`);
  const files = await contentsOf(
    ...folders.flatMap((each) => [`${each}/stat`, `${each}/cmdline`]),
  );
  const starts = folders
    .filter((each) => {
      // A worker that has just ended has an empty command line.
      const line = files.get(`${each}/cmdline`) ?? "";
      return line !== "" && !line.includes("is shutting down");
    })
    .flatMap((each) => {
      const stat = files.get(`${each}/stat`) ?? "";
      // The name is in brackets and may contain anything.
      const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      return fields[START_FIELD] ?? [];
    });
  if (starts.length === 0) return undefined;
  const upMs = parseFloat(first.get("/proc/uptime") as string) * 1_000;
  const startMs = (Math.min(...starts.map(Number)) - PRECISION) * TICK_MS;
  return nowMs - upMs + startMs;
}

/**
 * Reads files in `/proc` through `head`, because Deno's permissions deny them to our executable.
 */
async function contentsOf(
  ...paths: readonly string[]
): Promise<ReadonlyMap<string, string>> {
  if (paths.length === 0) return new Map();
  const { output } = await tryCommand(["head", "-v", "-c", "4096", ...paths]);
  const parts = output.split(/^==> (\/proc\/\S+) <==\n/m);
  return new Map(
    paths.map((path) => [path, parts[parts.indexOf(path) + 1] ?? ""]),
  );
}
