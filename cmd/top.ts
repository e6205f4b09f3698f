/**
 * `serf top`: shows the cluster live in a terminal, as one agent sees it.
 *
 * Only changed lines are redrawn, so it works well on a slow connection. It
 * uses no colours. If standard output is not a terminal, it prints one frame
 * and exits.
 */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import {
  type Coordinate,
  distanceNs,
  isValid,
} from "../lib/coordinate/coordinate.ts";
import { formatEndpoint, formatIp } from "../lib/kit/address.ts";
import { cutText } from "../lib/kit/short_text.ts";
import { oneLine } from "../lib/kit/visible.ts";
import { monotonicMs, pause } from "../lib/net/clock.ts";
import type { RpcMember } from "../lib/control/protocol.ts";
import type { JsonValue } from "../lib/kit/json_writer.ts";
import { roles } from "../lib/parts/why/requests.ts";
import type { RolesReport } from "../lib/parts/why/roles.ts";
import { LEVELS, roleText } from "../lib/views/summary.ts";
import { placeOf } from "../lib/parts/http/ui/states.js";
import { agentCommand, type Command } from "./command.ts";
import { cellText } from "./format.ts";
import { integerFlag } from "./flags.ts";
import type { Terminal, TerminalSize } from "./terminal.ts";
import { CLEAR, pollUntilInterrupted } from "./watch.ts";

const ERROR_PREFIX = "Error asking agent";
const PAUSE_MS = 2_000;
/**
 * The maximum number of coordinates that one poll fetches. The others keep
 * their last value.
 */
const ASKED_MAX = 50;
const ROWS_DEFAULT = 20;
const ROWS_MAX = 1_000;
/**
 * The rows that `linesOf` prints besides the members and the roles, plus one for the cursor.
 */
const FRAME_ROWS = 6;
/** The most lines for roles and plug-ins. */
const HEALTH_ROWS_MAX = 8;
const VERDICTS = {
  ok: "All is well",
  note: "No faults, but see the notes",
  warn: "Needs attention",
  fail: "Something does not work",
} as const;
const STATUSES: readonly string[] = ["failed", "leaving", "alive", "left"];

export const command: Command = agentCommand({
  help: `top [options]
    Shows the cluster live: whether all is well, the health of each role,
    members by state and round trip, events and queries per second, and the
    state of this agent. Ctrl-C ends it. In a pipe, it prints the state once and
    exits.
    $ serf top`,
  flags: {
    "rows": integerFlag(
      `rows=${ROWS_DEFAULT}
      How many members to list.`,
      ROWS_DEFAULT,
    ),
  },
  async run(call) {
    const { terminal, values: { format, rows } } = call;
    if (rows < 0 || rows > ROWS_MAX) {
      return call.failUsage(`-rows must be from 0 to ${ROWS_MAX}`);
    }
    const show = async (poller: ClusterPoller): Promise<number> => {
      if (!terminal.isTerminal || format !== "text") {
        await poller.poll();
        await pause(PAUSE_MS / 2);
        const frame = await poller.poll();
        return call.print({
          text: `${linesOf(frame, rows).join("\n")}\n`,
          json: frame as unknown as JsonValue,
        });
      }
      const screen = new Screen(terminal);
      const poll = () => poller.poll();
      return await pollUntilInterrupted(terminal, PAUSE_MS, poll, (frame) => {
        const used = FRAME_ROWS + healthLines(frame.health).length;
        const rowsMax = Math.max(1, terminal.size().rows - used);
        screen.show(linesOf(frame, Math.min(rows, rowsMax)));
      });
    };
    let hasRoles = true;
    const code = await call.withClient(ERROR_PREFIX, async (client) => {
      hasRoles = await knowsRoles(client);
      return hasRoles ? await show(new ClusterPoller(client, true)) : 0;
    });
    // An agent closes the connection after a request that it does not know.
    return hasRoles ? code : await call.withClient(
      ERROR_PREFIX,
      (client) => show(new ClusterPoller(client, false)),
    );
  },
});

/** Whether the agent summarizes roles. HashiCorp's and those before 0.2.2 do not. */
async function knowsRoles(client: RpcClient): Promise<boolean> {
  try {
    await client.call(roles);
    return true;
  } catch (error) {
    if ((error as Error).name === "UnsupportedCommandError") return false;
    throw error;
  }
}

/** The cluster at one time, as `-format=json` shows it. */
export type Frame = {
  readonly name: string;
  readonly health_score: number;
  readonly queued: number;
  /** The rates since the previous poll. They are 0 after the first poll. */
  readonly events_per_second: number;
  readonly queries_per_second: number;
  /** Absent if the agent does not summarize roles. */
  readonly health?: RolesReport;
  /** The members in display order. `rtt_ms` is null if it is unknown. */
  readonly members: readonly {
    readonly name: string;
    readonly address: string;
    readonly status: string;
    /** What the summary of its role says about a live member, such as `critical`. */
    readonly state?: string;
    readonly rtt_ms: number | null;
  }[];
};

/**
 * Polls the agent. It caches coordinates, and keeps the previous counters to
 * compute rates.
 */
class ClusterPoller {
  readonly #coordinates = new Map<string, Coordinate>();
  /**
   * The index of the live member whose coordinate the next poll fetches first.
   */
  #nextIndex = 0;
  #lastSample: { atMs: number; events: number; queries: number } | undefined;

  constructor(
    private readonly client: RpcClient,
    private readonly hasRoles: boolean,
  ) {}

  async poll(): Promise<Frame> {
    const members = await this.client.members();
    const health = this.hasRoles ? await this.client.call(roles) : undefined;
    const states = new Map(
      health?.roles.flatMap(({ members }) => members)
        .map(({ name, state }) => [name, { state }]),
    );
    const stats = await this.client.stats();
    const name = stats.get("agent")?.get("name") ?? "";
    const figure = (key: string) => Number(stats.get("serf")?.get(key) ?? 0);
    await this.#askCoordinates(name, members);
    const sample = {
      atMs: monotonicMs(),
      events: figure("event_time"),
      queries: figure("query_time"),
    };
    const before = this.#lastSample ?? sample;
    this.#lastSample = sample;
    const seconds = Math.max((sample.atMs - before.atMs) / 1_000, 0.001);
    return {
      name,
      health_score: figure("health_score"),
      queued: figure("intent_queue") + figure("event_queue") +
        figure("query_queue"),
      events_per_second: (sample.events - before.events) / seconds,
      queries_per_second: (sample.queries - before.queries) / seconds,
      ...(health && { health }),
      members: members.map((member) => ({
        name: member.name,
        address: formatEndpoint(formatIp(member.addr), member.port),
        status: member.status,
        ...(member.status === "alive" && states.get(member.name)),
        rtt_ms: this.#rttMs(name, member.name),
      })).sort(byAttention),
    };
  }

  /**
   * Fetches our own coordinate and those of the next `ASKED_MAX` members,
   * round-robin.
   */
  async #askCoordinates(
    self: string,
    members: readonly Pick<RpcMember, "name" | "status">[],
  ): Promise<void> {
    const alive = members.filter(({ status }) => status === "alive");
    const first = this.#nextIndex % Math.max(1, alive.length);
    const inTurn = [...alive.slice(first), ...alive].slice(0, ASKED_MAX);
    this.#nextIndex = first + inTurn.length;
    for (const name of new Set([self, ...inTurn.map(({ name }) => name)])) {
      const coordinate = await this.client.coordinate(name);
      if (coordinate !== undefined && isValid(coordinate)) {
        this.#coordinates.set(name, coordinate);
      }
    }
    const known = new Set(members.map(({ name }) => name));
    for (const name of this.#coordinates.keys()) {
      if (!known.has(name)) this.#coordinates.delete(name);
    }
  }

  #rttMs(self: string, other: string): number | null {
    const [a, b] = [this.#coordinates.get(self), this.#coordinates.get(other)];
    if (a === undefined || b === undefined || self === other) return null;
    return distanceNs(a, b) / 1e6;
  }
}

type Row = Frame["members"][number];

/** Sorts by state, then by descending round trip time, then by name. */
function byAttention(a: Row, b: Row): number {
  return placeOf(stateOf(a)) - placeOf(stateOf(b)) ||
    (b.rtt_ms ?? -1) - (a.rtt_ms ?? -1) || (a.name < b.name ? -1 : 1);
}

function stateOf({ state, status }: Row): string {
  return state ?? status;
}

/** The verdict, and a line for each role and for each plug-in with a problem; the worst first. */
function healthLines(health: RolesReport | undefined): string[] {
  if (health === undefined) return [];
  const { level, doubt, roles, plugins } = health;
  const rows = [
    ...roles.map((role) => ({ level: role.level, text: roleText(role) })),
    ...plugins.filter(({ level }) => level !== "ok").map((each) => (
      { level: each.level, text: `plug-in ${each.name}: ${each.text}` }
    )),
  ].sort((a, b) => LEVELS.indexOf(b.level) - LEVELS.indexOf(a.level));
  const hidden = rows.length - HEALTH_ROWS_MAX;
  return [
    "",
    VERDICTS[level] + (doubt === undefined ? "" : `. ${doubt}`),
    ...rows.slice(0, HEALTH_ROWS_MAX).map(({ level, text }) =>
      `${(level === "ok" ? level : level.toUpperCase()).padEnd(4)}  ${
        oneLine(text)
      }`
    ),
    ...(hidden > 0 ? [`... and ${hidden} more`] : []),
  ];
}

export function linesOf(frame: Frame, rows: number): string[] {
  const { name, members, queued, health_score: score } = frame;
  const counts = STATUSES.map((status) => {
    const { length } = members.filter((member) => member.status === status);
    return `${length} ${status}`;
  });
  const shown = members.slice(0, rows)
    .map((member) => ({ ...member, name: cellText(member.name) }));
  const width = Math.max(4, ...shown.map((member) => member.name.length));
  const stateWidth = Math.max(7, ...shown.map((each) => stateOf(each).length));
  const hidden = members.length - shown.length;
  const network = score === 0 ? "good" : `impaired (${score})`;
  return [
    `${oneLine(name)}: ${counts.join(", ")}`,
    `${rateText(frame.events_per_second)} events/s, ` +
    `${rateText(frame.queries_per_second)} queries/s, ` +
    `${queued} messages waiting, network ${network}`,
    ...healthLines(frame.health),
    "",
    `${"NAME".padEnd(width)}  ${
      "STATUS".padEnd(stateWidth)
    }  ROUND TRIP  ADDRESS`,
    ...shown.map((member) => {
      const { rtt_ms: rttMs, address } = member;
      const rtt = rttMs === null ? "" : `${rttMs.toFixed(1)} ms`;
      return `${member.name.padEnd(width)}  ${
        stateOf(member).padEnd(stateWidth)
      }  ` +
        `${rtt.padStart(10)}  ${address}`;
    }),
    ...(hidden > 0 ? [`... and ${hidden} more`] : []),
  ];
}

/**
 * Rounds a rate to about two digits, so that the line rarely needs redrawing.
 */
function rateText(perSecond: number): string {
  return perSecond >= 10 ? perSecond.toFixed(0) : perSecond.toFixed(1);
}

/**
 * Draws frames, and rewrites only the lines that differ from the previous
 * frame.
 */
export class Screen {
  #lines: readonly string[] = [];
  #size: TerminalSize = { columns: 0, rows: 0 };

  constructor(private readonly terminal: Terminal) {}

  show(lines: readonly string[]): void {
    const { terminal } = this;
    const { columns, rows } = terminal.size();
    if (columns !== this.#size.columns || rows !== this.#size.rows) {
      this.#size = { columns, rows };
      this.#lines = [];
      terminal.control(CLEAR);
    }
    for (let i = 0; i < Math.max(lines.length, this.#lines.length); i++) {
      const line = lines[i] ?? "";
      if (line === (this.#lines[i] ?? "")) continue;
      terminal.control(`\x1b[${i + 1};1H`);
      // Leave the last column empty: there the cursor stays on the character,
      // and the erase below would delete it.
      terminal.out(cutText(line, columns - 1));
      terminal.control("\x1b[K");
    }
    terminal.control(`\x1b[${lines.length + 1};1H`);
    this.#lines = lines;
  }
}
