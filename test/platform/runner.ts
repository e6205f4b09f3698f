/**
 * Runs tests of the library on Node and Bun.
 *
 *     node runner.js FILE ...
 */

import process from "node:process";
import { tests } from "./deno_names.ts";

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
