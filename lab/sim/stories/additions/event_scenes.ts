/** Scenarios in which user events spread. Each returns its samples. */

import type { SimNode } from "../../../../lib/sim/node.ts";
import { LIMIT_MS, Scene, type SceneOptions, type Take } from "./scene.ts";

/** Sends user events, and follows each to the members. */
class Events {
  /** How often a member got the second event of a pair before the first. */
  reversed = 0;
  readonly #scene: Scene;
  readonly #sent = new Map<
    string,
    { atMs: number; tookMs: number; at: Set<SimNode> }
  >();

  /** @param receivers the members that count */
  constructor(scene: Scene, readonly receivers = scene.members) {
    this.#scene = scene;
    scene.cluster.observers.push({
      onEvent: (node, event) => {
        if (event.type !== "user" || !receivers.includes(node)) return;
        const sent = this.#sent.get(event.name);
        if (sent === undefined) return;
        sent.at.add(node);
        sent.tookMs = scene.cluster.nowMs - sent.atMs;
        const first = this.#sent.get(event.name.replace(/^second/, "first"));
        if (!first?.at.has(node)) this.reversed++;
      },
    });
  }

  send(from: SimNode, name = `event-${this.#sent.size}`): void {
    const { cluster } = this.#scene;
    this.#sent.set(name, { atMs: cluster.nowMs, tookMs: 0, at: new Set() });
    cluster.perform({ kind: "userEvent", node: from.index, name });
  }

  /** Waits for all events, and returns how long each took to its last member, ms. */
  times(): number[] {
    const all = [...this.#sent.values()];
    const isWhole = ({ at }: { at: Set<SimNode> }) =>
      at.size === this.receivers.length;
    this.#scene.timeUntil(() => all.every(isWhole));
    return all.map((sent) => isWhole(sent) ? sent.tookMs : LIMIT_MS);
  }
}

const SINGLE_EVENTS = 10;
const SINGLE_GAP_MS = 2_000;

function singleEvents(scene: Scene): Events {
  const events = new Events(scene);
  for (let i = 0; i < SINGLE_EVENTS; i++) {
    events.send(scene.pick());
    scene.wait(SINGLE_GAP_MS);
  }
  return events;
}

/** How long single events take to their last member, ms. */
export function eventTimes(take: Take, options: SceneOptions): number[] {
  return singleEvents(new Scene(take, options)).times();
}

/** Packets per member and event, without the ping and the ack of each second. */
export function packetsPerEvent(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  const sent = () =>
    scene.members.reduce((sum, { traffic }) => sum + traffic.packetsOut, 0);
  const before = sent();
  singleEvents(scene);
  const perMember = (sent() - before) / scene.members.length;
  return [perMember / SINGLE_EVENTS - 2 * SINGLE_GAP_MS / 1_000];
}

/** Three members each send two events within 20 ms, ten times. Counts the reversed deliveries. */
export function reversedPairs(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  const events = new Events(scene, scene.ours);
  for (let round = 0; round < 10; round++) {
    const senders = [...scene.ours];
    scene.random.shuffle(senders);
    for (const which of ["first", "second"]) {
      for (const node of senders.slice(0, 3)) {
        events.send(node, `${which}-${round}-${node.name}`);
      }
      scene.wait(scene.random.below(20));
    }
    scene.wait(4_000);
  }
  return [events.reversed];
}

/** A member misses the only event in a cut of 1.5 s. How long the event takes, ms. */
export function lastEventMissed(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  const events = new Events(scene, scene.ours);
  const alone = scene.pick();
  scene.cutOff(alone, 1_500, () => events.send(scene.pick(alone)));
  return events.times();
}

/** A storm of 100 events a second for 10 s, in which one member is cut off for 1.5 s. */
export function stormTimes(take: Take, options: SceneOptions): number[] {
  const scene = new Scene(take, options);
  const events = new Events(scene, scene.ours);
  const alone = scene.pick();
  for (let ms = 0; ms < 10_000; ms += 10) {
    scene.cluster.after(ms, () => events.send(scene.pick(alone)));
  }
  scene.wait(2_000);
  scene.cutOff(alone, 1_500);
  scene.wait(6_500);
  return events.times();
}

/** HashiCorp's agents send no digests. Their model does, so our agents have to ignore those. */
function withoutDigests(take: Take): Take {
  return { ...take, without: [...take.without, "digest"] };
}

/** Our only agent among HashiCorp's misses an event, and gets the next. */
export function gapAmongOriginals(take: Take): number[] {
  const scene = new Scene(withoutDigests(take), {
    nodes: 2,
    isMixed: true,
    spare: 10,
  });
  const [alone, sender] = scene.members as [SimNode, SimNode];
  for (const node of scene.spares.filter(({ index }) => index % 2 === 1)) {
    scene.cluster.start(node, [sender]);
  }
  scene.wait(5_000);
  const events = new Events(scene, [alone]);
  scene.cutOff(alone, 1_500, () => events.send(sender));
  events.send(sender);
  return events.times().slice(0, 1);
}
