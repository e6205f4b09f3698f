/**
 * Compares the descriptors and processes of an agent before and after the stutter.
 *
 * A running check holds some of both. So the count before is the lowest of many, and afterwards
 * it is enough that one count is as low.
 */

import { pause, untilTrue } from "../../../test/tools/until.ts";
import { procText } from "../children.ts";
import type { Agent } from "./agent.ts";

const COUNTS = 15;
const COUNT_EVERY_MS = 130;
/** The runtime opens a few descriptors at their first use, and keeps them. */
const SPARE_DESCRIPTORS = 3;

export type Usage = Readonly<Record<"descriptors" | "children", number>>;

export async function lowestUsage(agent: Agent): Promise<Usage> {
  let [descriptors, children] = [Infinity, Infinity];
  for (let i = 0; i < COUNTS; i++) {
    descriptors = Math.min(descriptors, descriptorsOf(agent).length);
    children = Math.min(children, processesOf(agent).length);
    await pause(COUNT_EVERY_MS);
  }
  return { descriptors, children };
}

/** @throws {Error} with a list of what the agent holds, if it keeps more than before */
export async function expectNoLeak(agent: Agent, before: Usage): Promise<void> {
  const limits = [
    ["descriptors", descriptorsOf, before.descriptors + SPARE_DESCRIPTORS],
    ["children", processesOf, before.children],
  ] as const;
  for (const [kind, list, limit] of limits) {
    await untilTrue(`${agent.name} has at most ${limit} ${kind}`, () => {
      const held = list(agent);
      return held.length <= limit || held;
    }, { everyMs: COUNT_EVERY_MS });
  }
}

/** What each open descriptor refers to. */
function descriptorsOf({ pid }: Agent): string[] {
  return [...Deno.readDirSync(`/proc/${pid}/fd`)].flatMap(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/${pid}/fd/${name}`);
    } catch {
      // It has just been closed.
      return [];
    }
  });
}

/** The id, name, state and parent of each process. */
function processesOf({ children }: Agent): string[] {
  return children.map((child) =>
    /^.*\) \S \d+/.exec(procText(child, "stat"))?.[0] ?? String(child)
  );
}
