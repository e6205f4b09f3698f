/**
 * Verifies an externally managed twemproxy by its statistics: it must have the names of our
 * servers, and must not be the process that ran before the file was last changed.
 *
 * The statistics have no process id, so the second in which a process started identifies it. It is
 * compared with the file's modification time only after the agent starts, because the clock may
 * have been set back in between.
 */

import {
  querySocket,
  ResponseTimeoutError,
} from "../../programs/query_socket.ts";
import { PluginError, type VerifyResult } from "../../plugin.ts";
import { pollUntil } from "../../programs/poll_until.ts";

/** How long we wait for a process to become a second old, and how often we poll meanwhile, ms. */
const UPTIME_POLLING = { msMax: 2_000, everyMs: 100 };

interface Options {
  readonly file: string;
  readonly pool: string;
  readonly stats_port: number;
}

interface Statistics {
  /** Whole seconds since its start. */
  readonly uptime: number;
  /** The current time, in whole seconds since 1970. */
  readonly timestamp: number;
  readonly [pool: string]: unknown;
}

export class TwemproxyStatistics {
  readonly #options: Options;
  /** The file's modification time and the process's start time at the last verification. */
  #seen: { modifiedMs: number; start: number | undefined } | undefined;
  /** The process that has not read the current file, if we know one. */
  #oldStart: number | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Notes the current process as the one that must be replaced. */
  async beforeRestart(): Promise<void> {
    // A process that starts in the same second as the old one could not be distinguished from it.
    await pollUntil(
      async () => (await this.#ask())?.uptime !== 0,
      UPTIME_POLLING,
    );
    const statistics = await this.#ask();
    const start = this.#oldStart = statistics && startOf(statistics);
    this.#seen = { modifiedMs: await this.#modifiedMs(), start };
  }

  /**
   * @param lines the lines of our block in the pool
   * @throws {PluginError} as `fetchStatistics`
   */
  async verify(lines: readonly string[]): Promise<VerifyResult> {
    const { file, pool, stats_port: port } = this.#options;
    const statistics = await fetchStatistics(port);
    if (statistics === undefined) {
      const text =
        `twemproxy has no statistics at 127.0.0.1:${port} (stats_port)`;
      return { is: "unknown", text };
    }
    const servers = Object(statistics[pool]);
    const missing = lines.map((line) => /^ {2}- \S+ (\S+)$/.exec(line)?.[1])
      .find((name) => name !== undefined && typeof servers[name] !== "object");
    if (missing !== undefined) {
      return { is: "different", text: `twemproxy has no server ${missing}` };
    }
    const modifiedMs = await this.#modifiedMs();
    const start = startOf(statistics);
    if (this.#seen === undefined) {
      // A restarted agent has not seen the last change. Comparing times avoids an unnecessary
      // restart.
      if ((start + 1) * 1_000 < modifiedMs) this.#oldStart = start;
    } else if (this.#seen.modifiedMs !== modifiedMs) {
      // Another writer, such as another pool's plug-in, may already have restarted twemproxy.
      this.#oldStart = this.#seen.start;
    }
    this.#seen = { modifiedMs, start };
    return start === this.#oldStart
      ? { is: "different", text: `twemproxy has not read ${file} yet` }
      : { is: "same" };
  }

  /** A frozen process counts as absent here, so that it can still be restarted. */
  #ask(): Promise<Statistics | undefined> {
    return fetchStatistics(this.#options.stats_port).catch(() => undefined);
  }

  async #modifiedMs(): Promise<number> {
    return (await Deno.stat(this.#options.file)).mtime?.getTime() ?? 0;
  }
}

/**
 * @returns `undefined` if no twemproxy listens at the port
 * @throws {PluginError} if the process is frozen
 */
export async function fetchStatistics(
  port: number,
): Promise<Statistics | undefined> {
  try {
    return JSON.parse(await querySocket({ hostname: "127.0.0.1", port }));
  } catch (cause) {
    if (!(cause instanceof ResponseTimeoutError)) return undefined;
    throw new PluginError(
      `twemproxy does not answer at 127.0.0.1:${port}. End it with kill -9, or restart it`,
      { cause },
    );
  }
}

/** The second in which the process started. It stays the same when the clock is set. */
function startOf({ timestamp, uptime }: Statistics): number {
  return timestamp - uptime;
}
