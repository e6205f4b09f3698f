/** Scenarios in which user events spread. Each returns its samples. */

import type { SimNode } from "../../../../lib/sim/node.ts";
import {
  ExtensionScenario,
  type ExtensionScenarioOptions,
  LIMIT_MS,
  type Variant,
} from "./scenario.ts";

/** Sends user events, and follows each to the members. */
class Events {
  /** How often a member got the second event of a pair before the first. */
  reversed = 0;
  readonly #scenario: ExtensionScenario;
  readonly #sent = new Map<
    string,
    { atMs: number; tookMs: number; at: Set<SimNode> }
  >();

  /** @param receivers the members that count */
  constructor(
    scenario: ExtensionScenario,
    readonly receivers = scenario.members,
  ) {
    this.#scenario = scenario;
    scenario.cluster.observers.push({
      onEvent: (node, event) => {
        if (event.type !== "user" || !receivers.includes(node)) return;
        const sent = this.#sent.get(event.name);
        if (sent === undefined) return;
        sent.at.add(node);
        sent.tookMs = scenario.cluster.nowMs - sent.atMs;
        const first = this.#sent.get(event.name.replace(/^second/, "first"));
        if (!first?.at.has(node)) this.reversed++;
      },
    });
  }

  send(from: SimNode, name = `event-${this.#sent.size}`): void {
    const { cluster } = this.#scenario;
    this.#sent.set(name, { atMs: cluster.nowMs, tookMs: 0, at: new Set() });
    cluster.perform({ kind: "userEvent", node: from.index, name });
  }

  /** Waits for all events, and returns how long each took to its last member, ms. */
  times(): number[] {
    const all = [...this.#sent.values()];
    const isWhole = ({ at }: { at: Set<SimNode> }) =>
      at.size === this.receivers.length;
    this.#scenario.timeUntil(() => all.every(isWhole));
    return all.map((sent) => isWhole(sent) ? sent.tookMs : LIMIT_MS);
  }
}

const SINGLE_EVENTS = 10;
const SINGLE_GAP_MS = 2_000;

function singleEvents(scenario: ExtensionScenario): Events {
  const events = new Events(scenario);
  for (let i = 0; i < SINGLE_EVENTS; i++) {
    events.send(scenario.pick());
    scenario.wait(SINGLE_GAP_MS);
  }
  return events;
}

/** How long single events take to their last member, ms. */
export function eventTimes(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  return singleEvents(new ExtensionScenario(take, options)).times();
}

/** Packets per member and event, without the ping and the ack of each second. */
export function packetsPerEvent(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const sent = () =>
    scenario.members.reduce((sum, { traffic }) => sum + traffic.packetsOut, 0);
  const before = sent();
  singleEvents(scenario);
  const perMember = (sent() - before) / scenario.members.length;
  return [perMember / SINGLE_EVENTS - 2 * SINGLE_GAP_MS / 1_000];
}

/** Three members each send two events within 20 ms, ten times. Counts the reversed deliveries. */
export function reversedPairs(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const events = new Events(scenario, scenario.ours);
  for (let round = 0; round < 10; round++) {
    const senders = [...scenario.ours];
    scenario.random.shuffle(senders);
    for (const which of ["first", "second"]) {
      for (const node of senders.slice(0, 3)) {
        events.send(node, `${which}-${round}-${node.name}`);
      }
      scenario.wait(scenario.random.below(20));
    }
    scenario.wait(4_000);
  }
  return [events.reversed];
}

/** A member misses the only event in a cut of 1.5 s. How long the event takes, ms. */
export function lastEventMissed(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const events = new Events(scenario, scenario.ours);
  const alone = scenario.pick();
  scenario.cutOff(alone, 1_500, () => events.send(scenario.pick(alone)));
  return events.times();
}

/** A storm of 100 events a second for 10 s, in which one member is cut off for 1.5 s. */
export function stormTimes(
  take: Variant,
  options: ExtensionScenarioOptions,
): number[] {
  const scenario = new ExtensionScenario(take, options);
  const events = new Events(scenario, scenario.ours);
  const alone = scenario.pick();
  for (let ms = 0; ms < 10_000; ms += 10) {
    scenario.cluster.after(ms, () => events.send(scenario.pick(alone)));
  }
  scenario.wait(2_000);
  scenario.cutOff(alone, 1_500);
  scenario.wait(6_500);
  return events.times();
}

/** HashiCorp's agents send no digests. Their model does, so our agents have to ignore those. */
function withoutDigests(take: Variant): Variant {
  return { ...take, without: [...take.without, "digest"] };
}

/** Our only agent among HashiCorp's misses an event, and gets the next. */
export function gapAmongUpstreamNodes(take: Variant): number[] {
  const scenario = new ExtensionScenario(withoutDigests(take), {
    nodes: 2,
    isMixed: true,
    spare: 10,
  });
  const [alone, sender] = scenario.members as [SimNode, SimNode];
  for (const node of scenario.spares.filter(({ index }) => index % 2 === 1)) {
    scenario.cluster.start(node, [sender]);
  }
  scenario.wait(5_000);
  const events = new Events(scenario, [alone]);
  scenario.cutOff(alone, 1_500, () => events.send(sender));
  events.send(sender);
  return events.times().slice(0, 1);
}
