/**
 * The few names of Deno that tests and the programs of releases use, for Node and Bun.
 * `withDenoNames` in `run_times.ts` makes a script import them. They must not become globals.
 */

import fs from "node:fs";
import { hostname, tmpdir } from "node:os";
import process from "node:process";
import { inspect } from "node:util";

/** The tests that have been declared so far. `runner.ts` runs them. */
export const tests: [name: string, run: () => unknown][] = [];

export const Deno: Readonly<Record<string, unknown>> = {
  test: (name: string, run: () => unknown) => tests.push([name, run]),
  args: process.argv.slice(2),
  uid: () => process.getuid?.(),
  gid: () => process.getgid?.(),
  hostname,
  inspect,
  makeTempDirSync: () => fs.mkdtempSync(`${tmpdir()}/serf_`),
  readTextFileSync: (path: string) => fs.readFileSync(path, "utf8"),
  realPathSync: fs.realpathSync,
  removeSync: fs.rmSync,
  // These platforms have no locks that could be taken.
  open: () => ({ tryLockSync: () => true, [Symbol.dispose]() {} }),
};
