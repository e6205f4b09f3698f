/**
 * Finds the absent agents whose plug-ins enforce drains. Their load balancers probably still run,
 * with the old lists.
 *
 * Each agent announces with its tags whether it has such a plug-in (`Member.hasBalancer`), and the
 * members remember that while it is down. The command's own agent decides who is absent. It may have
 * joined after a load balancer went down, so the other agents' reports count for the members that it
 * does not list.
 */

import { askProgress, type Progress } from "../questions.ts";
import {
  aliveIn,
  ask,
  type BalancerQueries,
  fetchMarks,
  type Listed,
} from "./cluster.ts";

export class AbsentBalancers {
  /** `Member.hasBalancer` of the members for which it is known. */
  readonly #marks = new Map<string, boolean>();
  /** The absent members about which the informants were asked. */
  readonly #asked = new Set<string>();
  /** For each agent that has answered, the absent load balancers that it knew of at its last answer. */
  readonly #reports = new Map<string, readonly string[]>();

  constructor(
    private readonly cluster: BalancerQueries,
    private readonly ignored: ReadonlySet<string>,
  ) {}

  noteAnswer(agent: string, { balancers, absent = [] }: Progress): void {
    if (balancers > 0) this.#marks.set(agent, true);
    else this.#marks.delete(agent);
    this.#reports.set(agent, absent);
    for (const name of absent) this.#marks.set(name, true);
  }

  /** Returns the sorted names of the absent load balancers that are not ignored. */
  async names(members: Listed): Promise<string[]> {
    const gone = members.filter(({ status }) => status !== "alive");
    const marks = await this.marksOf(gone.map(({ name }) => name));
    const { left = [], others = [] } = Object.groupBy(
      gone.filter(({ name }) => marks.get(name)),
      ({ status }) => status === "left" ? "left" : "others",
    );
    return [
      ...others.map(({ name }) => name),
      ...await this.cluster.recentlyLeft(left.map(({ name }) => name)),
      ...await this.#unlisted(members),
    ].filter((name) => !this.ignored.has(name)).sort();
  }

  /** Finds out what absent members have announced. A member is missing if no agent knows. */
  async marksOf(
    absent: readonly string[],
  ): Promise<ReadonlyMap<string, boolean>> {
    const unknown = absent.filter((name) =>
      !this.#marks.has(name) && !this.#asked.has(name)
    );
    if (unknown.length === 0 || this.#reports.size === 0) return this.#marks;
    const alive = new Set(aliveIn(await this.cluster.members()));
    const informants = [...this.#reports.keys()]
      .filter((name) => alive.has(name));
    const answers = await fetchMarks(this.cluster, unknown, informants, 3);
    for (const { withBalancer, withoutLists } of answers) {
      for (const name of withBalancer) this.#marks.set(name, true);
      for (const name of withoutLists) this.#marks.getOrInsert(name, false);
    }
    // The command's agent may have been down when such a member was forced to leave.
    for (const name of answers.flatMap(({ gone }) => gone)) {
      this.#marks.set(name, false);
    }
    if (answers.length > 0) {
      for (const name of unknown) this.#asked.add(name);
    }
    return this.#marks;
  }

  /**
   * Returns the absent load balancers that only other agents know. Those agents are asked again,
   * because they may not have heard yet that a member was forgotten.
   */
  async #unlisted(members: Listed): Promise<string[]> {
    const listed = new Set(members.map(({ name }) => name));
    const isUnlisted = (name: string) =>
      !listed.has(name) && !this.ignored.has(name);
    const alive = new Set(aliveIn(members));
    const reporters = () =>
      [...this.#reports].filter(([agent, names]) =>
        alive.has(agent) && names.some(isUnlisted)
      );
    const targets = reporters().map(([agent]) => agent);
    if (targets.length === 0) return [];
    const { answers } = await ask(this.cluster, askProgress(), {
      targets,
      broadcast: "ifMany",
    });
    for (const [agent, answer] of answers) this.noteAnswer(agent, answer);
    const names = reporters().flatMap(([, names]) => names.filter(isUnlisted));
    return [...new Set(names)];
  }
}
