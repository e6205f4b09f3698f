/**
 * Runs tests of the library on Node and Bun: the few names of Deno that these tests use,
 * and a runner.
 *
 *     node deno_names.js FILE ...
 */

import fs from "node:fs";
import { hostname, tmpdir } from "node:os";
import { inspect } from "node:util";
import { deferred } from "../../lib/kit/deferred.ts";

const tests: [name: string, run: () => unknown][] = [];

Object.assign(globalThis, {
  Deno: {
    test: (name: string, run: () => unknown) => tests.push([name, run]),
    hostname,
    inspect,
    makeTempDirSync: () => fs.mkdtempSync(`${tmpdir()}/serf_`),
    readTextFileSync: (path: string) => fs.readFileSync(path, "utf8"),
    realPathSync: fs.realpathSync,
    removeSync: fs.rmSync,
    // These platforms have no locks that could be taken.
    open: () => ({ tryLockSync: () => true, [Symbol.dispose]() {} }),
  },
});

// For Node 20, and for tests alone: the library must do without them.
Promise.withResolvers ??= deferred;
Array.fromAsync ??= async (items: AsyncIterable<unknown>) => {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
};

/** Uncaught errors are events on Deno. */
const handlers = new Map<unknown, (error: Error) => void>();
Object.assign(globalThis, {
  addEventListener(_: "error", handle: (event: unknown) => void) {
    const onError = ({ message }: Error) =>
      handle({ message, preventDefault() {} });
    handlers.set(handle, onError);
    process.on("uncaughtException", onError);
  },
  removeEventListener(_: "error", handle: unknown) {
    process.off("uncaughtException", handlers.get(handle) as () => void);
  },
});

let failed = 0;
for (const file of process.argv.slice(2)) await import(file);
for (const [name, run] of tests) {
  try {
    await run();
  } catch (error) {
    failed++;
    console.error(`FAILED ${name}`, error);
  }
}
console.info(`${tests.length - failed} passed, ${failed} failed`);
process.exit(failed > 0 ? 1 : 0);
