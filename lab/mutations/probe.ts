/**
 * `deno test` loads this file before the tests. It leaves out the tests that are not wanted, and
 * logs which mutants each of the others reaches. It cannot see what a test's child processes reach.
 */

import {
  PROBE_VARIABLE,
  type ProbeOrder,
  type TestRun,
} from "./probe_order.ts";

type TestFunction = (context: Deno.TestContext) => void | Promise<void>;

const order: ProbeOrder = JSON.parse(
  Deno.readTextFileSync(Deno.env.get(PROBE_VARIABLE) ?? ""),
);
const log = Deno.openSync(order.log, { append: true });
const nowMs = performance.now.bind(performance);
/** The instrumented code counts here how often it has passed each mutant, by its id. */
const coverage = { static: {} as Record<string, number>, perTest: {} };
Reflect.set(globalThis, "__stryker__", { mutantCoverage: coverage });

/** Returns the mutants that were reached since the last call. */
function takeReached(): string[] {
  const reached = order.mutantIds.filter((id) => id in coverage.static);
  coverage.static = {};
  return reached;
}

function record(run: TestRun): void {
  log.writeSync(new TextEncoder().encode(`${JSON.stringify(run)}\n`));
}

/** The URL of the file whose top level has called us, perhaps through helpers. */
function callingFile(): string {
  return new Error().stack?.match(/file:.*(?=:\d+:\d+)/g)?.at(-1) ?? "";
}

/** Merges the arguments of any overload of `Deno.test`. */
function definitionOf(args: readonly unknown[]): Deno.TestDefinition {
  const parts = args.map((arg) => {
    if (typeof arg === "string") return { name: arg };
    return typeof arg === "function" ? { fn: arg } : arg;
  });
  const definition = Object.assign({}, ...parts);
  return { name: definition.fn.name, ...definition };
}

const register = Deno.test;
Reflect.set(
  Deno,
  "test",
  Object.assign((...args: unknown[]) => {
    const { fn, ...definition } = definitionOf(args);
    const test = { file: callingFile(), name: definition.name };
    const isWanted = order.tests?.some(({ file, name }) =>
      file === test.file && name === test.name
    );
    if (isWanted === false) return;
    // What the imports of a file have reached counts for its first test.
    const atLoad = takeReached();
    const observed: TestFunction = async (context) => {
      const startMs = nowMs();
      record({ ...test, ms: 0, reached: [] });
      await fn(context);
      const reached = [...atLoad, ...takeReached()];
      record({ ...test, ms: nowMs() - startMs, reached });
    };
    register({ ...definition, fn: observed });
  }, register),
);
