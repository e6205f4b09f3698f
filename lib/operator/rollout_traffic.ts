/**
 * Looks after the traffic during a rollout: chooses waves that leave a server, and waits for
 * load balancers.
 *
 * | The rollout          | A wave that would leave no server                                  |
 * | -------------------- | ------------------------------------------------------------------ |
 * | drains               | gets smaller; if that does not help, the rollout stops             |
 * | does not drain       | gets smaller, unless all are to go at once; otherwise it warns     |
 * | is forced            | runs as planned, with a warning                                    |
 * | brings a config      | runs as planned: plug-ins check a file, and go back by themselves  |
 *
 * Without a drain, we cannot know whether the handlers stop the service, so nothing is refused.
 *
 * Not for: the rules of a wave (`rollout_waves.ts`), and running it (`steering.ts`).
 */

import { formatDuration } from "../kit/duration.ts";
import { shortList } from "../kit/visible.ts";
import { pushedNameOf } from "../parts/pushed_files/file_reference.ts";
import type { RolloutAnswer } from "../parts/rollout/messages.ts";
import { batchSize } from "../parts/rollout/waves.ts";
import { healthOf, type ViewMember } from "../views/member.ts";
import { Balancers, type NeededServer } from "./balancers.ts";
import { pollUntilClear } from "./polling.ts";
import { awayOthers, missedMembers, takeCensus } from "./rollout_away.ts";
import type { RolloutCluster } from "./rollout_cluster.ts";
import {
  LastServerError,
  type Rollout,
  RolloutError,
  statusList,
} from "./rollout_state.ts";
import { type Census, Roles, type Wave } from "./rollout_waves.ts";

/** Longest wait until all load balancers have a drain, or its end, ms. */
const BALANCERS_MS = 60_000;
/** Longest wait for another server before a rollout stops, ms. Its agent may be restarting. */
const OTHER_SERVER_MS = 10_000;
/** Time for which a check must stay critical after a deploy until the member has failed, ms. */
const CRITICAL_MS = 20_000;

export class RolloutTraffic {
  readonly #balancers: Balancers;
  readonly #isConfig: boolean;
  #census: Census = { members: [], matching: new Set() };
  /** Members that were drained before their wave began. */
  #drainedBefore: ReadonlySet<string> = new Set();
  /** What `missed` gave at the beginning. */
  missedAtFirst: ReadonlyMap<string, string> = new Map();
  /** By name, the statuses of members that may have load balancers, and were away. */
  readonly unconfirmed = new Map<string, string>();

  /** @param warn gets a sentence without its period */
  constructor(
    private readonly cluster: RolloutCluster,
    private readonly rollout: Rollout,
    private readonly isForced: boolean,
    private readonly warn: (text: string) => void,
  ) {
    this.#isConfig = pushedNameOf(rollout.plan.name) !== undefined;
    this.#balancers = new Balancers(
      cluster,
      (agent) => !isForced && !rollout.members.has(agent),
    );
  }

  get #drains(): boolean {
    return this.rollout.plan.drainMs !== undefined;
  }

  /** Names the members that are away, and finds the load balancers before anybody is drained. */
  async begin(): Promise<void> {
    this.missedAtFirst = await this.missed();
    if (this.missedAtFirst.size > 0) {
      this.warn(`away, and not deployed: ${statusList(this.missedAtFirst)}`);
    }
    if (!this.#drains) return;
    this.#warnOfAwayBalancers();
    await this.awaitReturn([]);
  }

  /** See `missedMembers`. `serf config push` names them by itself. */
  async missed(): Promise<ReadonlyMap<string, string>> {
    if (this.#isConfig) return new Map();
    const { members } = this.rollout;
    const unlisted = (await this.cluster.unlisted()).filter((name) =>
      !members.has(name)
    );
    return new Map([
      ...missedMembers(await this.#refreshCensus(), members),
      ...unlisted.map((name) => [name, "unknown"] as const),
    ]);
  }

  wasDrained(node: string): boolean {
    return this.#drainedBefore.has(node);
  }

  /**
   * @returns at least one member
   * @throws {LastServerError} if only last servers are waiting
   */
  async nextWave(waiting: readonly string[]): Promise<readonly string[]> {
    const { plan: { batch, canary, total }, members } = this.rollout;
    // The total is that of the beginning, so that a resumed rollout has equal waves.
    const all = total ?? members.size;
    const size = batchSize(batch, all);
    const candidates = waiting.includes(canary) ? [canary] : waiting;
    let nodes: readonly string[] = [];
    const obstacle = await pollUntilClear(OTHER_SERVER_MS, async () => {
      const roles = new Roles(await this.#refreshCensus());
      const lists = new Map<string, string>();
      const wave = await this.#choose(roles, candidates, size, all, lists);
      const [first] = wave.deferred;
      if (wave.nodes.length === 0 && first !== undefined) {
        const list = lists.get(first) ?? roleText(roles.roleOf(first));
        return `${first} is the last server${list} that gets traffic`;
      }
      for (const node of wave.last) this.#warnOfLast(roles, node);
      nodes = wave.nodes;
      return undefined;
    }, this.cluster);
    if (obstacle !== undefined) {
      throw new LastServerError(`Stopped, because ${obstacle}`);
    }
    const drained = this.#census.members.filter(isDrained);
    this.#drainedBefore = new Set(drained.map(({ name }) => name));
    if (this.#drains) this.#warnOfAwayBalancers();
    return nodes;
  }

  /**
   * Looks whether the other servers are still there.
   *
   * @param drained members of a wave whose handlers have not begun
   * @throws {LastServerError} if the wave must give its drain back
   */
  async requireOthers(drained: readonly string[]): Promise<void> {
    const ours = drained.filter((node) => !this.wasDrained(node));
    if (ours.length === 0 || this.isForced) return;
    const roles = new Roles(await this.#refreshCensus());
    this.#warnOfAwayBalancers();
    const stop = (node: string, list: string) =>
      new LastServerError(
        `Stopped, because no other server${list} gets traffic any more, ` +
          `so ${node} is needed`,
      );
    const node = roles.missedServer(ours);
    if (node !== undefined) throw stop(node, roleText(roles.roleOf(node)));
    const needed = await this.#balancers
      .neededServer(ours.filter((node) => !roles.isSingle(node)), true);
    if (needed !== undefined) throw stop(needed.node, listText(needed));
  }

  /** See `Balancers.check`. */
  drainCheck(): (nodes: readonly string[]) => Promise<string | undefined> {
    return this.#balancers.check(true);
  }

  /** Waits until all load balancers use deployed members again, unless these stay drained. */
  async awaitReturn(nodes: readonly string[]): Promise<void> {
    const check = this.#balancers.check(false);
    await this.awaitBalancers(async () => {
      const alive = await this.#alive(nodes);
      const answers = await this.#askAbout(alive.filter(isDrained));
      const unheard = [...answers].find(([, each]) => each.isDrained === false);
      if (unheard !== undefined) {
        return `this agent has not heard that the drain of ${
          unheard[0]
        } has ended`;
      }
      const names = alive.map(({ name }) => name);
      return await check(names.filter((name) => !answers.get(name)?.isDrained));
    });
  }

  /** @param lateText looks once; gives the reason to wait, if there is one */
  async awaitBalancers(
    lateText: () => Promise<string | undefined>,
  ): Promise<void> {
    const text = await pollUntilClear(BALANCERS_MS, lateText, this.cluster);
    if (text === undefined) return;
    const limit = formatDuration(BALANCERS_MS);
    throw new RolloutError(`Stopped after ${limit}, because ${text}`);
  }

  /**
   * Finds deployed members whose checks fail. A release may break after its first check, and
   * agents of earlier releases end their drain without one.
   *
   * @returns why, by name
   */
  async unhealthy(
    nodes: readonly string[],
  ): Promise<ReadonlyMap<string, string>> {
    let pending = nodes;
    return await pollUntilClear(CRITICAL_MS, async () => {
      const critical = (await this.#alive(pending)).filter((member) =>
        !isDrained(member) && healthOf(member).state === "critical"
      );
      // Others still go by a check that passes again, if it has failed often.
      const answers = await this.#askAbout(critical);
      const failing = critical
        .filter(({ name }) => answers.get(name)?.isHealthy !== true);
      pending = failing.map(({ name }) => name);
      if (failing.length === 0) return undefined;
      return new Map(failing.map((member) => {
        const checks = healthOf(member).checks.join(", ");
        return [member.name, `its check ${checks} fails since its deploy`];
      }));
    }, this.cluster) ?? new Map();
  }

  /** @param lists gets the servers that the list of a plug-in needs, with words for that list */
  async #choose(
    roles: Roles,
    candidates: readonly string[],
    size: number,
    total: number,
    lists: Map<string, string>,
  ): Promise<Wave> {
    const isAtOnce = !this.#drains && size === total;
    const mayTakeLast = this.isForced || this.#isConfig || isAtOnce;
    const { down } = this.#balancers;
    while (true) {
      const kept = new Set(lists.keys());
      const wave = roles.nextWave(candidates, {
        size,
        mayTakeLast,
        kept,
        down,
      });
      if (!this.#drains && wave.nodes.length === 0) {
        return roles.nextWave(candidates, { size, mayTakeLast: true });
      }
      if (!this.#drains || mayTakeLast) return wave;
      // A plug-in may follow a part of a role, such as that in one data centre.
      const needed = await this.#balancers
        .neededServer(
          wave.nodes.filter((node) => !roles.isSingle(node)),
          false,
        );
      if (needed === undefined) return wave;
      lists.set(needed.node, listText(needed));
    }
  }

  #warnOfLast(roles: Roles, node: string): void {
    const role = roles.roleOf(node);
    if (this.#isConfig || role === "" && !this.#drains) return;
    this.warn(
      this.#drains
        ? `no server${roleText(role)} gets traffic while ${node} is drained`
        : `if the handler stops the service, the wave with ${node} leaves ` +
          `no server${roleText(role)}`,
    );
  }

  #warnOfAwayBalancers(): void {
    const fresh = new Map(
      [...awayOthers(this.#census)].filter(([name]) =>
        !this.unconfirmed.has(name) && !this.#balancers.hasNoLists(name)
      ),
    );
    if (fresh.size === 0) return;
    for (const [name, status] of fresh) this.unconfirmed.set(name, status);
    this.warn(
      `a load balancer at ${shortList([...fresh.keys()])} would not hear ` +
        "of drains, because its agent is away",
    );
  }

  async #refreshCensus(): Promise<Census> {
    const { where } = this.rollout.plan;
    return this.#census = await takeCensus(this.cluster, where);
  }

  async #alive(nodes: readonly string[]): Promise<readonly ViewMember[]> {
    if (nodes.length === 0) return [];
    const names = new Set(nodes);
    return (await this.cluster.members())
      .filter(({ name, status }) => status === "alive" && names.has(name));
  }

  /** Asks members themselves, since their tags reach us late. */
  async #askAbout(
    members: readonly ViewMember[],
  ): Promise<ReadonlyMap<string, RolloutAnswer>> {
    if (members.length === 0) return new Map();
    const { answers } = await this.cluster.ask(
      { do: "recall", id: this.rollout.id, nodes: [] },
      { of: members.map(({ name }) => name) },
    );
    return answers;
  }
}

function isDrained({ service }: ViewMember): boolean {
  return service.isDraining;
}

/** To follow the word "server". */
function listText({ plugin, agent }: NeededServer): string {
  return ` of plug-in ${plugin} at ${agent}`;
}

/** To follow the word "server". */
function roleText(role: string): string {
  return role === "" ? "" : ` of role ${role}`;
}
