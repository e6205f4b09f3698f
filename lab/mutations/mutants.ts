/**
 * Draws mutants with Stryker's instrumenter. It writes all mutants of a file into its code, each
 * behind a switch, so that one copy of the project serves all of them.
 */

import { join } from "node:path";
import { Random } from "../../lib/kit/random.ts";
import { evalWithPackage } from "../../test/tools/fetched.ts";

/** It brings all of Babel, so it is not in `deno.lock`. */
export const STRYKER = "@stryker-mutator/instrumenter@10.3.0";

/** What remains changes conditions, comparisons and statements. Most strings are only wording. */
const EXCLUDED = [
  "ArithmeticOperator",
  "ArrayDeclaration",
  "ArrowFunction",
  "AssignmentOperator",
  "MethodExpression",
  "ObjectLiteral",
  "OptionalChaining",
  "Regex",
  "StringLiteral",
  "UnaryOperator",
  "UpdateOperator",
];

/** Reads the files as JSON, and prints `Instrumented` or an error's text. The logger does nothing. */
const INSTRUMENT = `
  import { Instrumenter } from "npm:${STRYKER}";
  const logger = new Proxy({}, { get: () => () => false });
  const files = await new Response(Deno.stdin.readable).json();
  const options = { plugins: null, ignorers: [], excludedMutations: ${
    JSON.stringify(EXCLUDED)
  } };
  const result = new Instrumenter(logger).instrument(files, options);
  console.log(JSON.stringify(await result.catch((error) => error.message)));`;

interface Instrumented {
  readonly files: readonly {
    readonly name: string;
    readonly content: string;
  }[];
  readonly mutants: readonly {
    readonly id: string;
    readonly fileName: string;
    readonly location: { readonly start: Position; readonly end: Position };
    readonly replacement: string;
    readonly status?: "Ignored";
  }[];
}

export interface Mutant {
  /** The value of the switch that turns it on. */
  readonly id: string;
  readonly file: string;
  /** Both are counted from 1. */
  readonly line: number;
  readonly column: number;
  readonly original: string;
  readonly replacement: string;
}

interface Position {
  /** Both are counted from 0. */
  readonly line: number;
  readonly column: number;
}

/**
 * Draws among all mutants of the files with equal chances, and rewrites the files that have one.
 *
 * @param files relative to `folder`
 * @returns the mutants in the order of the code, and how many there were to draw from
 * @throws {SyntaxError} if a file cannot be parsed
 */
export async function drawMutants(
  folder: string,
  files: readonly string[],
  { count, seed }: { readonly count: number; readonly seed: number },
): Promise<{ readonly mutants: readonly Mutant[]; readonly total: number }> {
  const texts = new Map(
    files.map((name) => [name, Deno.readTextFileSync(join(folder, name))]),
  );
  const input = [...texts].map(([name, content]) => ({
    name,
    content,
    mutate: true,
  }));
  const instrumented: Instrumented | string = JSON.parse(
    await evalWithPackage(STRYKER, INSTRUMENT, JSON.stringify(input)),
  );
  if (typeof instrumented === "string") throw new SyntaxError(instrumented);
  const all = instrumented.mutants.filter(({ status }) => status !== "Ignored");
  new Random(seed).shuffle(all);
  const mutants = all.slice(0, count)
    .sort((a, b) => Number(a.id) - Number(b.id))
    .map(({ id, fileName: file, location: { start, end }, replacement }) => ({
      id,
      file,
      line: start.line + 1,
      column: start.column + 1,
      original: between(texts.get(file) ?? "", start, end),
      replacement,
    }));
  for (const { name, content } of instrumented.files) {
    if (mutants.some(({ file }) => file === name)) {
      Deno.writeTextFileSync(join(folder, name), content);
    }
  }
  return { mutants, total: all.length };
}

function between(text: string, start: Position, end: Position): string {
  const lines = text.split("\n").slice(start.line, end.line + 1);
  lines.push(lines.pop()?.slice(0, end.column) ?? "");
  return lines.join("\n").slice(start.column);
}
