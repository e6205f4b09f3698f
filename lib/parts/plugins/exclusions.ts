/**
 * Finds an exclusion in `where` that is written wrongly, such as `"name!": "web2,web3"`. It would
 * give traffic or files to just the members that it was meant to exclude, so the plug-in stops.
 *
 * A value may have a comma or a space, so only the members show such a mistake: the condition
 * matches none of them, but a usual correction matches a selected one (`selection_advice.ts`).
 */

import {
  conditionProblemText,
  conditionText,
} from "../../selection/conditions.ts";
import {
  type Condition,
  conditionsOf,
  type Selectable,
  type Selection,
  selectMembers,
  valueOf,
} from "../../selection/selection.ts";
import { PluginError } from "./plugin.ts";

/** Matches words with `|` between them. They need no correction, so most agents load no compiler. */
const WORDS = /^[\w.|()?:-]*$/;
/** Matches syntax that only the author of a regular expression writes, so it is meant as one. */
const DELIBERATE = /[[\\{^$]|[.)][*+?]/;

export class ExclusionCheck {
  readonly #conditions: readonly Condition[];
  /** The exclusions that have not matched a member yet. One that has is no mistake. */
  #unproven: readonly Condition[];
  readonly #members: () => readonly Selectable[];
  /** The index of the view in which nothing was wrong. */
  #goodIndex: string | undefined;

  /** @param members returns all members of the cluster */
  constructor(where: Selection, members: () => readonly Selectable[]) {
    this.#conditions = conditionsOf(where);
    this.#unproven = this.#conditions.filter(({ isNegated, expression }) =>
      isNegated && !WORDS.test(expression) && !DELIBERATE.test(expression)
    );
    this.#members = members;
  }

  /** Whether `errorAt` has anything to look at. */
  get isNeeded(): boolean {
    return this.#unproven.length > 0;
  }

  /** @param index that of the plug-in's view, which a member enters if it is not excluded */
  async errorAt(index: string): Promise<PluginError | undefined> {
    if (index === this.#goodIndex) return undefined;
    const { compileExpression: compile } = await import(
      "../../selection/re2.ts"
    );
    const { correctionOf } = await import(
      "../../selection/selection_advice.ts"
    );
    const members = this.#members();
    this.#unproven = this.#unproven.filter((each) =>
      selectMembers(members, [{ ...each, isNegated: false }], compile)
        .length === 0
    );
    const selected = selectMembers(members, this.#conditions, compile);
    for (const condition of this.#unproven) {
      const { key, expression } = condition;
      const mayBeValue = expression.includes(",") &&
        members.some((each) => valueOf(each, key).includes(","));
      const remedy = mayBeValue
        ? undefined
        : correctionOf(condition, { members: selected, compile });
      if (remedy === undefined) continue;
      const problem = `In "where", ${
        conditionText(condition)
      } excludes no member`;
      return new PluginError(conditionProblemText({ problem, remedy }), {
        next:
          "It changes nothing until you correct that, and run 'serf reload'",
      });
    }
    this.#goodIndex = index;
    return undefined;
  }
}
