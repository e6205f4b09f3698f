/** Runs situations with both programs, for as many rounds as `evaluation.ts` requires. */

import { commandIn } from "../../../test/tools/serf.ts";
import { playInSandbox } from "./job.ts";
import type { Situation } from "./situation.ts";
import { needsAnotherRound, type Round, type Row } from "./evaluation.ts";

export interface Options {
  /** How many situations are played side by side. Each has about eight agents. */
  readonly atOnce: number;
  /** Gets a directory for each run, with the logs of its agents. */
  readonly folder: string;
  /** Called when a situation is done. */
  readonly onRow?: (row: Row) => void;
}

/**
 * Compares the program in SERF_UNDER_TEST with HashiCorp's: `serf`, or SERF_ORACLE. Ours must
 * have been started before, so that it is unpacked.
 *
 * @returns a row for each situation, in their order
 */
export async function compare(
  situations: readonly Situation[],
  { atOnce, folder, onRow }: Options,
): Promise<Row[]> {
  const rows: Row[] = [];
  const waiting = situations.entries();
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (const [i, situation] of waiting) {
      const row = await playRounds(situation, folder);
      rows[i] = row;
      onRow?.(row);
    }
  }));
  return rows;
}

async function playRounds(situation: Situation, folder: string): Promise<Row> {
  const commands = {
    ours: commandIn(Deno.env.get("SERF_UNDER_TEST")),
    hashicorp: commandIn(Deno.env.get("SERF_ORACLE") ?? "serf"),
  };
  const rounds: Round[] = [];
  const play = (kind: keyof Round) =>
    playInSandbox({
      situation: situation.name,
      programs: {
        tested: commands[kind],
        hashicorp: commands.hashicorp,
        isOurs: kind === "ours",
      },
      folder: `${folder}/${situation.name}/${rounds.length + 1}-${kind}`,
    });
  while (needsAnotherRound({ situation, rounds })) {
    const [ours, hashicorp] = await Promise.all([
      play("ours"),
      play("hashicorp"),
    ]);
    rounds.push({ ours, hashicorp });
  }
  return { situation, rounds };
}
