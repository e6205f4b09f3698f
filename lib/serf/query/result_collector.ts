/**
 * The asker's side of a query for results. It produces exactly one result for each member that is
 * asked, and ends the query with the last one. `lib/wire/query_results.ts` has the messages.
 *
 *     silent ──ack──▶ received ──▶ running ──head──▶ fetching ──last piece──▶ result
 *        └──ack of an agent without results──▶ foreign ──its answer──▶ result
 *
 * A member may skip phases. If it stops in one, we produce a substitute result. Our *patience* is
 * the timeout of the query, or Serf's default timeout if the caller gave none.
 *
 * | Phase             | When                                        | Result             |
 * | ----------------- | ------------------------------------------- | ------------------ |
 * | silent            | our patience is over                        | `no-answer`        |
 * | received, foreign | our patience is over                        | `unknown`          |
 * | running           | the deadline                                | `timeout`          |
 * | fetching          | the deadline, or the member fails or leaves | without its output |
 * | any other         | the member fails or leaves                  | `no-answer`        |
 *
 * We ask the members that match the filters by the tags that we know, failed members included. Any
 * other member that replies is added then, because its tags are newer than those we know.
 *
 * We send a member reminders for whatever is missing, so we also decide how fast output arrives.
 * At most `WINDOW` packets are under way to us, which leaves room for pings in the socket's
 * buffer. Output beyond `QUERY_BYTES_MAX` or `HELD_BYTES_MAX` is not fetched.
 */

import { concatBytes, copyBytes, EMPTY_BYTES } from "../../kit/bytes.ts";
import { formatEndpoint } from "../../kit/address.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { formatDuration, millisecondsOf } from "../../kit/duration.ts";
import type { CompileExpression } from "../../kit/expression.ts";
import { filterMembers, needsCompiler } from "../../kit/selection.ts";
import { NAME_LENGTH_MAX } from "../../swim/config.ts";
import {
  bareResult,
  decodeReport,
  encodeReminder,
  encodeResult,
  PIECE_BYTES,
  PIECES_AT_ONCE_MAX,
  type Report,
  RESULT_OUTPUT_BYTES_MAX,
  RESULT_STDERR_BYTES_MAX,
  type ResultHead,
  type WholeResult,
} from "../../wire/query_results.ts";
import {
  encodeFilter,
  encodeSerfMessage,
  QueryFlag,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../wire/serf_messages.ts";
import { type SerfCore, StateError } from "../core.ts";
import type { QueryReply } from "../output.ts";
import { type QueryParams, SPARE_REPLIES } from "./running_query.ts";

/** Most output of one query, besides the outputs that come in one packet, bytes. */
export const QUERY_BYTES_MAX = 16 * 1024 * 1024;
/** Most output that all queries of a node are fetching at a time, bytes. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** Most packets that we have asked for and still expect. */
const WINDOW = 64;
/** Longest pause between two reminders of a member, ms. */
const PAUSE_MS_MAX = 2_000;
/**
 * This many reminders are sent without backoff, and we never give up on a silent member earlier. If a
 * fifth of all packets is lost, all of them fail once in 200,000 times.
 */
const QUICK_TRIES = 12;
/** The `id` of every reminder. It cannot collide with that of a query, which has only 31 bits. */
const REMINDER_ID = 0x8000_0000;

/** Counts the output that the collectors of a node are fetching. */
export interface HeldOutput {
  bytes: number;
}

export interface CollectorOptions {
  readonly core: SerfCore;
  readonly query: QueryMessage;
  /** How long to wait for members that don't say that a handler runs, ms. */
  readonly patienceMs: number;
  readonly held: HeldOutput;
  /** Gets an ack for each member that is asked, and a response with its result. */
  reply(reply: QueryReply): void;
  /** Delivers a reminder to this node without the network. */
  remindSelf(reminder: QueryMessage): void;
  /** Called when every member has a result. */
  onComplete(): void;
}

interface Fetching {
  readonly kind: "fetching";
  readonly head: ResultHead;
  /** By index; `undefined` for those that are missing. */
  readonly pieces: (Uint8Array | undefined)[];
}

type Phase =
  | { readonly kind: "silent" | "received" | "running" | "foreign" }
  | Fetching;

/** A member whose result is missing. */
interface Awaited {
  readonly name: string;
  /** Ends the wait for packets, or the pause before the next reminder. */
  readonly timer: Timer;
  phase: Phase;
  /** Packets that the last reminder has asked for, and that have not come. */
  expected: number;
  /** Reminders since its last packet. */
  tries: number;
}

/**
 * The names of the members that a query is for. Those that have left count only if they are named.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 * @throws {StateError} if an expression needs the compiler, and there is none
 */
export function askedMembers(
  { roster }: SerfCore,
  { filterNodes = [], filterTags: tags = new Map() }: QueryParams,
  compile: CompileExpression | undefined,
): string[] {
  if (compile === undefined && needsCompiler({ tags })) {
    throw new StateError("Cannot match tags before there is a compiler");
  }
  const named = new Set(filterNodes);
  const candidates = roster.members().filter(({ name, status }) =>
    named.size > 0 ? named.has(name) : status !== "left"
  );
  const matching = filterMembers(candidates, { tags }, compile, {
    isWhole: false,
  });
  const unknown = [...named].filter((name) => !roster.has(name));
  return [...matching.map(({ name }) => name), ...unknown];
}

export class ResultCollector {
  readonly #options: CollectorOptions;
  readonly #core: SerfCore;
  readonly #beganMs: number;
  /** How long the packets of a reminder may take, ms. */
  readonly #retryMs: number;
  readonly #asked = new Set<string>();
  readonly #awaited = new Map<string, Awaited>();
  /** Members that get a reminder as soon as the window has room, in order. */
  readonly #due = new Set<Awaited>();
  #askedMax = 0;
  #expected = 0;
  #fetchedBytes = 0;
  #isReminding = false;

  constructor(options: CollectorOptions) {
    const { core } = options;
    this.#options = options;
    this.#core = core;
    this.#beganMs = core.nowMs;
    this.#retryMs = core.config.swim.profile.probeTimeoutMs / 2;
  }

  /**
   * Starts waiting for the members that are asked.
   *
   * @returns whether a live member is among them; otherwise the query is already complete
   */
  begin(asked: readonly string[]): boolean {
    this.#askedMax = asked.length + this.#core.roster.size + SPARE_REPLIES;
    // All members are reported before the first result, so that a client never mistakes the first
    // results for all of them.
    for (const member of asked.map((name) => this.#add(name))) {
      const absence = this.#core.roster.has(member.name)
        ? this.#absence(member.name)
        : bareResult("no-answer", "there is no such member");
      if (absence !== undefined) this.#conclude(member, absence);
    }
    if (this.#awaited.size > 0) return true;
    this.#options.onComplete();
    return false;
  }

  /** Handles an ack, an answer or a report. */
  hear({ from, flags, payload }: QueryResponse): void {
    const isNew = !this.#asked.has(from) && from.length <= NAME_LENGTH_MAX &&
      this.#asked.size < this.#askedMax;
    const member = isNew ? this.#add(from) : this.#awaited.get(from);
    if (member === undefined) return;
    const isOurs = (flags & ResponseFlag.report) !== 0;
    if ((flags & ResponseFlag.ack) !== 0) {
      if (member.phase.kind !== "silent") return;
      this.#core.metrics.queryAcks.add();
      member.phase = { kind: isOurs ? "received" : "foreign" };
    } else if (isOurs) {
      const report = this.#core.read(() => decodeReport(payload));
      if (report !== undefined) this.#onReport(member, report);
    } else {
      const ms = Math.round(this.#ageMs);
      this.#core.metrics.queryResponses.add();
      this.#conclude(member, { ...bareResult("ok", ""), output: payload, ms });
    }
    this.#proceed();
  }

  /**
   * Produces a substitute for each missing result.
   *
   * @param error why the query was interrupted, if it was
   */
  end(error?: string): void {
    for (const member of [...this.#awaited.values()]) {
      const result = error === undefined || member.phase.kind === "fetching"
        ? this.#substitute(member)
        : bareResult("unknown", "the asking agent has shut down");
      this.#conclude(member, result);
    }
  }

  get #ageMs(): number {
    return this.#core.nowMs - this.#beganMs;
  }

  /** The pause before the next reminder grows with the age of the query. */
  get #pauseMs(): number {
    return Math.max(this.#retryMs, Math.min(this.#ageMs / 4, PAUSE_MS_MAX));
  }

  #add(name: string): Awaited {
    const { deadlines, nowMs } = this.#core;
    const member: Awaited = {
      name,
      timer: deadlines.add(nowMs + this.#retryMs, () => this.#onTimer(member)),
      phase: { kind: "silent" },
      expected: 0,
      tries: 0,
    };
    this.#asked.add(name);
    this.#awaited.set(name, member);
    this.#options.reply({ kind: "ack", from: name });
    return member;
  }

  // --- Reports ----------------------------------------------------------------

  #onReport(member: Awaited, report: Report): void {
    const { phase } = member;
    const { head, index, piece, isRunning } = report;
    if (phase.kind === "fetching") {
      // The member has restarted, or has dropped the result to make room.
      if (head?.state === "unknown") {
        this.#conclude(member, withoutOutput(phase.head));
      } else this.#onPiece(member, phase, report);
    } else if (head !== undefined) {
      this.#onHead(member, head, piece);
    } else if (index === 0) {
      if (phase.kind !== "running") {
        member.phase = { kind: isRunning ? "running" : "received" };
      }
      member.tries = 0;
      this.#pause(member);
    }
  }

  #onHead(member: Awaited, head: ResultHead, piece: Uint8Array): void {
    const { held } = this.#options;
    const bytes = sizeOf(head);
    this.#core.metrics.queryResponses.add();
    if (bytes === piece.length && bytes <= PIECE_BYTES) {
      return this.#conclude(member, withOutput(head, piece));
    }
    const isWanted = head.outputBytes <= RESULT_OUTPUT_BYTES_MAX &&
      head.stderrBytes <= RESULT_STDERR_BYTES_MAX &&
      bytes > PIECE_BYTES && piece.length === PIECE_BYTES &&
      this.#fetchedBytes + bytes <= QUERY_BYTES_MAX &&
      held.bytes + bytes <= HELD_BYTES_MAX;
    if (!isWanted) return this.#conclude(member, withoutOutput(head));
    this.#fetchedBytes += bytes;
    held.bytes += bytes;
    const pieces = new Array(Math.ceil(bytes / PIECE_BYTES)).fill(undefined);
    // The piece is a view into a packet, and is kept longer than that.
    pieces[0] = copyBytes(piece);
    member.phase = { kind: "fetching", head, pieces };
    member.tries = 0;
    this.#enqueue(member);
  }

  #onPiece(member: Awaited, phase: Fetching, { index, piece }: Report): void {
    const { head, pieces } = phase;
    const length = Math.min(PIECE_BYTES, sizeOf(head) - index * PIECE_BYTES);
    const isMissing = index < pieces.length && pieces[index] === undefined;
    if (!isMissing || piece.length !== length) return;
    pieces[index] = copyBytes(piece);
    member.tries = 0;
    this.#expect(member, Math.max(0, member.expected - 1));
    if (pieces.every((each) => each !== undefined)) {
      this.#conclude(member, withOutput(head, concatBytes(pieces)));
    } else if (member.expected === 0) this.#enqueue(member);
  }

  // --- Reminders --------------------------------------------------------------

  #onTimer(member: Awaited): void {
    const { name, phase, tries, expected } = member;
    const isForeign = phase.kind === "foreign";
    const isAtWork = phase.kind === "running" || phase.kind === "fetching";
    // The member has answered the last reminder, or has ignored enough of them.
    const hadItsChance = isForeign || tries >= QUICK_TRIES ||
      tries === 0 && phase.kind === "received";
    const isGivenUp = !isAtWork && hadItsChance &&
      this.#ageMs >= this.#options.patienceMs;
    if (isGivenUp || this.#absence(name) !== undefined) {
      this.#conclude(member, this.#substitute(member));
    } else if (isForeign || expected > 0 && tries >= QUICK_TRIES) {
      this.#pause(member);
    } else this.#enqueue(member);
    this.#proceed();
  }

  #expect(member: Awaited, packets: number): void {
    this.#expected += packets - member.expected;
    member.expected = packets;
  }

  #pause(member: Awaited): void {
    this.#expect(member, 0);
    this.#due.delete(member);
    member.timer.set(this.#core.nowMs + this.#pauseMs);
  }

  #enqueue(member: Awaited): void {
    this.#expect(member, 0);
    member.timer.clear();
    this.#due.add(member);
  }

  /** Sends the reminders that the window has room for, and ends the query if it is complete. */
  #proceed(): void {
    // Our own reports arrive while their reminder is being sent.
    if (this.#isReminding) return;
    this.#isReminding = true;
    for (const member of this.#due) {
      const pieces = missingPieces(member.phase);
      if (this.#expected + pieces.length > WINDOW) break;
      this.#due.delete(member);
      this.#remind(member, pieces);
    }
    this.#isReminding = false;
    if (this.#awaited.size === 0) this.#options.onComplete();
  }

  #remind(member: Awaited, pieces: readonly number[]): void {
    const { query, remindSelf } = this.#options;
    const { name, nowMs, queryClock, roster, swim } = this.#core;
    const isSilent = member.phase.kind === "silent";
    const reminder: QueryMessage = {
      ...query,
      // Agents that take it for a query would complain about an old time.
      ltime: queryClock.time > 0n ? queryClock.time - 1n : 0n,
      id: REMINDER_ID,
      filters: [encodeFilter({ kind: "node", nodes: [] })],
      flags: QueryFlag.reminder | QueryFlag.noBroadcast,
      name: "_serf_reminder",
      payload: encodeReminder({
        ltime: query.ltime,
        id: query.id,
        pieces,
        query: isSilent ? encodeSerfMessage(query) : EMPTY_BYTES,
        ageMs: Math.min(Math.ceil(this.#ageMs), 0xffff_ffff),
      }),
    };
    member.tries++;
    member.timer.set(nowMs + this.#retryMs);
    this.#expect(member, pieces.length);
    if (member.name === name) return remindSelf(reminder);
    const known = roster.member(member.name);
    if (known === undefined) return;
    const address = formatEndpoint(known.ip, known.port);
    swim.sendUserMessage(address, encodeSerfMessage(reminder));
  }

  // --- Results ----------------------------------------------------------------

  /** The result of a member that has failed or left; `undefined` if it has not. */
  #absence(name: string): WholeResult | undefined {
    const { nowMs, roster, dependencies } = this.#core;
    const status = roster.member(name)?.status;
    if (status === "left") {
      return bareResult("no-answer", "the member has left");
    }
    if (status !== "failed") return undefined;
    const result = bareResult("no-answer", "the member has failed");
    const wallMs = dependencies.wallMs?.();
    if (wallMs === undefined) return result;
    const goneMs = roster.goneForMs(name, nowMs) ?? 0;
    return { ...result, failedSinceMs: Math.round(wallMs - goneMs) };
  }

  /** The result of a member for which we wait no longer; see the table above. */
  #substitute({ name, phase }: Awaited): WholeResult {
    if (phase.kind === "fetching") return withoutOutput(phase.head);
    const absence = this.#absence(name);
    if (absence !== undefined) return absence;
    switch (phase.kind) {
      case "silent":
        return bareResult("no-answer", "it has not confirmed the query");
      case "received":
        return bareResult("unknown", "it has the query, but has not answered");
      case "foreign":
        return bareResult(
          "unknown",
          "it has the query, but its agent reports only answers",
        );
      case "running": {
        const timeoutMs = millisecondsOf(this.#options.query.timeoutNs);
        const error = `still running after ${formatDuration(timeoutMs)}`;
        return bareResult("timeout", error);
      }
    }
  }

  #conclude(member: Awaited, result: WholeResult): void {
    const { name, phase, timer } = member;
    timer.close();
    this.#expect(member, 0);
    this.#due.delete(member);
    this.#awaited.delete(name);
    if (phase.kind === "fetching") {
      this.#options.held.bytes -= sizeOf(phase.head);
    }
    const payload = encodeResult(result);
    this.#options.reply({ kind: "response", from: name, payload });
  }
}

function sizeOf({ outputBytes, stderrBytes }: ResultHead): number {
  return outputBytes + stderrBytes;
}

/** What the next reminder asks for. */
function missingPieces(phase: Phase): number[] {
  if (phase.kind !== "fetching") return [0];
  return [...phase.pieces.keys()]
    .filter((index) => phase.pieces[index] === undefined)
    .slice(0, PIECES_AT_ONCE_MAX);
}

function withOutput(head: ResultHead, body: Uint8Array): WholeResult {
  const output = body.subarray(0, head.outputBytes);
  return { ...head, output, stderr: body.subarray(head.outputBytes) };
}

function withoutOutput(head: ResultHead): WholeResult {
  return { ...withOutput(head, EMPTY_BYTES), isTruncated: true };
}
