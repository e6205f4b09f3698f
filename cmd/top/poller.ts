/** Polls an agent for the data that `serf top` shows. */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import type { RpcMember } from "../../lib/rpc/protocol.ts";
import {
  type Coordinate,
  distanceNs,
  isValid,
} from "../../lib/coordinate/coordinate.ts";
import { formatEndpoint, formatIp } from "../../lib/kit/address.ts";
import { monotonicMs } from "../../lib/system/clock.ts";
import { rankOf } from "../../lib/parts/http/ui/states.js";
import { roles } from "../../lib/parts/why/requests.ts";
import type { RolesReport } from "../../lib/parts/why/roles.ts";

/**
 * The maximum number of coordinates that one poll fetches. The others keep
 * their last value.
 */
const COORDINATES_PER_POLL = 50;

/** Whether the agent summarizes roles. HashiCorp's agents do not. */
export async function supportsRoles(client: RpcClient): Promise<boolean> {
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
  /** The members in the order of the report. `rtt_ms` is null if it is unknown. */
  readonly members: readonly {
    readonly name: string;
    readonly address: string;
    readonly status: string;
    /** The state of a live member according to its role's summary, such as `critical`. */
    readonly state?: string;
    readonly rtt_ms: number | null;
  }[];
};

export interface Poll {
  readonly frame: Frame;
  /** The tags of each member, by its name. */
  readonly tags: ReadonlyMap<string, ReadonlyMap<string, string>>;
}

/**
 * Polls the agent. It caches coordinates, and keeps the previous counters to
 * compute rates.
 */
export class ClusterPoller {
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

  async poll(): Promise<Poll> {
    const members = await this.client.members();
    const health = this.hasRoles ? await this.client.call(roles) : undefined;
    const states = new Map(
      health?.roles.flatMap(({ members }) => members)
        .map(({ name, state }) => [name, { state }]),
    );
    const stats = await this.client.stats();
    const name = stats.get("agent")?.get("name") ?? "";
    const figure = (key: string) => Number(stats.get("serf")?.get(key) ?? 0);
    await this.#fetchCoordinates(name, members);
    const sample = {
      atMs: monotonicMs(),
      events: figure("event_time"),
      queries: figure("query_time"),
    };
    const before = this.#lastSample ?? sample;
    this.#lastSample = sample;
    const seconds = Math.max((sample.atMs - before.atMs) / 1_000, 0.001);
    const frame: Frame = {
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
    const tags = new Map(
      members.map(({ name, tags }) => [name, tags ?? new Map()]),
    );
    return { frame, tags };
  }

  /**
   * Fetches our own coordinate and those of the next `COORDINATES_PER_POLL` members,
   * round-robin.
   */
  async #fetchCoordinates(
    self: string,
    members: readonly Pick<RpcMember, "name" | "status">[],
  ): Promise<void> {
    const alive = members.filter(({ status }) => status === "alive");
    const first = this.#nextIndex % Math.max(1, alive.length);
    const inTurn = [...alive.slice(first), ...alive].slice(
      0,
      COORDINATES_PER_POLL,
    );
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

/** The order of the report: by state, then by descending round trip time, then by name. */
function byAttention(a: Row, b: Row): number {
  return rankOf(stateOf(a)) - rankOf(stateOf(b)) ||
    (b.rtt_ms ?? -1) - (a.rtt_ms ?? -1) || (a.name < b.name ? -1 : 1);
}

export function stateOf({ state, status }: Row): string {
  return state ?? status;
}
