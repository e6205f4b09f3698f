/**
 * What the failing checks of members say, for Consul's clients.
 *
 * Only the members themselves know it, and are asked once for each change of their state. An
 * answer waits a moment for that, and is without the texts that come later.
 */

import type { FailedCheck } from "../../../views/failed_check.ts";
import { waitAtMost } from "../../../net/clock.ts";
import type { ViewMember } from "../../../views/member.ts";
import { WeakMemo } from "../weak_memo.ts";

/** Longest wait of an answer, ms. Members in one network need a few. */
const WAIT_MS = 100;

/** A member whose checks fail, with what they say. */
export interface ExplainedMember extends ViewMember {
  readonly failedChecks?: readonly FailedCheck[];
}

type Members = readonly ViewMember[];
type Explained = readonly ExplainedMember[];

/** Asks members for their failing checks. Those that do not answer may be missing. */
type Ask = (
  names: readonly string[],
) => Promise<ReadonlyMap<string, readonly FailedCheck[]>>;

export class CheckOutputs {
  /** By the members that were asked: when they have answered, or will not. */
  readonly #asked = new WeakMap<ViewMember, Promise<void>>();
  readonly #explained = new WeakMap<ViewMember, ExplainedMember>();
  /** Those of each list whose checks fail. Many clients wait for the same list. */
  readonly #failing = new WeakMemo<Members, Members>();
  /** The last form of each list, by the number of texts that were known then. */
  readonly #lists = new WeakMemo<Members, Explained, number>();
  #known = 0;

  /** @returns the same list if no check fails */
  async explain(members: Members, ask: Ask): Promise<Explained> {
    const failing = this.#failing.of(
      members,
      () =>
        members.filter(({ status, service, isUnreachable }) =>
          status === "alive" && !isUnreachable && service.checks.size > 0
        ),
    );
    if (failing.length === 0) return members;
    const isNew = (member: ViewMember) => !this.#asked.has(member);
    if (failing.some(isNew)) this.#askAll(failing.filter(isNew), ask);
    await waitAtMost(
      WAIT_MS,
      Promise.all(failing.map((member) => this.#asked.get(member))),
    );
    return this.#lists.of(
      members,
      () => members.map((each) => this.#explained.get(each) ?? each),
      this.#known,
    );
  }

  #askAll(members: Members, ask: Ask): void {
    const asking = ask(members.map(({ name }) => name)).then(
      (answers) => {
        for (const member of members) {
          const failedChecks = answers.get(member.name);
          if (failedChecks === undefined) continue;
          this.#explained.set(member, { ...member, failedChecks });
          this.#known++;
        }
      },
      () => {
        // The answer is complete without them.
      },
    );
    for (const member of members) this.#asked.set(member, asking);
  }
}
