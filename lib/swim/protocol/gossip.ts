/**
 * Gossip: every `gossipIntervalMs`, sends the queued broadcasts to a few random members.
 *
 * Each receiver queues what is new to it, and does the same. So the number of members that have a
 * broadcast multiplies in each round, and all have it after about `log(members)` rounds. The queue
 * drops a broadcast when it was sent often enough (`broadcast_queue.ts`). An idle node sets no
 * timer.
 *
 * Source: memberlist `state.go` (gossip).
 */

import type { Timer } from "../../kit/deadlines.ts";
import type { TakeOptions } from "./broadcast_queue.ts";
import type { SwimCore } from "./core.ts";
import type { GossipTargets } from "./hooks.ts";
import type { SwimRecord } from "./member.ts";

export class Gossiper {
  readonly #core: SwimCore;
  readonly #roundTimer: Timer;
  #lastRoundMs = Number.NEGATIVE_INFINITY;

  constructor(core: SwimCore) {
    this.#core = core;
    this.#roundTimer = core.deadlines.add(Infinity, () => this.#sendRound());
  }

  /** Schedules the next round if there is something to send. Call it after each input. */
  wake(): void {
    const core = this.#core;
    if (core.members.size < 2) return;
    if (!core.hasBroadcasts) {
      this.#roundTimer.clear();
      return;
    }
    const { gossipIntervalMs, gossipNodes } = core.config.profile;
    if (gossipIntervalMs <= 0 || gossipNodes < 1) return;
    if (this.#roundTimer.isSet) return;
    // After an idle time, wait half an interval, which is the average wait for a periodic round.
    const firstMs = core.nowMs + gossipIntervalMs / 2;
    this.#roundTimer.set(
      Math.max(firstMs, this.#lastRoundMs + gossipIntervalMs),
    );
  }

  /** Whether there is any member that we would gossip to. */
  get hasTargets(): boolean {
    const { members, config } = this.#core;
    return members.liveCount > 1 ||
      members.all().some((member) =>
        member.name !== config.name && this.#isTarget(member)
      );
  }

  #sendRound(): void {
    const { config, hooks, nowMs } = this.#core;
    this.#lastRoundMs = nowMs;
    const targets = hooks.roundTargets() ??
      { members: this.pickRandom(config.profile.gossipNodes) };
    this.send(targets, "any");
  }

  pickRandom(count: number): SwimRecord[] {
    return this.#core.members.pick(count, (member) => this.#isTarget(member));
  }

  /**
   * Recently dead members get gossip, too, so that they can refute their death. Members that have
   * left since then get none, because their address may already belong to another cluster.
   */
  #isTarget({ name, isLive, state, stateChangedMs }: SwimRecord): boolean {
    const { config: { profile }, host, nowMs } = this.#core;
    return isLive ||
      (state === "dead" &&
        nowMs - stateChangedMs <= profile.gossipToTheDeadMs &&
        !host.hasLeft(name));
  }

  /** Sends one packet of broadcasts to each of the targets. */
  send(
    { members: targets, reachesLegacyPeers = false }: GossipTargets,
    which: TakeOptions["which"],
  ): void {
    const core = this.#core;
    if (targets.length === 0) return;
    const live = targets.filter(({ isLive }) => isLive);
    const parts = core.takeBroadcasts({
      which,
      roomBytes: core.gossipRoomBytes,
      // Dead members forward nothing, so packets to them do not count as transmissions.
      copies: Math.max(1, live.length),
      members: core.members.size,
      reachesLegacyPeers,
    });
    if (parts.length === 0) return;
    // The engine's clock does not advance during a round; only the count is meaningful.
    core.metrics.gossip.record(0);
    // All members understand checksums, except very old releases.
    const crc = targets.every((target) => core.wantsCrc(target));
    const packets = core.pack(parts, { crc });
    for (const { address } of targets) {
      for (const bytes of packets) core.sendPacket(address, bytes);
    }
  }
}
