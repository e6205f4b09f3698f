/**
 * The real views of a balancer's agent, in virtual time, with one list of the role
 * `web` as a plug-in makes it. They come from this checkout or from another.
 */

import { pathToFileURL } from "node:url";
import type { Selector } from "../../lib/selection/selection.ts";
import {
  PORT_PROBE_TIMEOUT_MS,
  type PortProbe,
  type PortReplies,
} from "../../lib/views/port_probes.ts";
import type { ViewEngine } from "../../lib/views/engine.ts";
import type { ViewMember } from "../../lib/views/member.ts";
import type { Published } from "../../lib/views/published.ts";
import type { StableList } from "../../lib/views/stable_list.ts";
import { RULES } from "../../test/tools/views/cluster.ts";
import { BALANCER, type Gossip, type Report } from "./gossip.ts";
import { SERVICE_PORT, type World } from "./world.ts";

export type Views =
  & typeof import("../../lib/views/agent_views.ts")
  & typeof import("../../lib/views/engine.ts")
  & typeof import("../../lib/views/member.ts")
  & typeof import("../../lib/views/published.ts")
  & typeof import("../../lib/views/server_store.ts")
  & typeof import("../../lib/views/traffic.ts");

/** @param checkout a directory with the sources; this one if absent */
export async function loadViews(checkout?: string): Promise<Views> {
  const root = checkout === undefined
    ? new URL("../../", import.meta.url)
    : pathToFileURL(`${checkout}/`);
  const files = [
    "agent_views",
    "engine",
    "member",
    "published",
    "server_store",
    "traffic",
  ];
  const modules = files.map((file) =>
    import(new URL(`lib/views/${file}.ts`, root).href)
  );
  return Object.assign({}, ...await Promise.all(modules));
}

const WEB: Selector = {
  hasNameAndTags: ({ tags }) => tags?.get("role") === "web",
  hasStatus: () => true,
};
const ROUND_TRIP_MS = 1;

export class Balancer {
  /** The servers that get traffic. They stay while the agent is down or cold. */
  servers: readonly ViewMember[] = [];
  /** How many port probes the agent has begun. */
  dialCount = 0;
  /** The most empty connections that a server has accepted without being healthy in between. */
  emptyInRowMax = 0;
  readonly #emptyInRow = new Map<string, number>();
  readonly #views: Views;
  readonly #world: World;
  readonly #gossip: Gossip;
  readonly #serversPath: string;
  #agent:
    | { readonly engine: ViewEngine; readonly list: StableList }
    | undefined;
  #published: Published | undefined;
  #probes: {
    readonly endMs: number;
    readonly result: readonly [PortProbe, PortReplies];
  }[] = [];
  /** The live members in its snapshot; 0 before the first start. */
  #aliveBefore = 0;
  #stoppedMs = 0;

  /** @param serversPath for the file that outlives a restart of the agent */
  constructor(views: Views, world: World, gossip: Gossip, serversPath: string) {
    this.#views = views;
    this.#world = world;
    this.#gossip = gossip;
    this.#serversPath = serversPath;
  }

  get nextMs(): number {
    const engine = this.#agent?.engine;
    return Math.min(
      engine?.nextDeadlineMs() ?? Infinity,
      engine?.nextProbeMs ?? Infinity,
      ...this.#probes.map(({ endMs }) => endMs),
    );
  }

  /** Whether `startOrStop` has work. */
  get isOutOfStep(): boolean {
    return this.#world.balancer.isDown === (this.#agent !== undefined);
  }

  async startOrStop(nowMs: number): Promise<void> {
    const { ViewEngine, ServerStore, viewRules } = this.#views;
    const memberStates = this.#agent?.engine.memberStates;
    const others = Array.from(
      { length: Math.max(0, this.#aliveBefore - 1) },
      (_, i) => [`member${i}`, ""] as const,
    );
    const rules = viewRules(
      {
        ...RULES,
        expect: 0,
        nodeName: BALANCER.name,
        discover: "",
        startJoin: [],
        retryJoin: ["seed"],
      },
      { members: new Map(others), failed: new Map() },
    );
    // The file has the time of its writing by the real clock.
    const epochMs = Date.now() + (memberStates ? -nowMs : -this.#stoppedMs);
    const wallMs = (ms: number) => epochMs + ms;
    const memory = new ServerStore({
      path: this.#serversPath,
      rules,
      wallMs,
      members: () =>
        memberStates
          ? [
            ...memberStates.entries.values().map(({ view }) => view),
            ...memberStates.forgotten.values(),
          ]
          : [],
      warn: console.error,
    });
    if (memberStates !== undefined) {
      memory.saveSoon();
      await memory.close();
      this.#aliveBefore = this.#gossip.aliveCount;
      this.#stoppedMs = nowMs;
      this.#agent = undefined;
      this.#probes = [];
      this.#gossip.restart();
      return;
    }
    const engine = new ViewEngine({ rules, startedMs: nowMs, wallMs });
    if (this.#aliveBefore > 0) engine.restore(await memory.read(nowMs));
    const tags = new Map([["role", "web"], ["port", `${SERVICE_PORT}`]]);
    const own = this.#world.balancer.isServer
      ? { ...BALANCER, tags }
      : BALANCER;
    engine.handleMembers(
      [[own.name, this.#memberOf(own, wallMs(nowMs))]],
      nowMs,
    );
    this.#agent = { engine, list: engine.open(WEB, "run", nowMs) };
  }

  /** Feeds the views as `view_driver.ts` does. */
  step(reports: readonly Report[], nowMs: number): void {
    if (this.#agent === undefined) return;
    const { engine, list } = this.#agent;
    engine.handleSilence(this.#gossip.hearsNobody(nowMs));
    if (reports.length > 0) {
      const sinceMs = engine.memberStates.wallMs(nowMs);
      engine.handleMembers(
        reports.map((each) => [each.name, this.#memberOf(each, sinceMs)]),
        nowMs,
      );
    }
    const ended = this.#probes.filter(({ endMs }) => endMs <= nowMs);
    this.#probes = this.#probes.filter(({ endMs }) => endMs > nowMs);
    engine.handleProbeResults(ended.map(({ result }) => result), nowMs);
    engine.handleTimeout(nowMs);
    for (const probe of engine.takeProbes(nowMs)) {
      this.#dial(probe, nowMs);
    }
    this.#read(list.published);
  }

  #dial(probe: PortProbe, nowMs: number): void {
    const service = probe.service && this.#world.reply(probe.service);
    const gossip = probe.gossip && this.#world.reply(probe.gossip);
    const endMs = nowMs +
      ((service ?? gossip) === "none" ? PORT_PROBE_TIMEOUT_MS : ROUND_TRIP_MS);
    this.#probes.push({ endMs, result: [probe, { service, gossip }] });
    this.dialCount++;
    if (service !== "accepted") return;
    const count = (this.#emptyInRow.get(probe.name) ?? 0) + 1;
    this.#emptyInRow.set(probe.name, count);
    this.emptyInRowMax = Math.max(this.emptyInRowMax, count);
  }

  #read(published: Published): void {
    if (published === this.#published || published.held?.by === "cold") return;
    this.#published = published;
    const { withRetained, trafficOf, servicePortAt } = this.#views;
    const active = trafficOf(withRetained(published), servicePortAt(""))
      .filter(({ state }) => state === "active");
    this.servers = active.map(({ member }) => member);
    for (const { member, obstacle } of active) {
      if (obstacle === undefined) this.#emptyInRow.delete(member.name);
    }
  }

  #memberOf(report: Report, sinceMs: number): ViewMember {
    const member = this.#views.viewMemberOf(report, sinceMs);
    return report.isUnreachable ? { ...member, isUnreachable: true } : member;
  }
}
