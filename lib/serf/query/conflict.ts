/**
 * Resolves a name conflict: when two nodes claim one name, a vote decides which one shuts down.
 *
 * Each of the two asks the cluster who the name belongs to. Every member without that name answers
 * with its record for that name:
 *
 *     vote --time is over--> most answering members name us --> we stay
 *                       |--> at least half of all have answered --> we shut down
 *                       +--> fewer have answered, or none -------> undecided
 *
 * If the vote is undecided, we keep running: anyone can start a vote with one packet, and could
 * otherwise shut down a node that is alone. A vote always takes its full time, because an early
 * count could shut down the wrong node. Only members count, each once. Without encryption, anyone
 * can answer in the name of a member.
 *
 * Members also name a previous process of ours that has ended without a leave. So a vote does not
 * count if pings have found no other node at the disputed address; see `former_address.ts` in
 * `lib/swim/refutation`.
 *
 * One vote runs at a time, and none starts for `VOTE_PAUSE_MS` after it, because the whole
 * cluster answers. Conflicts in the meantime are only logged.
 *
 * Source: serf `serf.go` (handleNodeConflict, resolveNodeConflict), `internal_query.go`
 * (handleConflict).
 */

import { isSameIp } from "../../kit/address.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import type { SwimMember } from "../../swim/protocol/member.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import {
  decodeConflictResponse,
  encodeConflictResponse,
  type MemberRecord,
} from "../../wire/serf_messages.ts";
import type { ReplySender } from "./reply_sender.ts";
import { refusalOf, type SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import type { QueryReply } from "../output.ts";
import { CONFLICT_QUERY } from "./member_queries.ts";
import { type Member, nodeAddress, STATUS_NUMBERS } from "../member/member.ts";
import type { QueryRequest, QuerySink } from "./running_query.ts";

/** Time between two votes, ms: the next push/pull notices a duplicate again. */
const VOTE_PAUSE_MS = 30_000;

export interface ConflictParts {
  readonly core: SerfCore;
  readonly replySender: ReplySender;
  /** @throws {RangeError | StateError} when the query cannot be sent */
  ask(request: QueryRequest): void;
  onLost(): void;
}

export class NameConflicts {
  readonly #parts: ConflictParts;
  #isVoting = false;
  #nextVoteMs = Number.NEGATIVE_INFINITY;
  #namesake: string | undefined;

  constructor(parts: ConflictParts) {
    this.#parts = parts;
  }

  /** Address of the last other node that claimed our name. */
  get namesake(): string | undefined {
    return this.#namesake;
  }

  forgetNamesake(): void {
    this.#namesake = undefined;
  }

  /** Another node claims the name of a member, from another address. */
  handleConflict(existing: SwimMember, other: NodeDescriptor): void {
    const { core } = this.#parts;
    const { name } = existing;
    const address = nodeAddress(other);
    // Every packet of the conflicting node reports the conflict, so the log is rate-limited.
    if (name !== core.name) {
      core.logLimited(
        "WARN",
        `Name conflict for '${name}' both ${existing.address} and ${address} are claiming`,
      );
      return;
    }
    this.#namesake = address;
    const isResolved = core.config.enableNameConflictResolution;
    const text =
      `Node name conflicts with another node at ${address}. Names must be unique! (Resolution enabled: ${isResolved})`;
    core.logLimited("ERR", text);
    if (!isResolved || this.#isVoting || core.nowMs < this.#nextVoteMs) return;
    this.#startVote(address);
  }

  /** Responds to a conflict query with our record for the disputed name. */
  answer(query: QueryEvent): void {
    const { core, replySender } = this.#parts;
    const name = utf8Text(query.payload);
    // It is about our own name, so our response would not count.
    if (name === core.name) return;
    core.log("DEBUG", `Got conflict resolution query for '${name}'`);
    const member = core.memberTable.member(name);
    const record = encodeConflictResponse(member && recordOf(member));
    replySender.respondInternally(query, record, "conflict");
  }

  #startVote(address: string): void {
    const { core } = this.#parts;
    const vote = new Vote(core);
    const sink: QuerySink = {
      reply: (reply) => vote.count(reply),
      done: (error) => {
        this.#isVoting = false;
        this.#nextVoteMs = core.nowMs + VOTE_PAUSE_MS;
        // If we are leaving anyway, the result no longer matters.
        if (error !== undefined || core.state !== "alive") return;
        if (!core.swim.isFreeOfNamesake(address)) {
          if (vote.isLost()) this.#parts.onLost();
          return;
        }
        if (this.#namesake === address) this.forgetNamesake();
        core.log(
          "INFO",
          `No other node has our name at ${address}, continuing`,
        );
      },
    };
    const params = { name: CONFLICT_QUERY, payload: utf8Bytes(core.name) };
    const request = { params, sink, mayEndEarly: false };
    const why = refusalOf(() => this.#parts.ask(request));
    this.#isVoting = why === undefined;
    if (why === undefined) return;
    core.logLimited("ERR", `Failed to start name resolution query: ${why}`);
  }
}

class Vote {
  readonly #core: SerfCore;
  /** By member, whether its response names us. */
  readonly #answers = new Map<string, boolean>();

  constructor(core: SerfCore) {
    this.#core = core;
  }

  count(reply: QueryReply): void {
    if (reply.kind !== "response") return;
    const { advertiseAddr, advertisePort } = this.#core.config.swim;
    const isForUs = this.#core.read(() => {
      const holder = decodeConflictResponse(reply.payload);
      return holder?.port === advertisePort &&
        isSameIp(holder.addr, advertiseAddr);
    });
    if (isForUs !== undefined) this.#answers.set(reply.from, isForUs);
  }

  /**
   * Counts the responses, and logs the result.
   *
   * @returns whether we have lost the name
   */
  isLost(): boolean {
    let [voters, responses, matching] = [0, 0, 0];
    for (const name of this.#core.memberTable.upNames()) {
      if (name === this.#core.name) continue;
      voters++;
      const isForUs = this.#answers.get(name);
      if (isForUs === undefined) continue;
      responses++;
      if (isForUs) matching++;
    }
    const isWon = matching > responses / 2;
    const isLost = !isWon && responses > 0 && 2 * responses >= voters;
    const score = `[${matching} / ${responses}]`;
    const text = isWon
      ? `majority in name conflict resolution ${score}`
      : isLost
      ? `minority in name conflict resolution, quiting ${score}`
      : `no quorum in name conflict resolution, continuing ${score}, of ${voters} members asked`;
    this.#core.log(isWon ? "INFO" : "WARN", text);
    return isLost;
  }
}

function recordOf(member: Member): MemberRecord {
  return { ...member, status: STATUS_NUMBERS[member.status] };
}
