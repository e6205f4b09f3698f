/** What `serf drain` and `serf rollout` share about load balancers: a flag, advice and JSON. */

import type { JsonValue } from "../../lib/kit/json_writer.ts";
import {
  inlineCommand,
  shellOperand,
  shellWord,
} from "../../lib/kit/shell_words.ts";
import { oneLine } from "../../lib/kit/visible.ts";
import type { BalancerWait } from "../../lib/parts/drains/client/verdict.ts";
import type { Coverage } from "../../lib/parts/drains/client/wording.ts";
import { type Flag, listFlag } from "./flags.ts";

export function ignoreBalancerFlag(): Flag<readonly string[]> {
  return listFlag(`ignore-balancer=NODE
    Go on without the load balancer of this member, such as a
    standby, or one whose machine is down. Can be repeated.`);
}

/** Writes `-ignore-balancer` for each agent, so that it can be pasted. */
export function ignoreFlags(agents: readonly string[]): string[] {
  return agents.map((agent) =>
    oneLine(`-ignore-balancer=${shellWord(agent, Deno.build.os)}`)
  );
}

/**
 * Says how to get past the load balancers that a command has waited for in vain.
 *
 * @param wayOn names the flags or the command that go on without these agents
 */
export function balancerAdvice(
  { agents = [], areAbsent }: Pick<BalancerWait, "agents" | "areAbsent">,
  wayOn: (agents: readonly string[]) => string,
): string {
  const [first, second] = agents;
  if (first === undefined) return "";
  const who = second === undefined ? oneLine(first) : "one of them";
  const forceLeave = `serf force-leave ${
    second === undefined ? shellOperand(first, Deno.build.os) : "NODE"
  }`;
  return (second === undefined
    ? `If no requests go through ${who}, ${wayOn(agents)} goes on without it\n`
    : `If no requests go through them, ${
      wayOn(agents)
    } goes on without them\n`) +
    (areAbsent
      ? `If ${who} will not return, run ${inlineCommand(forceLeave)}\n`
      : "");
}

export function coverageJson(
  { lists, unmanaged, ignored }: Coverage,
): Readonly<Record<string, JsonValue>> {
  const json = (all: Coverage["lists"]) =>
    all.map(({ agent, name }) => ({ agent, name }));
  return { lists: json(lists), unmanaged: json(unmanaged), ignored };
}
