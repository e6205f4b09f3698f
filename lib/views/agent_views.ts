/**
 * The views of an agent: lists of members that programs can act on.
 *
 * Most agents have no readers, so `view_driver.ts` and the rules are loaded when the
 * first view is opened.
 */

import { errorDetails } from "../kit/error_details.ts";
import type { LogLevel } from "../kit/log.ts";
import type { Metrics } from "../kit/metrics.ts";
import type { NodeDriver } from "../net/driver.ts";
import { monotonicMs } from "../net/clock.ts";
import type { RestoredSnapshot } from "../serf/snapshot/file.ts";
import type { Selection } from "../kit/selection.ts";
import type {
  LiveView,
  OpenOptions,
  TrafficStatus,
  ViewSource,
} from "./published.ts";
import type { ViewSettings } from "./settings.ts";
import type { RecentEvents, ViewDriver } from "./view_driver.ts";

/** Its node is there when the first view is opened. */
interface ViewHost {
  readonly node: NodeDriver;
  readonly metrics: Metrics;
  readonly journal: RecentEvents;
  log(level: LogLevel, text: string): void;
}

/** The members in the snapshot that an agent started with. */
type KnownMembers = Pick<RestoredSnapshot, "members" | "failed">;

interface RuleSettings extends ViewSettings {
  readonly nodeName: string;
  /** By which the agent finds others. */
  readonly discover: string;
  readonly retryJoin: readonly string[];
  readonly startJoin: readonly string[];
}

export class AgentViews implements ViewSource {
  readonly #host: ViewHost;
  /** All views read these at each use. */
  readonly #rules: ViewSettings;
  readonly #known: KnownMembers | undefined;
  readonly #serversPath: string | undefined;
  readonly #startedMs = monotonicMs();
  #loading: Promise<ViewDriver> | undefined;
  #isClosed = false;

  constructor(
    host: ViewHost,
    settings: RuleSettings & { readonly snapshotPath: string },
    known: KnownMembers | undefined,
  ) {
    const { snapshotPath } = settings;
    this.#serversPath = snapshotPath === ""
      ? undefined
      : `${snapshotPath}.servers`;
    this.#host = host;
    this.#known = known;
    this.#rules = viewRules(settings, known);
  }

  /** @throws {Error} also after `close` */
  async open(selection: Selection, options?: OpenOptions): Promise<LiveView> {
    this.#loading ??= this.#load();
    const driver = await this.#loading;
    if (this.#isClosed) throw new Error("The agent has shut down");
    return await driver.open(selection, options);
  }

  /**
   * Whether DNS and Consul's paths give a member work among those of its role; `undefined` if
   * there is no such member.
   */
  async trafficStatusOf(name: string): Promise<TrafficStatus | undefined> {
    const view = await this.open({});
    view.close();
    return view.trafficStatusOf(name);
  }

  /** An operator has removed a member, so no list keeps it as one of its last servers. */
  async giveUp(name: string): Promise<void> {
    (await this.#loading)?.giveUp(name);
  }

  /** Stabilises all views by the rules of these settings from now on. */
  setRules(settings: RuleSettings): void {
    Object.assign(this.#rules, viewRules(settings, this.#known));
    this.#loading?.then((driver) => driver.rulesChanged()).catch((error) =>
      this.#host.log(
        "ERR",
        `agent: Cannot change the rules of views: ${errorDetails(error)}`,
      )
    );
  }

  /** Ends all views. Their readers are not told. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await (await this.#loading)?.close();
  }

  async #load(): Promise<ViewDriver> {
    const { ViewDriver } = await import("./view_driver.ts");
    const { metrics, journal, node } = this.#host;
    const driver = new ViewDriver({
      rules: this.#rules,
      startedMs: this.#startedMs,
      serversPath: this.#serversPath,
      metrics,
      journal,
      engine: node.engine,
      isUnreachable: (name) => node.engine.swim.isUnreachable(name),
      log: (level, text) => this.#host.log(level, text),
    });
    node.watchMembers((names) => driver.membersChanged(names));
    node.watchReachability();
    return driver;
  }
}

/** The rules of all views: the settings, with the members that are expected. */
export function viewRules(
  settings: RuleSettings,
  snapshot: KnownMembers | undefined,
): ViewSettings {
  const { startJoin, retryJoin, discover, nodeName } = settings;
  const seeds = startJoin.length + retryJoin.length + (discover ? 1 : 0) +
    (snapshot?.failed.size ?? 0);
  const alive = new Set([nodeName, ...snapshot?.members.keys() ?? []]).size;
  const known = { alive, hasSeeds: seeds > 0 };
  return {
    ...settings,
    expect: settings.expect || expectedMembers(known, settings),
  };
}

/**
 * How many members an agent expects after a start unless `expect` is set.
 *
 * An agent that knows no others need not wait. One with a seed waits for another
 * member. One with a snapshot waits for so many that its lists do not shrink by more
 * than that percentage over the restart.
 *
 * @param known.alive members that were alive before the start, this one included
 */
export function expectedMembers(
  known: { readonly alive: number; readonly hasSeeds: boolean },
  { viewShrinkPercent }: Pick<ViewSettings, "viewShrinkPercent">,
): number {
  const { alive, hasSeeds } = known;
  const least = hasSeeds || alive > 1 ? 2 : 1;
  return Math.max(least, Math.ceil((1 - viewShrinkPercent / 100) * alive));
}
