/**
 * Notifies systemd of the agent's state, if systemd has asked for it.
 *
 *     started ──READY=1──▶ ready ──STOPPING=1──▶ stopping
 *                           │ ▲
 *                 RELOADING=1 READY=1
 *
 * From READY=1 on, a heartbeat, WATCHDOG=1, is sent four times in the unit's
 * `WatchdogSec`, but not while the node's timer is long overdue. Without heartbeats
 * systemd kills and restarts the agent.
 *
 * The C library sends the messages. Deno could do it only to sockets with a file,
 * and only with a permission that an agent drops. Linux only.
 *
 * Source: sd_notify(3), sd_watchdog_enabled(3), unix(7).
 */

import { openLibc } from "../platform/libc.ts";
import { utf8Bytes } from "../kit/bytes.ts";
import type { LogLevel } from "../kit/log.ts";
import { pause } from "../system/clock.ts";
import { reportError } from "../platform/mod.ts";

/** Variables in which systemd asks for notifications. */
export const SERVICE_VARIABLES = [
  "NOTIFY_SOCKET",
  "WATCHDOG_USEC",
  "WATCHDOG_PID",
] as const;

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x8_0000;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const CLOCK_MONOTONIC = 1n;
/** Bytes of a name in a sockaddr_un, a NUL at the end included. */
const PATH_BYTES_MAX = 108;

/** systemd's default for `TimeoutStartSec`, ms. */
const START_TIMEOUT_MS = 90_000;
/** How many heartbeats are sent within one `WatchdogSec`. */
const BEATS_PER_LIMIT = 4;
/** The node counts as stuck if its timer is overdue by this fraction of `WatchdogSec`. */
const OVERDUE_FRACTION = 1 / 2;
/** How many times a state is sent while systemd is busy, and the pause between the attempts, ms. */
const ATTEMPTS = 20;
const RETRY_MS = 100;
/**
 * The maximum number of states that wait for systemd. Beyond that, the two states of an old reload
 * are dropped.
 */
const WAITING_MAX = 8;

const SYMBOLS = {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  sendto: {
    parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"],
    result: "isize",
  },
  close: { parameters: ["i32"], result: "i32" },
  clock_gettime: { parameters: ["i64", "buffer"], result: "i32" },
} as const;

export type ServiceVariables = Readonly<
  Partial<Record<typeof SERVICE_VARIABLES[number], string>>
>;

export class ServiceNotifier implements Disposable {
  readonly #libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  readonly #socket: number;
  readonly #address: Uint8Array<ArrayBuffer>;
  /** See `watchdogLimitMs`. */
  readonly #limitMs: number | undefined;
  /** States not yet delivered to systemd, oldest first. */
  readonly #waiting: string[] = [];
  #beats: ReturnType<typeof setInterval> | undefined;
  #overdueMs: () => number = () => 0;
  readonly #closing = new AbortController();

  /**
   * Connects to systemd, and removes its variables from the environment so that handler scripts do
   * not inherit them.
   *
   * @returns `undefined`, after a warning, if systemd cannot be reached
   */
  static start(
    env: (name: string) => string | undefined,
    log: { log(level: LogLevel, text: string): void },
  ): ServiceNotifier | undefined {
    const variables = Object.fromEntries(
      SERVICE_VARIABLES.map((name) => [name, env(name)]),
    );
    for (const name of SERVICE_VARIABLES) Deno.env.delete(name);
    try {
      return new ServiceNotifier(variables);
    } catch (error) {
      const reason = (error as Error).message;
      log.log("WARN", `agent: Cannot notify systemd: ${reason}`);
      return undefined;
    }
  }

  /** @throws {Error} if systemd cannot be reached */
  constructor(variables: ServiceVariables) {
    this.#address = socketAddress(variables.NOTIFY_SOCKET ?? "");
    this.#limitMs = watchdogLimitMs(variables, Deno.pid);
    this.#libc = openLibc(SYMBOLS);
    const { socket } = this.#libc.symbols;
    this.#socket = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (this.#socket < 0) throw new Error("cannot create a socket");
  }

  /**
   * Shows `reason` in `systemctl status` until the result is disposed of. The rest of the start
   * still gets systemd's default time.
   */
  delayStart(reason: string, delayMs: number): Disposable {
    const micros = (delayMs + START_TIMEOUT_MS) * 1_000;
    this.#notify(`STATUS=${reason}\nEXTEND_TIMEOUT_USEC=${micros}`).catch(
      reportError,
    );
    return {
      [Symbol.dispose]: () => void this.#notify("STATUS=").catch(reportError),
    };
  }

  /**
   * Reports that an agent is up, and starts the heartbeat.
   *
   * @param overdueMs returns how long the node's timer has been overdue
   */
  ready(overdueMs: () => number): void {
    this.#overdueMs = overdueMs;
    this.#notify("READY=1").catch(reportError);
    if (this.#limitMs === undefined) return;
    const limitMs = this.#limitMs;
    const beat = () => {
      if (this.#overdueMs() < limitMs * OVERDUE_FRACTION) {
        this.#send("WATCHDOG=1");
      }
    };
    beat();
    clearInterval(this.#beats);
    this.#beats = setInterval(beat, limitMs / BEATS_PER_LIMIT);
  }

  /** Keeps the heartbeat going after an agent has ended, because another agent will follow. */
  keepAliveUntilNextAgent(): void {
    this.#overdueMs = () => 0;
  }

  /** Reports a reload, until `reloaded` is called. */
  reloading(): void {
    const time = new BigInt64Array(2);
    this.#libc.symbols.clock_gettime(CLOCK_MONOTONIC, time);
    const [seconds = 0n, nanos = 0n] = time;
    const micros = seconds * 1_000_000n + nanos / 1_000n;
    this.#notify(`RELOADING=1\nMONOTONIC_USEC=${micros}`).catch(reportError);
  }

  /**
   * Reports the end of a reload.
   *
   * @param failure shown by `systemctl status` until the next reload; empty after a success
   */
  reloaded(failure: string): void {
    this.#notify(`READY=1\nSTATUS=${failure.replaceAll("\n", " ")}`).catch(
      reportError,
    );
  }

  /** Reports that the process is about to end. */
  stopping(): void {
    this.#notify("STOPPING=1").catch(reportError);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#beats);
    this.#closing.abort();
    this.#libc.symbols.close(this.#socket);
    this.#libc.close();
  }

  /**
   * Sends a state, with further attempts while systemd is busy. Later states wait for it:
   * if the end of a reload came before its beginning, the reload would never end.
   */
  async #notify(state: string): Promise<void> {
    const waiting = this.#waiting;
    if (waiting.length === WAITING_MAX) waiting.splice(1, 2);
    waiting.push(state);
    // An earlier call is still sending, and will send this state too.
    if (waiting.length > 1) return;
    for (let attempt = 1; !this.#closing.signal.aborted; attempt++) {
      const [next] = waiting;
      if (next === undefined) return;
      if (this.#send(next) || attempt === ATTEMPTS) {
        waiting.shift();
        attempt = 0;
      } else await pause(RETRY_MS, this.#closing.signal);
    }
  }

  #send(state: string): boolean {
    const bytes = Uint8Array.from(utf8Bytes(state));
    const { sendto } = this.#libc.symbols;
    const sent = sendto(
      this.#socket,
      bytes,
      BigInt(bytes.length),
      MSG_DONTWAIT | MSG_NOSIGNAL,
      this.#address,
      this.#address.length,
    );
    return Number(sent) === bytes.length;
  }
}

/**
 * Builds a sockaddr_un.
 *
 * @param name a path, or `@` and an abstract name
 * @throws {Error} if the name has another form or is too long
 */
export function socketAddress(name: string): Uint8Array<ArrayBuffer> {
  const isAbstract = name.startsWith("@");
  if (!isAbstract && !name.startsWith("/")) {
    throw new Error(`'${name}' is neither a path nor an abstract name`);
  }
  const bytes = utf8Bytes(isAbstract ? name.slice(1) : name);
  if (bytes.length > PATH_BYTES_MAX - 1) {
    throw new Error(`'${name}' is too long for a socket`);
  }
  // A path ends with a NUL. An abstract name begins with one, and ends by its length.
  const address = new Uint8Array(2 + bytes.length + 1);
  new DataView(address.buffer).setUint16(0, AF_UNIX, true);
  address.set(bytes, isAbstract ? 3 : 2);
  return address;
}

/**
 * Reads the watchdog's interval from the variables.
 *
 * @param pid our process id; the variables may be meant for another process
 * @returns the longest time between heartbeats, ms; `undefined` if systemd wants none
 */
export function watchdogLimitMs(
  variables: ServiceVariables,
  pid: number,
): number | undefined {
  const { WATCHDOG_USEC = "", WATCHDOG_PID = "" } = variables;
  if (WATCHDOG_PID !== "" && WATCHDOG_PID !== String(pid)) return undefined;
  const micros = /^\d+$/.test(WATCHDOG_USEC) ? Number(WATCHDOG_USEC) : 0;
  return micros > 0 ? micros / 1_000 : undefined;
}
