/**
 * Runs a plug-in as an agent does, with a list of members that the test gives:
 *
 *     await using plugin = await PluginBench.start({ use: "nginx", file }, [
 *       viewMember("web1", { port: "8080" }),
 *     ]);
 *     await plugin.inStep();
 *     plugin.set([]);
 *
 * Options are checked, files are written and programs are run for real.
 */

import assert from "node:assert/strict";
import { Metrics } from "../../../lib/kit/metrics.ts";
import type { JsonRead } from "../../../lib/kit/json_reader.ts";
import {
  type CheckedEntry,
  checkEntries,
  type RawEntry,
} from "../../../lib/parts/plugins/entry.ts";
import {
  AgentPlugins,
  type DrainVerdict,
} from "../../../lib/parts/plugins/agent_plugins.ts";
import type { PushedFiles } from "../../../lib/parts/plugins/plugin.ts";
import type { RpcPlugin } from "../../../lib/rpc/protocol.ts";
import type { ViewMember } from "../../../lib/views/member.ts";
import type { Held } from "../../../lib/views/published.ts";
import { FakeViews, NO_OTHERS } from "../fake_views.ts";
import { until } from "../until.ts";

/** An entry as a configuration file has it. */
export interface EntryJson {
  readonly use: string;
  readonly [key: string]: unknown;
}

export function rawEntry(entry: EntryJson): RawEntry {
  return toMap(entry) as RawEntry;
}

function toMap(value: unknown): JsonRead {
  if (Array.isArray(value)) return value.map(toMap);
  if (typeof value !== "object" || value === null) return value as JsonRead;
  return new Map(
    Object.entries(value).map(([key, inner]) => [key, toMap(inner)]),
  );
}

/** The warnings that somebody else has changed HAProxy, or has left an old nginx running. */
const INTERFERENCE = /Undoing a change|The old master of nginx/;

export class PluginBench implements AsyncDisposable {
  readonly metrics = new Metrics();
  /** Lines of the log: "WARN agent: Plug-in web: ...". */
  readonly log: string[] = [];
  readonly host: AgentPlugins;
  /** Members of the cluster that the plug-ins do not select. */
  readonly outsiders: ViewMember[] = [];
  /** What members answer when they are asked for their addresses. */
  readonly otherAddresses = new Map<string, readonly string[]>();
  /** The members that have been asked. */
  readonly asked: string[] = [];
  readonly #views: FakeViews;
  #checked: readonly CheckedEntry[] = [];
  /** The warnings that the log or a status has had since `takeInterference`. */
  readonly #warnings = new Set<string>();

  /**
   * @param entry or several, which get the same members
   * @throws {SyntaxError} if an entry has an error
   */
  static async start(
    entry: EntryJson | readonly EntryJson[],
    members: readonly ViewMember[] = [],
    held?: Held,
    pushedFiles?: PushedFiles,
  ): Promise<PluginBench> {
    const checked = await checkEntries([entry].flat().map(rawEntry));
    const bench = new PluginBench(members, pushedFiles);
    if (held !== undefined) bench.set(members, held);
    bench.#checked = checked;
    await bench.reload();
    return bench;
  }

  private constructor(
    members: readonly ViewMember[],
    pushedFiles: PushedFiles | undefined,
  ) {
    this.#views = new FakeViews(members);
    this.host = new AgentPlugins({
      views: this.#views,
      cluster: NO_OTHERS,
      self: () => ({ name: "self" }),
      addresses: {
        members: () => [...this.#views.published.current, ...this.outsiders],
        local: () => [],
        ask: (node) => {
          this.asked.push(node);
          return Promise.resolve(this.otherAddresses.get(node) ?? []);
        },
      },
      metrics: this.metrics,
      ...(pushedFiles && { pushedFiles }),
      log: (level, text) => {
        this.log.push(`${level} ${text}`);
        if (level === "WARN") this.#warnings.add(text);
      },
    });
  }

  /** Does what a reload of the agent does if the entries are as before. */
  async reload(): Promise<void> {
    await this.host.replace(this.#checked);
  }

  /** Does what a reload of the agent does after the entry has changed. */
  async change(entry: EntryJson): Promise<void> {
    this.#checked = await checkEntries([rawEntry(entry)]);
    await this.reload();
  }

  /** Of the first one. */
  get status(): RpcPlugin {
    const [status] = this.#report();
    if (status === undefined) throw new Error(this.log.join("\n"));
    return status;
  }

  /** Changes the members of the view. `where` is not applied. */
  set(members: readonly ViewMember[], held?: Held): void {
    this.#views.set(members, held);
  }

  /** Waits until the other programs have the present members. */
  async inStep(): Promise<void> {
    try {
      await until(
        "plug-in in step",
        () => this.#report().every((each) => each.in_step),
      );
    } catch (cause) {
      const text = [JSON.stringify(this.host.report()), ...this.log].join("\n");
      throw new Error(`Never in step: ${text}`, { cause });
    }
  }

  /** Waits until the other program of the first one says that it has the present members. */
  async verified(): Promise<void> {
    await this.inStep();
    await until("the look", () => this.status.verified === true);
  }

  /**
   * Waits until a cycle fails.
   *
   * @returns the reason
   */
  async failure(): Promise<string> {
    await until("a failure", () => this.status.error !== null);
    return this.status.error?.text ?? "";
  }

  /** Why the plug-ins have not followed the drain of these members, or its end. */
  async lag(
    nodes: Iterable<string>,
    isDraining: boolean,
  ): Promise<string | undefined> {
    return (await this.host.drainVerdict(new Set(nodes), isDraining)).lag;
  }

  /** Waits as `drain -wait` does, until the plug-ins confirm the change or name an obstacle. */
  async verdict(node: string, isDraining = true): Promise<DrainVerdict> {
    let last: DrainVerdict | undefined;
    try {
      await until("a verdict", async () => {
        last = await this.host.drainVerdict(new Set([node]), isDraining);
        return last.lag === undefined || last.obstacle !== undefined;
      });
    } catch (cause) {
      throw new Error(`No verdict: ${last?.lag}`, { cause });
    }
    return last as DrainVerdict;
  }

  /** Returns the warnings about interference that have appeared since the last call. */
  takeInterference(): string[] {
    this.#report();
    const found = [...this.#warnings].filter((text) => INTERFERENCE.test(text));
    this.#warnings.clear();
    return found;
  }

  #report(): readonly RpcPlugin[] {
    const report = this.host.report();
    for (const { warnings = [] } of report) {
      for (const text of warnings) this.#warnings.add(text);
    }
    return report;
  }

  /**
   * Ends the plug-in as a shutdown of the agent does. A warning about interference that the test
   * has not taken is a false alarm, and fails the test.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#report();
    await this.host.replace([]);
    assert.deepEqual(this.takeInterference(), []);
  }
}
