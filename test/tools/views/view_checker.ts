/**
 * Checks what the readers of one view see, as `lib/views/stable_list.ts` promises it.
 *
 * 1. *shrink*: all but `viewShrinkPercent` of the members that are live, or were lost within
 *    `viewHoldMs`, get traffic, except as 8 says. No port is probed here, so all count as answering.
 * 2. *alone*: no failure is published that leaves the agent, of three members or more, alone.
 * 3. *released*: no loss is held back for longer than `viewHoldMs`, unless no member of the
 *    view works, or the agent has no other member.
 * 4. *late*: leaves are published immediately, and everything else within `viewWaitMaxMs`,
 *    except losses that are held back and returns of members that flap.
 * 5. *cold*: nothing is published before `expect` members were met.
 * 6. *index*: a list with another content has the next index.
 * 7. *flapping*: a member that was lost `viewFlapFailures` times within `viewFlapWindowMs` returns
 *    after it was well for `viewFlapWaitMinMs` to `viewFlapWaitMaxMs`, unless too few others are live.
 * 8. *critical*: a member with a critical check gets no traffic, unless no member was live within
 *    the last 30 s.
 *
 * A member is lost if it fails, or if a check of it becomes critical.
 *
 * The checker knows only the members that the agent sees and the published
 * lists, not how the view came to them.
 */

import type { Member, MemberStatus } from "../../../lib/serf/member/member.ts";
import { acceptsTraffic } from "../../../lib/views/member.ts";
import { PORT_PROBE_TIMEOUT_MS } from "../../../lib/views/port_probes.ts";
import type { Published } from "../../../lib/views/published.ts";
import type { ViewSettings } from "../../../lib/views/settings.ts";
import type { ReportViolation } from "../../../lib/sim/check/violation.ts";

export interface ViewCheckerOptions {
  readonly rules: ViewSettings;
  /** When the agent started, ms. */
  readonly startedMs: number;
  /** Whether the view selects a member. It must accept every status. */
  selects(member: Member): boolean;
  readonly report: ReportViolation;
}

/** What a list says about its members. */
interface Shown {
  readonly atMs: number;
  readonly live: ReadonlySet<string>;
}

/** How steady a member is. */
interface Past {
  wasLive: boolean;
  /** When it was lost, ms. */
  readonly lossesMs: number[];
  /** Since when it is healthy, ms; `Infinity` if it is lost. */
  wellMs: number;
  /** What `wellMs` was before the last loss. */
  formerWellMs?: number;
}

export class ViewChecker {
  readonly #options: ViewCheckerOptions;
  #last: Shown | undefined;
  #members: readonly Member[] | undefined;
  #published: Published | undefined;
  /** Since when a member is shown otherwise than the agent sees it, ms. */
  readonly #staleMs = new Map<string, number>();
  readonly #pasts = new Map<string, Past>();
  /** When the agent was last alone. It may not have counted the losses until then. */
  #aloneMs = -Infinity;
  #wasMet = false;
  #hasMetAny = false;
  /** Until when the agent knew no other member, ms; `Infinity` while that is so. */
  #unmetMs = -Infinity;
  #wasLastResort = false;
  /** The last time at which the end of a hold would have left nothing, ms. */
  #lastResortMs = -Infinity;
  /** Until when no selected member was live, ms; `Infinity` while that is so. */
  #noneLiveMs = Infinity;

  constructor(options: ViewCheckerOptions) {
    this.#options = options;
  }

  /**
   * Call after each input of the view.
   *
   * @param members all members of the cluster, as the agent sees them; another list when
   * anything about them has changed
   */
  see(members: readonly Member[], published: Published, nowMs: number): void {
    this.#checkCritical(members, published, nowMs);
    const hasChanged = members !== this.#members ||
      published !== this.#published;
    const isDue = this.#staleMs.size > 0 || published.held?.by === "cold";
    if (!hasChanged && !isDue) return;
    this.#checkAlone(this.#members ?? [], members, published);
    this.#members = members;
    const { expect } = this.#options.rules;
    const met = members.filter(({ status }) => status !== "failed").length;
    this.#wasMet ||= met >= expect;
    this.#hasMetAny ||= met > 1;
    if (met <= 1 || this.#unmetMs === Infinity) {
      this.#unmetMs = met <= 1 ? Infinity : nowMs;
    }
    this.#notePasts(members, nowMs);
    if (members.filter(({ status }) => status === "alive").length <= 1) {
      this.#aloneMs = nowMs;
    }
    const previous = this.#published;
    if (published !== previous) {
      this.#checkIndex(previous, published);
      this.#published = published;
      this.#checkList(members, published, nowMs);
    }
    this.#checkStaleness(members, published, nowMs);
  }

  #checkCritical(
    members: readonly Member[],
    published: Published,
    nowMs: number,
  ): void {
    const { selects, report } = this.#options;
    const hasLive = members.some((each) => isLive(each) && selects(each));
    this.#noneLiveMs = hasLive ? Math.min(this.#noneLiveMs, nowMs) : Infinity;
    if (nowMs <= this.#noneLiveMs + 30_000) return;
    for (const member of published.current) {
      if (!isCritical(member) || !member.getsTraffic) continue;
      report("critical", `${member.name} gets traffic`);
    }
  }

  #notePasts(members: readonly Member[], nowMs: number): void {
    const known = new Map(this.#pasts);
    this.#pasts.clear();
    for (const member of members) {
      const { name, status } = member;
      if (status === "leaving" || status === "left") continue;
      const past = known.get(name) ??
        { wasLive: false, lossesMs: [], wellMs: nowMs };
      this.#pasts.set(name, past);
      if (!isLost(member)) past.wellMs = Math.min(past.wellMs, nowMs);
      else if (past.wasLive) {
        past.lossesMs.push(nowMs);
        past.formerWellMs = past.wellMs;
        past.wellMs = Infinity;
      }
      past.wasLive = isLive(member);
    }
  }

  #checkFlapping(last: Shown, shown: Shown, members: readonly Member[]): void {
    const { rules, selects, report } = this.#options;
    const {
      viewFlapFailures,
      viewFlapWindowMs,
      viewFlapWaitMinMs,
      viewShrinkPercent,
    } = rules;
    const watched = members.filter(selects).map(({ name }) => name);
    const steady = watched.filter((name) =>
      this.#pasts.get(name)?.wasLive && !this.#mayFlap(name, shown.atMs)
    );
    const isShort =
      100 * steady.length < (100 - viewShrinkPercent) * watched.length;
    if (isShort || steady.length === 0) return;
    for (const name of shown.live) {
      const { wellMs, lossesMs } = this.#pastInView(name);
      const first = lossesMs.at(-viewFlapFailures);
      if (last.live.has(name) || first === undefined) continue;
      const spanMs = (lossesMs.at(-1) ?? 0) - first;
      // As the view adds them: a difference could be a little less.
      const isFlapping = spanMs < viewFlapWindowMs &&
        shown.atMs < wellMs + viewFlapWaitMinMs;
      if (!isFlapping || first <= this.#aloneMs) continue;
      const waitedMs = shown.atMs - wellMs;
      report("flapping", `${name} is back after ${waitedMs} ms`);
    }
  }

  /** A member's past, without a loss that the agent ignores because it is isolated. */
  #pastInView(name: string): Pick<Past, "wellMs" | "lossesMs"> {
    const { wellMs = 0, lossesMs = [], formerWellMs = 0 } =
      this.#pasts.get(name) ?? {};
    return wellMs === Infinity && this.#published?.held?.by === "alone"
      ? { wellMs: formerWellMs, lossesMs: lossesMs.slice(0, -1) }
      : { wellMs, lossesMs };
  }

  /** Whether a member may stay out because it flaps. */
  #mayFlap(name: string, nowMs: number): boolean {
    const { viewFlapFailures, viewFlapWaitMaxMs } = this.#options.rules;
    const past = this.#pasts.get(name);
    return past !== undefined && viewFlapFailures > 0 &&
      past.lossesMs.length >= viewFlapFailures &&
      (past.wellMs === Infinity || nowMs < past.wellMs + viewFlapWaitMaxMs);
  }

  #checkIndex(previous: Published | undefined, next: Published): void {
    if (previous === undefined) return;
    const [epoch, count] = previous.index.split("-");
    const wanted = `${epoch}-${Number(count) + 1}`;
    const contentOf = ({ members, current, held }: Published) =>
      JSON.stringify([members.map(stateOf), current.map(stateOf), held]);
    const isSame = next.index === previous.index &&
      contentOf(next) === contentOf(previous);
    if (next.index === wanted || isSame) return;
    this.#options.report("index", `${next.index} follows ${previous.index}`);
  }

  #checkList(
    members: readonly Member[],
    published: Published,
    nowMs: number,
  ): void {
    const { rules, startedMs, report } = this.#options;
    if (published.held?.by === "cold") return;
    const isCold = !this.#wasMet &&
      (nowMs < startedMs + rules.viewHoldMs || !this.#hasMetAny);
    if (isCold && published.members.length > 0) {
      report("cold", `published ${published.members.length} members too early`);
    }
    const shown = shownBy(knownIn(published, members), nowMs);
    if (this.#last !== undefined) {
      this.#checkFlapping(this.#last, shown, members);
    }
    this.#last = shown;
    this.#checkShrink(members, published, nowMs);
  }

  #checkShrink(
    members: readonly Member[],
    published: Published,
    nowMs: number,
  ): void {
    const { rules: { viewShrinkPercent, viewHoldMs }, selects, report } =
      this.#options;
    const tiered = members.filter(selects).filter((member) => {
      const { wellMs, lossesMs = [] } = this.#pasts.get(member.name) ?? {};
      const lostMs = wellMs === Infinity ? lossesMs.at(-1) : undefined;
      return isLive(member) ||
        isLost(member) && nowMs < (lostMs ?? -Infinity) + viewHoldMs;
    });
    const usable = tiered.filter((each) =>
      !isCritical(each) || !tiered.some(isLive)
    );
    const listed =
      published.members.filter((each) =>
        each.getsTraffic ?? acceptsTraffic(each)
      ).length;
    if (listed >= usable.length) return;
    if (100 * listed >= (100 - viewShrinkPercent) * tiered.length) return;
    report("shrink", `${listed} of ${tiered.length} members get traffic`);
  }

  #checkAlone(
    before: readonly Member[],
    after: readonly Member[],
    { members }: Published,
  ): void {
    const { rules: { viewAlonePercent }, report } = this.#options;
    const aliveIn = (list: readonly Member[]) =>
      new Set(
        list.filter(({ status }) => status === "alive").map(({ name }) => name),
      );
    const [wereAlive, alive] = [aliveIn(before), aliveIn(after)];
    if (viewAlonePercent >= 100 || wereAlive.size < 3 || alive.size !== 1) {
      return;
    }
    const failed = after.filter(({ name, status }) =>
      status === "failed" && wereAlive.has(name)
    );
    if (failed.length !== wereAlive.size - 1) return;
    const wereLive = new Set(before.filter(isLive).map(({ name }) => name));
    for (const { name, status, flapping } of members) {
      const isNew = status === "failed" && flapping === undefined &&
        wereLive.has(name);
      if (isNew) report("alone", `the failure of ${name} was published`);
    }
  }

  #checkStaleness(
    members: readonly Member[],
    published: Published,
    nowMs: number,
  ): void {
    if (published.held?.by === "cold") {
      this.#checkCold(published, nowMs);
      return;
    }
    // The time of a failure begins when the agent hears a member again.
    if (published.held?.by === "alone") {
      this.#staleMs.clear();
      return;
    }
    const { rules, selects, report } = this.#options;
    const shown = new Map(
      knownIn(published, members).map((member) => [member.name, member]),
    );
    const truths = new Map(
      members.filter(selects).map((member) => [member.name, member]),
    );
    const isLastResort = members.filter(isHere).length <= 1 ||
      ![...truths.values()].some((each) =>
        isLive(each) && !this.#mayFlap(each.name, nowMs)
      );
    if (isLastResort || this.#wasLastResort) this.#lastResortMs = nowMs;
    this.#wasLastResort = isLastResort;
    const mayHold = nowMs <= this.#lastResortMs + rules.viewWaitMaxMs;
    const names = [...shown.keys(), ...truths.keys(), ...this.#staleMs.keys()];
    for (const name of new Set(names)) {
      const seen = shown.get(name);
      const truth = truths.get(name);
      if (stateOf(seen) === stateOf(truth)) {
        this.#staleMs.delete(name);
        continue;
      }
      // A return that waits may turn into a loss that is held.
      const lostMs = truth && isLost(truth)
        ? this.#pasts.get(name)?.lossesMs.at(-1)
        : undefined;
      const sinceMs = Math.max(
        this.#staleMs.get(name) ?? nowMs,
        lostMs ?? -Infinity,
      );
      this.#staleMs.set(name, sinceMs);
      const isLoss = seen !== undefined && isLive(seen) &&
        truth !== undefined && isLost(truth);
      const isReturn = seen !== undefined && isLost(seen) &&
        truth?.status === "alive";
      if (isLoss && mayHold) continue;
      const limitMs = isLoss
        ? rules.viewHoldMs
        : isReturn && this.#mayFlap(name, nowMs)
        ? rules.viewFlapWaitMaxMs + rules.viewWaitMaxMs
        : mustHurry(seen?.status, truth?.status)
        ? 0
        : rules.viewWaitMaxMs;
      if (nowMs - sinceMs < limitMs || limitMs > 0 && nowMs === sinceMs) {
        continue;
      }
      report(
        isLoss ? "released" : "late",
        `${name} is shown ${stateOf(seen)}, but was ${stateOf(truth)} ` +
          `for ${nowMs - sinceMs} ms`,
      );
    }
  }

  #checkCold({ held }: Published, nowMs: number): void {
    const { rules, startedMs, report } = this.#options;
    const limitMs = startedMs + rules.viewHoldMs + PORT_PROBE_TIMEOUT_MS;
    if (held === undefined || nowMs <= limitMs) return;
    if (nowMs <= this.#unmetMs + rules.viewWaitMaxMs) return;
    report("released", `still cold after ${nowMs - startedMs} ms`);
  }
}

/** Whether a member is alive and wants work, whatever its checks say. */
function isHere(member: Member): boolean {
  return member.status === "alive" && !isDraining(member);
}

function isLive(member: Member): boolean {
  return isHere(member) && !isCritical(member);
}

function isLost(member: Member): boolean {
  return !isDraining(member) &&
    (member.status === "failed" || isHere(member) && isCritical(member));
}

function isDraining({ tags }: Member): boolean {
  return tags.get("drain") === "yes";
}

function isCritical({ tags }: Member): boolean {
  return tags.get("check")?.startsWith("critical:") === true;
}

/** What matters to readers of the list. */
function stateOf(member: Member | undefined): string {
  if (member === undefined) return "absent";
  return member.status + (isHere(member) && isCritical(member) ? "!" : "");
}

/** The published members, without forgotten ones that are retained as last-known-good servers. */
function knownIn(
  { members, retained }: Published,
  known: readonly Member[],
): readonly Member[] {
  const names = new Set(known.map(({ name }) => name));
  return members.filter((each) =>
    names.has(each.name) || !retained.includes(each)
  );
}

function shownBy(members: readonly Member[], atMs: number): Shown {
  const namesOf = (isWanted: (member: Member) => boolean) =>
    new Set(
      members.filter(isWanted).map(({ name }) => name),
    );
  return {
    atMs,
    live: namesOf(isLive),
  };
}

/** Whether a difference between list and truth is a departure. */
function mustHurry(
  shown: MemberStatus | undefined,
  truth: MemberStatus | undefined,
): boolean {
  return shown !== undefined && truth !== "alive" && truth !== "failed";
}
