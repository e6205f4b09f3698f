/**
 * What a site needs from its surroundings. `real_world.ts` provides it with processes and network
 * namespaces, and `virtual_world.ts` in virtual time. Everything else is the same for both.
 */

import type { Program } from "../../test/tools/virtual/machine.ts";
import type { Shortage } from "../../test/tools/virtual/process.ts";
import type { Span } from "./history.ts";
import type { Name } from "./names.ts";

/** The release under test is the new one. An upgrade replaces the old one with it. */
export type Version = "old" | "new";

export interface World {
  /** Whether it has HAProxy, and clients that send requests through it. */
  readonly hasHaproxy: boolean;
  /** The test's own sockets, which no cut affects. */
  readonly sockets: Pick<typeof Deno, "connect" | "listenDatagram">;
  /** Milliseconds since an arbitrary instant. */
  nowMs(): number;
  pause(ms: number): Promise<void>;
  /** Returns the times at which the real machine was overloaded. The list grows. */
  watchStalls(nowMs: () => number): readonly Span[];
  randomKey(): string;
  /** The signal with which systemd restarts an agent of this version. */
  restartSignalOf(version: Version): Deno.Signal;
  /** @param program runs when an agent there starts the program `site` */
  addHost(name: Name, program: Program): Host;
  /**
   * Drops the packets between these machines and all others.
   *
   * @param ports only the packets from or to these ports
   * @returns what heals the cut
   */
  cut(side: readonly Name[], ports?: readonly number[]): () => void;
}

/** The operating system of a machine. */
export interface Host {
  /** The directory on the disk that can be full. */
  readonly disk: string;
  /** A directory for all other files. */
  readonly folder: string;
  /** Returns `undefined` if there is no such file. */
  read(path: string): string | undefined;
  /** Replaces a file atomically, and creates its directory. Only its owner can read it. */
  write(path: string, text: string): void;
  /** Creates a directory, or removes all that it contains. */
  emptyDirectory(path: string): void;
  setDiskFull(isFull: boolean): void;
  /** Makes the next read fail whose path matches. Only in virtual time. */
  misread(path: RegExp): void;
  /** Sets the wall clock so many seconds ahead. */
  setClockError(seconds: number): void;
  startSerf(
    version: Version,
    args: readonly string[],
    options?: StartOptions,
  ): HostProcess;
  /** Only if the world has HAProxy. */
  startHaproxy(configPath: string): HostProcess;
  /** Kills the programs that agents have started, as systemd does when an agent has ended. */
  killPrograms(): void;
  /** Answers HTTP requests with a status. */
  serveHttp(port: number, statusOf: (path: string) => Promise<number>): Server;
}

export interface StartOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** The name of the log that gets all its output. */
  readonly log?: string;
}

export interface HostProcess {
  /** `output` is its standard output and error, unless they go to a log. */
  readonly ended: Promise<{ readonly code: number; readonly output: string }>;
  /** What it has written to standard output so far, unless that goes to a log. */
  printed(): string;
  signal(signal: Deno.Signal): void;
  /** Begins a shortage, or ends it. Only in virtual time. */
  limit(shortage: Shortage | undefined): void;
}

export interface Server {
  /** With `isGraceful`, it finishes its requests first. */
  stop(isGraceful: boolean): Promise<void>;
}

/**
 * Asks until the answer is yes, or the time is over.
 *
 * @returns the last answer
 */
export async function comesTrue(
  world: World,
  isSo: () => Promise<boolean>,
  { withinMs, everyMs = 200 }: { withinMs: number; everyMs?: number },
): Promise<boolean> {
  const endMs = world.nowMs() + withinMs;
  while (!await isSo()) {
    if (world.nowMs() > endMs) return false;
    await world.pause(everyMs);
  }
  return true;
}

/** Kills a process unless it ends within a time. */
export function killAfter(
  world: World,
  ms: number,
  process: HostProcess,
): void {
  world.pause(ms).then(() => process.signal("SIGKILL")).catch(reportError);
}
