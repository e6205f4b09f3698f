/**
 * Copies the log to the system's log daemon.
 *
 * The daemon listens on a datagram socket in the file system. Lines are sent in
 * order and never waited for: if the daemon does not read, they are dropped. A
 * line is
 *
 *     <facility * 8 + severity>Nov 21 14:05:09 serf[PID]: text
 *
 * where the text is that of our own log, without time and level. Packages for Node send it
 * over UDP or need native code.
 *
 * Source: serf, `command.go` (setupLoggers), `syslog.go`; Go, package
 * log/syslog; RFC 3164 for the numbers.
 */

import { EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import type { LogLevel } from "../../kit/log.ts";
import {
  type LoadedPart,
  nothingToReload,
  type OpenPart,
  type ProcessContext,
} from "../part.ts";
import { formatTime } from "../../log/line.ts";
import { LOG_METRICS } from "../../log/metrics.ts";
import { isSystemError } from "../../net/system_error.ts";
import type { SyslogSettings } from "./settings.ts";

const SEVERITIES: Readonly<Record<LogLevel, number>> = {
  TRACE: 7,
  DEBUG: 7,
  INFO: 5,
  WARN: 4,
  ERR: 3,
};

/**
 * The facilities in the order of their numbers. Names in lower case are
 * placeholders that cannot be chosen.
 *
 * Source: RFC 3164, section 4.1.1.
 */
const FACILITIES = [
  "KERN",
  "USER",
  "MAIL",
  "DAEMON",
  "AUTH",
  "SYSLOG",
  "LPR",
  "NEWS",
  "UUCP",
  "CRON",
  "AUTHPRIV",
  "FTP",
  "ntp",
  "audit",
  "alert",
  "clock",
  "LOCAL0",
  "LOCAL1",
  "LOCAL2",
  "LOCAL3",
  "LOCAL4",
  "LOCAL5",
  "LOCAL6",
  "LOCAL7",
];

const DAEMON_PATHS: readonly string[] = [
  "/dev/log",
  // The target of /dev/log on most systems; Deno may not let us use /dev.
  "/run/systemd/journal/dev-log",
  "/var/run/syslog",
  "/var/run/log",
];

/**
 * The maximum number of lines that are being sent at the same time. Further
 * lines are dropped.
 */
const WAITING_MAX = 1_024;
/** Longer lines are cut, because many daemons refuse them. */
const LINE_BYTES_MAX = 8_192;
/** The size to which a line is cut if the system refuses it. Source: macOS, `net.local.dgram.maxdgram`. */
const SHORT_LINE_BYTES_MAX = 2_048;

const MONTHS = [
  "Jan",
  "Feb",
  "Mar",
  "Apr",
  "May",
  "Jun",
  "Jul",
  "Aug",
  "Sep",
  "Oct",
  "Nov",
  "Dec",
];

export const part: LoadedPart<SyslogSettings, ProcessContext> = {
  failure: "Syslog setup failed: ",
  validators: {
    async syslogFacility({ syslogFacility: facility }) {
      using _ = await openSyslog({ facility, onDropped() {} });
    },
  },
  open: copyToSyslog,
};

/**
 * Copies all further lines of the log to the daemon, until the part is closed.
 *
 * @throws {Error} if no daemon listens
 */
async function copyToSyslog(
  { log, metrics }: ProcessContext,
  { syslogFacility: facility }: SyslogSettings,
): Promise<OpenPart> {
  const { syslogDropped } = metrics.of(LOG_METRICS);
  const onDropped = () => syslogDropped.add(1);
  const syslog = await openSyslog({ facility, onDropped });
  log.copyTo((level, text) => syslog.write(level, text).catch(onDropped));
  return {
    reload: nothingToReload,
    close() {
      log.copyTo(undefined);
      syslog[Symbol.dispose]();
    },
  };
}

interface Syslog extends Disposable {
  write(level: LogLevel, text: string): Promise<void>;
}

/**
 * Connects to the log daemon.
 *
 * @param options.facility the name of the facility, in upper or lower case
 * @param options.onDropped is called for each dropped line, during `write` or
 *   later
 * @param options.paths the sockets to try
 * @throws {Error} if the facility is unknown, or no daemon listens
 */
export async function openSyslog(
  { facility, onDropped, now = () => new Date(), paths = DAEMON_PATHS }: {
    readonly facility: string;
    onDropped(): void;
    now?(): Date;
    readonly paths?: readonly string[];
  },
): Promise<Syslog> {
  const number = FACILITIES.indexOf(facility.toUpperCase());
  if (number < 0) throw new Error(`invalid syslog facility: ${facility}`);
  const directory = await makeTempDirectory();
  let socket: Deno.DatagramConn;
  try {
    // Deno's datagram sockets need a path to bind to, which can be removed
    // right afterwards.
    socket = Deno.listenDatagram({
      transport: "unixpacket",
      path: `${directory}/socket`,
    });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
  const daemon = await listeningPath(socket, paths);
  if (daemon === undefined) {
    socket.close();
    throw new Error("Unix syslog delivery error");
  }
  const send = (line: Uint8Array, bytesMax: number) =>
    socket.send(line.subarray(0, bytesMax), {
      transport: "unixpacket",
      path: daemon,
    });
  let sending = 0;
  return {
    async write(level, text) {
      if (sending >= WAITING_MAX) return onDropped();
      const priority = number * 8 + SEVERITIES[level];
      const line = syslogLine({ priority, at: now(), pid: Deno.pid, text });
      sending++;
      try {
        const bytes = utf8Bytes(line);
        await send(bytes, LINE_BYTES_MAX).catch((error) => {
          if (!isSystemError(error, "EMSGSIZE")) throw error;
          return send(bytes, SHORT_LINE_BYTES_MAX);
        });
      } catch {
        // The daemon is restarting, or we are closing. Our own log has the line.
        onDropped();
      }
      sending--;
    },
    [Symbol.dispose]: () => socket.close(),
  };
}

/**
 * Creates a temporary directory. If the usual location is full, it falls back
 * to memory file systems, because a log must not keep the agent from starting.
 * The service may write to `/run/serf`, and root to `/run`.
 */
async function makeTempDirectory(): Promise<string> {
  const options = { prefix: "serf-syslog-" };
  try {
    return await Deno.makeTempDir(options);
  } catch (error) {
    for (const dir of ["/run/serf", "/run"]) {
      try {
        return await Deno.makeTempDir({ ...options, dir });
      } catch {
        // Try the next directory. If all fail, the first error is the most useful
        // one.
      }
    }
    throw error;
  }
}

export function syslogLine(
  { priority, at, pid, text }: {
    readonly priority: number;
    readonly at: Date;
    readonly pid: number;
    readonly text: string;
  },
): string {
  const day = String(at.getDate()).padStart(2);
  const time = formatTime(at).split(" ")[1];
  const stamp = `${MONTHS[at.getMonth()]} ${day} ${time}`;
  return `<${priority}>${stamp} serf[${pid}]: ${text}\n`;
}

/**
 * The first path at which a daemon listens. We probe with an empty datagram,
 * which daemons ignore.
 */
async function listeningPath(
  socket: Deno.DatagramConn,
  paths: readonly string[],
): Promise<string | undefined> {
  for (const path of paths) {
    try {
      await socket.send(EMPTY_BYTES, { transport: "unixpacket", path });
      return path;
    } catch {
      // Try the next path.
    }
  }
  return undefined;
}
