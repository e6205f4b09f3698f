/**
 * Adds the records of `lib/parts/journal/gaps.ts` to the output of `serf events`: where records are
 * lost, and before each start of the agent that follows something the reader has seen.
 *
 * They have the `id` of the record before them. So a program that stops between a gap and the next
 * event gets the gap and a snapshot again.
 */

import { RpcRefusedError } from "../../lib/api/rpc_caller.ts";
import type { RpcClient } from "../../lib/api/rpc_client.ts";
import { formatIp } from "../../lib/kit/address.ts";
import {
  type GapRecord,
  lossGap,
  RESTART_GAP,
  snapshotOf,
} from "../../lib/parts/journal/gaps.ts";
import type { RpcEventPage } from "../../lib/rpc/protocol.ts";
import type { MemberStatus } from "../../lib/serf/member/member.ts";
import type { Terminal } from "../cli/terminal.ts";

/** The fields that all records of the journal have. */
interface RecordHead {
  readonly id: string;
  readonly type: string;
}

export function isCursor(since: string): boolean {
  return /^[0-9a-f]{8}-\d+$/.test(since);
}

function runOf(cursor: string): string | undefined {
  return cursor.split("-")[0];
}

export class GapMarker {
  /** The id of the last record that the reader has; `undefined` before the first. */
  #lastId: string | undefined;
  /** Whether the reader's cursor is from a run of the agent whose records are all gone. */
  #isCursorGone = false;

  constructor(
    private readonly client: RpcClient,
    private readonly terminal: Pick<Terminal, "err">,
    private readonly since: string,
  ) {
    this.#lastId = isCursor(since) ? since : undefined;
  }

  /**
   * Returns where to begin reading. An agent without an event log on disk refuses the cursors of its
   * earlier runs; the reader then gets a gap, and all that the agent has.
   *
   * @throws {RpcRefusedError} if an agent with an event log refuses the cursor, or if the cursor
   *   is from the agent's current run
   */
  async findStart(): Promise<string> {
    const { client, since } = this;
    if (!isCursor(since)) return since;
    try {
      await client.readEvents({ since, max: 1 });
      return since;
    } catch (error) {
      if (!(error instanceof RpcRefusedError)) throw error;
      const page = await client.readEvents({ since: "now" }).catch(() => {});
      if (page?.inMemorySince === undefined) throw error;
      if (runOf(page.next) === runOf(since)) throw error;
      this.terminal.err(
        `Warning: the agent has no records from the run of the cursor ${since}. ` +
          "With -event-log=DIR it keeps them after a restart.\n",
      );
      this.#isCursorGone = true;
      return "";
    }
  }

  /** Returns the page's records, and those about its gaps between them. Call it for each page in order. */
  async recordsOf({ records, lost, next }: RpcEventPage): Promise<string[]> {
    const marked: string[] = [];
    let snapshot: readonly GapRecord[] | undefined;
    const mark = async (gap: GapRecord): Promise<void> => {
      snapshot ??= await this.#takeSnapshot();
      const head = { id: this.#lastId ?? this.since, at: new Date() };
      for (const { type, fields } of [gap, ...snapshot]) {
        marked.push(JSON.stringify({ ...head, type, ...fields }));
      }
    };
    if (lost > 0) await mark(lossGap(lost));
    for (const json of records) {
      const { id, type }: RecordHead = JSON.parse(json);
      const isRestart = type === "start" && this.#lastId !== undefined;
      if (isRestart || this.#isCursorGone) await mark(RESTART_GAP);
      this.#isCursorGone = false;
      this.#lastId = id;
      marked.push(json);
    }
    if (lost > 0) this.#lastId = next;
    return marked;
  }

  /** Returns no record if the token may read events, but not the members. */
  async #takeSnapshot(): Promise<readonly GapRecord[]> {
    try {
      const members = await this.client.members();
      return [snapshotOf(members.map((member) => ({
        ...member,
        ip: formatIp(member.addr),
        status: member.status as MemberStatus,
        tags: member.tags ?? new Map(),
      })))];
    } catch (error) {
      if (!(error instanceof RpcRefusedError)) throw error;
      this.terminal.err(
        `Warning: no snapshot follows the gap: ${error.message}\n`,
      );
      return [];
    }
  }
}
