/**
 * The plug-ins of an agent, which keep other programs in step with the cluster.
 *
 *     entries ──replace──▶ running plug-ins, each with its view, file and program
 *
 * Each plug-in runs on its own, so one whose program hangs delays no other. Most agents have
 * none, so the rest of the code is loaded when the first one is configured.
 */

import type { LogLevel } from "../../kit/log.ts";
import type { Metrics } from "../../kit/metrics.ts";
import { pause } from "../../net/clock.ts";
import type { RpcPlugin } from "../../control/protocol.ts";
import type { ViewMember } from "../../views/member.ts";
import type { TrafficStatus, ViewSource } from "../../views/published.ts";
import type { CheckedEntry } from "./entry.ts";
import { type PluginFinding, worstFinding } from "./findings.ts";
import { PLUGIN_METRICS } from "./metrics.ts";
import type { PushedFiles } from "./plugin.ts";
import type { RunningPlugin } from "./running.ts";

/** Longest wait for checks and reloads that are in progress when the agent ends, ms. */
const CLOSE_MS_MAX = 2_000;

export interface AgentPluginsOptions {
  readonly views: ViewSource;
  readonly metrics: Metrics;
  /** Files that were pushed to all members; absent if the agent takes none. */
  readonly pushedFiles?: PushedFiles | undefined;
  /** A folder of the agent that survives a restart; absent if it has none. */
  readonly stateFolder?: string | undefined;
  log(level: LogLevel, text: string): void;
}

export class AgentPlugins {
  readonly #options: AgentPluginsOptions;
  /** By name, in the order of the configuration. */
  #running: ReadonlyMap<string, RunningPlugin> = new Map();
  /** Replacements run one after the other; `undefined` before the first plug-in. */
  #replacing: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: AgentPluginsOptions) {
    this.#options = options;
  }

  /**
   * Starts, ends and restarts plug-ins, so that these entries run. Those that are as
   * before go on undisturbed.
   */
  async replace(entries: readonly CheckedEntry[]): Promise<void> {
    if (entries.length === 0 && !this.areLoaded) return;
    const earlier = this.#replacing ?? Promise.resolve();
    this.#replacing = earlier.then(() =>
      this.#replace(this.#isClosed ? [] : entries)
    );
    await this.#replacing;
  }

  /** How each is doing, in the order of the configuration. */
  report(): readonly RpcPlugin[] {
    return [...this.#running.values()].map(({ status }) => status);
  }

  /** Whether there are any, or have been. */
  get areLoaded(): boolean {
    return this.#replacing !== undefined;
  }

  /** The lists of the plug-ins that follow members, by name of the plug-in. */
  lists(): readonly (readonly [plugin: string, list: readonly ViewMember[]])[] {
    return [...this.#running].flatMap(([name, { list }]) =>
      list === undefined ? [] : [[name, list] as const]
    );
  }

  /** Whether the lists of the plug-ins give a member work. Those without it are left out. */
  trafficStatusOf(
    node: string,
  ): readonly (readonly [plugin: string, work: TrafficStatus])[] {
    return [...this.#running].flatMap(([name, running]) => {
      const work = running.trafficStatusOf(node);
      return work === undefined ? [] : [[name, work] as const];
    });
  }

  /**
   * What the other programs themselves say of a member that should get traffic from them.
   * Most kinds cannot tell, and are left out.
   *
   * @param node empty for what is wrong with the plug-ins as a whole
   * @returns the failures first
   */
  findings(node: string): readonly PluginFinding[] {
    const found = [...this.#running].flatMap(
      ([plugin, running]): PluginFinding | [] => {
        if (node === "") return worstFinding(running.status) ?? [];
        const verdict = running.servers?.members.get(node);
        if (verdict === undefined) return [];
        return {
          plugin,
          level: verdict.isUp ? "ok" : "fail",
          text: verdict.text,
        };
      },
    );
    const rank = ({ level }: PluginFinding) => Number(level !== "fail");
    return found.sort((a, b) => rank(a) - rank(b));
  }

  /** The members that are in a list as working, but down by the checks of the other program. */
  downMembers(): readonly string[] {
    const down = this.report().flatMap(({ servers }) => servers?.down ?? []);
    return [...new Set(down.map(({ member }) => member))];
  }

  /**
   * Looks whether the other programs have some members as drained, or none of them.
   *
   * @returns the first plug-in that is late, and why; `undefined` if there is none
   */
  async drainLagText(
    nodes: ReadonlySet<string>,
    isDraining: boolean,
  ): Promise<string | undefined> {
    // Those that are starting count, too.
    await this.#replacing;
    for (const [name, running] of this.#running) {
      const text = running.drainLagText(nodes, isDraining);
      if (text !== undefined) return `plug-in ${name}: ${text}`;
    }
    return undefined;
  }

  /**
   * Lets go of the held list of a plug-in.
   *
   * @throws {Error} if there is no plug-in with this name
   */
  release(name: string): void {
    const running = this.#running.get(name);
    if (running === undefined) {
      throw new Error(`No plug-in has the name '${name}'`);
    }
    running.release();
  }

  /** Ends all, within 2 s. The other programs keep what they have. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const haveEnded = new AbortController();
    const end = this.replace([]).then(() => haveEnded.abort());
    await Promise.race([end, pause(CLOSE_MS_MAX, haveEnded.signal)]);
  }

  async #replace(entries: readonly CheckedEntry[]): Promise<void> {
    const wanted = new Set(entries.map(identityOf));
    const before = Map.groupBy(
      this.#running.values(),
      ({ entry }) => wanted.has(identityOf(entry)),
    );
    const kept = new Map<string, RunningPlugin>();
    for (const old of before.get(true) ?? []) {
      kept.set(old.entry.name, old);
      old.requestCycle();
    }
    // First, because a new one may take over the file or process of an old one.
    await Promise.all((before.get(false) ?? []).map((old) => old.close()));
    this.#running = kept;
    const running = new Map<string, RunningPlugin>();
    for (const entry of entries) {
      const next = kept.get(entry.name) ?? await this.#start(entry);
      if (next !== undefined) running.set(entry.name, next);
    }
    this.#running = running;
    this.#updateGauges();
  }

  /** @returns `undefined` if it cannot start */
  async #start(entry: CheckedEntry): Promise<RunningPlugin | undefined> {
    const { views, metrics, pushedFiles, stateFolder } = this.#options;
    const log = (level: LogLevel, text: string) =>
      this.#options.log(level, `agent: Plug-in ${entry.name}: ${text}`);
    const onStatus = () => this.#updateGauges();
    try {
      const { RunningPlugin } = await import("./running.ts");
      const view = await views.open(entry.where, { takesAnyStatus: true });
      const host = { view, metrics, pushedFiles, stateFolder, log, onStatus };
      return new RunningPlugin(entry, host);
    } catch (error) {
      log("ERR", `Cannot start: ${(error as Error).message}`);
      return undefined;
    }
  }

  #updateGauges(): void {
    const { configured, behind } = this.#options.metrics.of(PLUGIN_METRICS);
    const all = [...this.#running.values()];
    configured.set(all.length);
    behind.set(all.filter(({ isInStep }) => !isInStep).length);
  }
}

/** The same text for entries that do the same. */
function identityOf({ kind, name, where, options }: CheckedEntry): string {
  const { name: names, status, tags = [] } = where;
  const members = [names, status, [...tags].sort()];
  return JSON.stringify([kind.name, name, members, options]);
}
