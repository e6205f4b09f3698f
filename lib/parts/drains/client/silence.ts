/**
 * Decides whether a command may go on without a member that has not answered. Silence says nothing,
 * because a slow agent of ours and HashiCorp's agent both send only an ack. The member's tags decide.
 * Our agents mark them (`lib/wire/serf_tags.ts`), and any agent that has answered can read the marks.
 *
 * | The member                                       | Is                     | The command       |
 * | ------------------------------------------------ | ---------------------- | ----------------- |
 * | has room for a mark, but none; or it is embedded | foreign                | expects no answer |
 * | announces that it has no server lists            | ours, without lists    | drains without it |
 * | has any other tags, or no agent can read them    | possibly ours and slow | waits, then fails |
 */

import { shortList } from "../../../kit/visible.ts";
import { type BalancerQueries, fetchMarks } from "./cluster.ts";

/** The agents that have answered, the quickest first. */
type Informants = ReadonlyMap<
  string,
  { readonly capability?: number | undefined }
>;

/** Sorts silent members by the table. Those of its last row are in neither set. */
export async function explainSilence(
  cluster: Pick<BalancerQueries, "ask">,
  silent: readonly string[],
  informants: Informants,
): Promise<Readonly<Record<"foreign" | "withoutLists", ReadonlySet<string>>>> {
  const able = ableIn(informants);
  const targets = able.length > 0 ? able : [...informants.keys()];
  const answers = await fetchMarks(cluster, silent, targets);
  // An agent may not have heard yet of a new plug-in.
  const balancers = new Set(answers.flatMap((each) => each.withBalancer));
  const marked = (mark: "foreign" | "withoutLists") =>
    new Set(answers.flatMap((each) => each[mark] ?? [])).difference(balancers);
  return { foreign: marked("foreign"), withoutLists: marked("withoutLists") };
}

/** Says that these members do not answer, in a clause. */
export function silenceText(
  silent: readonly string[],
  informants: Informants,
): string {
  return `${shortList(silent)} ${
    silent.length === 1 ? "does" : "do"
  } not answer` +
    (ableIn(informants).length > 0
      ? ""
      : ", and it takes an agent of 0.4.0 or later to recognize HashiCorp's");
}

function ableIn(informants: Informants): string[] {
  return informants.entries().filter(([, { capability }]) => capability)
    .map(([agent]) => agent).toArray();
}
