/**
 * How much harm do the lists do, in both directions? Plays seeded operations against
 * the real views, and compares the list with the truth.
 *
 *     deno task sim:traffic [--runs 2000] [--seed 1] [--kind tcp] [--against CHECKOUT]
 *
 * `--against` adds the views of another checkout, and names the seeds at which ours
 * are worst in comparison. `--runs 1` tells the story of a seed.
 */

import { parseArgs } from "node:util";
import { tempFolder } from "../../test/tools/folder.ts";
import { loadViews } from "./balancer.ts";
import { operationOf } from "./operations.ts";
import { play, type Result } from "./play.ts";
import { SITUATIONS, worldOf } from "./situations.ts";
import { SERVICE_KINDS } from "./world.ts";

const COLUMNS = ["dead", "wrong", "sick", "short", "none", "dials"] as const;
const WORST_SHOWN = 5;

const text = { type: "string" } as const;
const { values } = parseArgs({
  args: Deno.args,
  options: { runs: text, seed: text, kind: text, against: text },
});
const [runs, firstSeed] = [
  Number(values.runs ?? 2_000),
  Number(values.seed ?? 1),
];
const kinds = SERVICE_KINDS.filter((kind) => kind === (values.kind ?? kind));
if (
  ![runs, firstSeed].every(Number.isSafeInteger) || runs < 1 ||
  kinds.length === 0
) {
  console.error(
    `error: --runs and --seed take whole numbers, and --kind one of ${
      SERVICE_KINDS.join(", ")
    }`,
  );
  Deno.exit(2);
}

using folder = tempFolder({});
const serversPath = `${folder.path}/servers`;
const sides = new Map([["this checkout", await loadViews()]]);
if (values.against !== undefined) {
  sides.set("the other", await loadViews(values.against));
}

const printRow = (...cells: string[]) =>
  console.log(`| ${cells.join(" | ")} |`);
const harmOf = ({ dead, wrong, sick, short }: Result) =>
  dead + wrong + sick + short;
const notes: string[] = [];

console.log(
  `Mean of ${runs} operations; harm in seconds of the whole traffic\n`,
);
printRow("service", "views", ...COLUMNS);
printRow("---", "---", ...COLUMNS.map(() => "---"));
for (const kind of kinds) {
  const all: Result[][] = [];
  for (const [side, views] of sides) {
    const results: Result[] = [];
    for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
      results.push(
        await play(operationOf(seed, kind).world, views, { serversPath }),
      );
    }
    const means = COLUMNS.map((column) =>
      results.reduce((sum, each) => sum + each[column], 0) / runs
    );
    printRow(kind, side, ...means.map((mean) => mean.toFixed(1)));
    all.push(results);
  }
  const [ours = [], theirs] = all;
  if (theirs === undefined) continue;
  const worse = ours.map((each, i) => ({
    seed: firstSeed + i,
    byS: Math.round(harmOf(each) - harmOf(theirs[i] as Result)),
  })).sort((a, b) => b.byS - a.byS);
  notes.push(
    `${kind}: by over a minute, ours are worse in ${
      worse.filter(({ byS }) => byS > 60).length
    } ` +
      `operations and better in ${
        worse.filter(({ byS }) => byS < -60).length
      }. Worst seeds: ` +
      worse.slice(0, WORST_SHOWN).map(({ seed, byS }) => `${seed} (${byS} s)`)
        .join(", "),
  );
}
for (const [side, views] of sides) {
  let right = 0;
  for (const each of SITUATIONS) {
    const { list } = await play(worldOf(each), views, {
      serversPath,
      endS: each.atS,
    });
    if (list === each.right) right++;
  }
  notes.push(`${side}: right in ${right} of ${SITUATIONS.length} situations`);
}
if (runs === 1) notes.push(...operationOf(firstSeed, "tcp").story);
console.log(`\n${notes.join("\n")}`);
