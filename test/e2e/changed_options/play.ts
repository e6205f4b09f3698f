/**
 * Plays the rows of the table. Two agents follow the same members, each with its own program:
 *
 *     changed   start with A ──▶ reload with B ──▶ follow the advice ──┬─▶ web1 moves ──┐
 *                     ≠                                                =                =
 *     fresh     start with B ──────────────────────────────────────────┴─▶ web1 moves ──┘
 *
 * An effect is what the program serves, and what the status says. It counts only when the plug-in is
 * in step and the program has the current address of web1. So two programs that have not started, or
 * have not seen the move, cannot pass as equal.
 */

import assert from "node:assert/strict";
import type { RpcPlugin } from "../../../lib/rpc/protocol.ts";
import { Cluster } from "../../tools/e2e/harness.ts";
import { lacks, lacksMoreLoopbacks } from "../../tools/programs.ts";
import { testAtOnce } from "../../tools/steps.ts";
import { untilTrue } from "../../tools/until.ts";
import { Members } from "./members.ts";
import { type Advice, labelOf, type Row, type Target } from "./row.ts";
import { type Options, Site } from "./site.ts";

/** A look may start processes. What gossip misses comes with an exchange of state, every 30 s. */
const WAIT = { everyMs: 200, withinMs: 120_000 };

/** Defines a test for each kind, with a step for each row. */
export function testRows(targets: readonly Target[]): void {
  for (const target of targets) {
    const ignore = lacks(...target.programs) || lacksMoreLoopbacks();
    testAtOnce(
      `${target.entry.use}: a changed option acts like a fresh start, or says what is missing`,
      target.rows.map((row) => ({
        name: titleOf(row),
        ignore,
        fn: () => play(target, row),
      })),
    );
  }
}

async function play(target: Target, row: Row): Promise<void> {
  await using cluster = new Cluster();
  await using members = new Members(cluster);
  await using changed = new Site("changed", entryOf(target, row, "a"));
  await using fresh = new Site("fresh", entryOf(target, row, "b"));

  const eventually = <T>(what: string, attempt: () => Promise<T>) =>
    untilPasses(cluster, what, attempt);
  const effectAt = (site: Site, value: "a" | "b") =>
    settledEffect(target, site, {
      address: members.address,
      error: row.errors?.[value],
    });
  const compare = async () =>
    assert.deepEqual(await effectAt(changed, "b"), await effectAt(fresh, "b"));
  const take = async ({ from, follow }: Advice, reloadOutput = "") => {
    if (from !== "manual") {
      await eventually("the agent says what is missing", async () => {
        const messages = [reloadOutput, ...messagesOf(await changed.status())];
        assert.match(messages.join("\n"), from);
      });
    }
    await follow(changed, members);
  };

  await members.start();
  for (const site of [changed, fresh]) {
    await target.start?.(site);
    await site.startAgent(cluster, members.seeds);
    await target.finishSetUp?.(site);
  }
  await target.publish?.(fresh, members.address);
  let withA = await eventually("A has settled", () => effectAt(changed, "a"));
  if (row.delaysChanges) {
    await members.move();
    await eventually("B follows the move", () => effectAt(fresh, "b"));
    withA = await eventually("A delays the move", async () => {
      const status = await changed.status();
      assert.equal(status.in_step, false);
      return effectOf(changed, status, await target.look(changed));
    });
    assert.ok(!`${withA}`.includes(members.address), "A delays nothing");
  }

  const output = await changed.reload(entryOf(target, row, "b"));
  for (const advice of row.advice ?? []) await take(advice, output);

  const withB = await eventually("B has settled", () => effectAt(fresh, "b"));
  assert.notDeepEqual(withA, withB, `A and B look alike: ${withA.join("\n")}`);
  if (row.showsAtNextWrite) {
    await eventually("the change has settled", () => effectAt(changed, "b"));
  } else {
    await eventually("the change equals a fresh start", compare);
  }

  await members.move();
  await target.publish?.(fresh, members.address);
  if (row.adviceAfterMove) await take(row.adviceAfterMove);
  await eventually("both are equal after a member change", compare);
}

function entryOf(target: Target, row: Row, value: "a" | "b"): Options {
  return {
    where: { role: "web" },
    ...target.entry,
    ...row.others,
    ...(value === "b" && row.requiredByB),
    [row.option]: row[value],
  };
}

/**
 * @param expected.address that of web1
 * @param expected.error the plug-in's error, if it cannot be in step
 * @throws {Error} while the plug-in or its program is still at work
 */
async function settledEffect(
  target: Target,
  site: Site,
  expected: { readonly address: string; readonly error: RegExp | undefined },
): Promise<string[]> {
  const settledStatus = async () => {
    const status = await site.status();
    if (expected.error) assert.match(`${status.error?.text}`, expected.error);
    else assert.ok(status.in_step, JSON.stringify(status));
    return status;
  };
  const before = await settledStatus();
  const served = await target.look(site);
  assert.ok(
    served.some((line) => line.includes(expected.address)),
    `The program lacks ${expected.address}: ${served.join("\n")}`,
  );
  const after = await settledStatus();
  assert.deepEqual(after.last_change, before.last_change);
  return effectOf(site, after, served);
}

function effectOf(
  site: Site,
  status: RpcPlugin,
  served: readonly string[],
): string[] {
  return [
    ...served,
    `last labelled command: ${site.lines("$DIR/commands").at(-1)}`,
    `plug-in ${status.name}`,
    ...messagesOf(status),
  ].map((line) => site.withPlaceholders(line));
}

function messagesOf({ error, warnings = [] }: RpcPlugin): readonly string[] {
  return error === null ? warnings : [error.text, ...warnings];
}

/** Repeats an attempt until it does not throw, and returns its result. */
async function untilPasses<T>(
  cluster: Cluster,
  what: string,
  attempt: () => Promise<T>,
): Promise<T> {
  let result: T | undefined;
  await untilTrue(what, async () => {
    result = await attempt();
    return true;
  }, { ...WAIT, explain: () => cluster.dump() });
  return result as T;
}

function titleOf({ option, a, b, others }: Row): string {
  const change = `${option}: ${valueText(a)} to ${valueText(b)}`;
  return others ? `${change}, with ${JSON.stringify(others)}` : change;
}

function valueText(value: unknown): string {
  const text = JSON.stringify(value) ?? "the default";
  const label = labelOf(value);
  return label === undefined ? text : `command ${label}`;
}
