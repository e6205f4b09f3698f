/**
 * Checks whether all nodes agree once the faults have ended.
 *
 * It queries the engines about every pair of nodes, which is slow. `views.ts` provides a cheap test
 * of whether this full check is worth running.
 */

import {
  isSameTags,
  type Member,
  type MemberStatus,
} from "../../serf/member/member.ts";
import type { Cluster } from "../cluster.ts";
import type { SimNode } from "../node.ts";
import type { SimEngine } from "../sim_engine.ts";

/**
 * Finds disagreements among serving nodes: about statuses, incarnations and
 * tags, and broadcasts that are still waiting to be sent.
 *
 * @returns one sentence each, up to the limit
 */
export function disagreements(cluster: Cluster, limit: number): string[] {
  const checks = [waitingBroadcasts, wrongStatuses, outdatedMembers];
  return gather(cluster, limit, checks);
}

/** Like `disagreements`, but compares only the statuses of members. */
export function wrongLists(cluster: Cluster, limit: number): string[] {
  return gather(cluster, limit, [wrongStatuses]);
}

function gather(
  cluster: Cluster,
  limit: number,
  checks: readonly (typeof wrongStatuses)[],
): string[] {
  const found: string[] = [];
  for (const observer of cluster.nodes) {
    if (!observer.isServing || observer.engine === undefined) continue;
    for (const check of checks) {
      for (const text of check(cluster, observer, observer.engine)) {
        found.push(text);
        if (found.length >= limit) return found;
      }
    }
  }
  return found;
}

function* waitingBroadcasts(
  cluster: Cluster,
  observer: SimNode,
  engine: SimEngine,
): Generator<string> {
  const waiting = engine.swim.queueDepth;
  const hasListeners = cluster.nodes.some((node) =>
    node !== observer && node.isServing
  );
  if (waiting > 0 && hasListeners) {
    yield `${observer.name} still has ${waiting} broadcasts to send`;
  }
}

function* wrongStatuses(
  cluster: Cluster,
  observer: SimNode,
  engine: SimEngine,
): Generator<string> {
  const listed = new Map<string, MemberStatus>();
  for (const { name, status } of engine.members()) listed.set(name, status);
  for (const subject of cluster.nodes) {
    const status = listed.get(subject.name) ?? "none";
    const isRight = subject.isServing
      ? isAlive(status, subject)
      : status === "failed" || status === "left" || status === "none";
    if (!isRight) {
      const truth = subject.isServing ? "alive" : "gone";
      yield `${observer.name} lists ${subject.name} ${status}, which is ${truth}`;
    }
  }
}

/** Live members whose newest incarnation or tags have not arrived. */
function* outdatedMembers(
  cluster: Cluster,
  observer: SimNode,
  engine: SimEngine,
): Generator<string> {
  const tags = new Map<string, Member["tags"]>();
  for (const member of engine.members()) tags.set(member.name, member.tags);
  for (const subject of cluster.nodes) {
    const { name } = subject;
    if (!subject.isServing || subject.engine === undefined) continue;
    const own = subject.engine.swim.member(name);
    const held = engine.swim.member(name);
    if (held?.incarnation !== own?.incarnation || held?.state !== "alive") {
      yield `${observer.name} holds ${name} ${held?.state}@${held?.incarnation}, which is alive@${own?.incarnation}`;
    } else if (held.address !== subject.address) {
      yield `${observer.name} holds ${name} at ${held.address}, which is at ${subject.address}`;
    } else if (!isSameTags(tags.get(name), subject.engine.localMember().tags)) {
      yield `${observer.name} holds old tags of ${name}`;
    }
  }
}

/**
 * Whether a status is correct for a live node. A node that left and came back may be listed as
 * leaving permanently: a push/pull with a member that missed its return brings the old leave back,
 * and the node never learns of it. Serf's protocol does not gossip a leave that arrives this way.
 */
function isAlive(status: MemberStatus, subject: SimNode): boolean {
  return status === "alive" || (status === "leaving" && subject.hasLeft);
}
