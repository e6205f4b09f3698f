/** Compares the server lists, and the requests of clients, with the truth. */

import {
  type History,
  isWithin,
  type List,
  overlap,
  serversAt,
  type Span,
  timeText,
} from "../history.ts";
import { SERVERS } from "../names.ts";
import type { Findings, Rule } from "./findings.ts";
import {
  blindSpans,
  certainDrains,
  excusedSpans,
  extendThrough,
  faultsOf,
  GRACE_MS,
  noticedSpans,
  troublesOf,
  unfitSpans,
} from "./ground_truth.ts";

/** How often the lists are compared with the truth, ms. */
const TICK_MS = 100;

export function checkLists(history: History, findings: Findings): void {
  for (const list of history.lists) {
    checkList(history, list, findings);
    checkDrains(history, list, findings);
    checkStale(history, list, findings);
  }
  checkRequests(history, findings);
}

function ticksOf({ fromMs, untilMs }: Span): number[] {
  const length = Math.max(0, Math.ceil((untilMs - fromMs) / TICK_MS));
  return Array.from({ length }, (_, i) => fromMs + i * TICK_MS);
}

function listName({ kind, reader }: List): string {
  return `${kind} at ${reader}`;
}

/** A list that answers has a server that can serve, if there is one. */
function checkList(history: History, list: List, findings: Findings): void {
  const servers = SERVERS.map((name) => ({
    name,
    excused: {
      "no healthy server": excusedSpans(history, name, list, [
        "fault",
        "drain",
      ]),
      // A list may be wrong about which servers have failed, but never drops them all.
      "empty list": excusedSpans(history, name, list, ["drain"]),
    },
    unfit: unfitSpans(history, name, list.reader),
  }));
  const found: { rule: Rule; ticks: number[]; text: string }[] = [];
  /** A rule counts as tested if it applied while the list had lost a server, or should have. */
  const tested = new Set<Rule>();
  for (const atMs of ticksOf({ fromMs: 0, untilMs: history.endMs })) {
    const listed = serversAt(list, atMs);
    if (listed === null) continue;
    const rule = listed.length === 0 ? "empty list" : "no healthy server";
    const healthy = servers.filter(({ excused }) =>
      !isWithin(atMs, excused[rule])
    );
    const hasFit = servers.some(({ name, unfit }) =>
      listed.includes(name) && !isWithin(atMs, unfit)
    );
    if (healthy.length === 0) continue;
    if (listed.length < SERVERS.length) tested.add("empty list");
    if (healthy.length < SERVERS.length) tested.add("no healthy server");
    if (hasFit) continue;
    const last = found.at(-1);
    if (last?.rule === rule && last.ticks.at(-1) === atMs - TICK_MS) {
      last.ticks.push(atMs);
      continue;
    }
    const text = `${listName(list)} had ${
      listed.length === 0 ? "no server" : `only ${listed}`
    } while ${healthy.map(({ name }) => name)} could serve`;
    found.push({ rule, ticks: [atMs], text });
  }
  for (const { rule, ticks, text } of found) {
    const time = timeText(ticks.length * TICK_MS);
    findings.test(rule, ticks[0] as number, `${text}, for ${time}`);
    tested.delete(rule);
  }
  for (const rule of tested) findings.test(rule, 0, false);
}

/** The same as clients see it: no request fails while no server and no balancer does. */
function checkRequests(history: History, findings: Findings): void {
  const list = history.lists.find(({ kind }) => kind === "haproxy");
  if (list === undefined) return;
  const faults = [
    ...SERVERS.flatMap((server) => faultsOf(history, server, list.reader)),
    ...history.troubles.filter(({ kind, machines }) =>
      kind === "off" && machines.includes(list.reader)
    ),
  ].map(({ fromMs, untilMs }) => ({
    fromMs,
    // HAProxy's own checks have to rise.
    untilMs: untilMs + GRACE_MS.start,
  }));
  const excused = SERVERS.map((server) =>
    excusedSpans(history, server, list, ["fault", "drain"])
  );
  const safe = history.requests.filter((request) =>
    !faults.some((fault) => overlap(fault, request)) &&
    excused.some((spans) => !spans.some((span) => overlap(span, request)))
  );
  if (safe.length === 0) return;
  const failed = safe.filter(({ status }) => status !== 200);
  const [first] = failed;
  findings.test(
    "failed request",
    first?.fromMs ?? 0,
    first !== undefined &&
      `${failed.length} failed while all servers were healthy, the first with status ${first.status}`,
  );
}

/** A drained server leaves a list, and stays out until the undo. */
function checkDrains(history: History, list: List, findings: Findings): void {
  for (const server of SERVERS) {
    for (const { fromMs, untilMs } of certainDrains(history, server)) {
      const knownMs = extendThrough(
        { fromMs, untilMs: fromMs + GRACE_MS.gossip },
        blindSpans(history, server, list),
      ).untilMs;
      const ticks = ticksOf({
        fromMs,
        untilMs: Math.min(untilMs, history.endMs),
      });
      if ((ticks.at(-1) ?? 0) < knownMs) continue;
      const isListed = (atMs: number) =>
        serversAt(list, atMs)?.includes(server);
      const atMs = ticks.find((atMs) => atMs >= knownMs && isListed(atMs));
      const wasOut = atMs !== undefined &&
        ticks.some((ms) => ms < atMs && isListed(ms) === false);
      findings.test(
        wasOut ? "drain ended" : "drain not followed",
        atMs ?? 0,
        atMs !== undefined && `${listName(list)} had ${server}, which was ` +
            `drained at ${timeText(fromMs)}`,
      );
    }
  }
}

/**
 * A server that is gone leaves a list that has something better. So does a sick
 * server, unless no server was healthy a short time ago, and fewer than half are now.
 */
function checkStale(history: History, list: List, findings: Findings): void {
  const servers = SERVERS.map((name) => ({
    name,
    gone: noticedSpans(history, name, list, "gone"),
    sick: noticedSpans(history, name, list, "sick"),
    excused: excusedSpans(history, name, list, ["fault", "drain"]),
    // A server whose agent is away may serve, but does not count as healthy.
    doubtful: [
      ...blindSpans(history, name, list),
      ...troublesOf(history, name, ["backup"]),
    ],
  }));
  /** The result for each rule and server. */
  const found = new Map<string, Parameters<Findings["test"]>>();
  let noneHealthyMs = 0;
  for (const atMs of ticksOf({ fromMs: 0, untilMs: history.endMs })) {
    const better = servers.filter(({ excused }) => !isWithin(atMs, excused));
    const healthy = better.filter(({ doubtful }) => !isWithin(atMs, doubtful));
    if (healthy.length === 0) noneHealthyMs = atMs;
    if (better.length === 0) continue;
    const running = servers.filter(({ gone }) => !isWithin(atMs, gone));
    const needsNoSick = 2 * healthy.length >= running.length ||
      atMs > noneHealthyMs + GRACE_MS.firstRecovery;
    for (const { name, gone, sick } of servers) {
      const rule = isWithin(atMs, gone)
        ? isWithin(atMs, troublesOf(history, name, ["reused"]))
          ? "wrong service listed"
          : "gone server listed"
        : needsNoSick && isWithin(atMs, sick) && "sick server listed";
      if (!rule || found.get(rule + name)?.[2]) continue;
      const text = serversAt(list, atMs)?.includes(name) === true &&
        `${listName(list)} had ${name} while ${
          better.map(({ name }) => name)
        } could serve`;
      found.set(rule + name, [rule, atMs, text]);
    }
  }
  for (const result of found.values()) findings.test(...result);
}
