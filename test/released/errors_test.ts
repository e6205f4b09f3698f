/** A program that handles an error of the last release still recognises it. */

import assert from "node:assert/strict";
import * as library from "../../lib/mod.ts";
import { ROOT } from "../tools/run.ts";
import { type Errors, errorsOf, type Thrown } from "./errors.ts";
import { readRecorded } from "./releases.ts";

const SOURCES = {
  SerfNode: "lib/api/serf_node.ts",
  RpcClient: "lib/api/rpc_client.ts",
  HttpClient: "lib/api/http_client.ts",
};
/** Documented errors that our agent cannot cause, with the test that covers each. */
const TESTED_ELSEWHERE = [
  // query_results_test.ts
  "RpcClient.queryResults UnsupportedCommandError",
];

/** Whether `instanceof`, `status` and `code` tell of `now` all that they told of `old`. */
function isRecognised(now: Thrown | undefined, old: Thrown): boolean {
  const publicClasses = old.classes.filter((name) =>
    name in library || name in globalThis
  );
  return now !== undefined &&
    publicClasses.every((name) => now.classes.includes(name)) &&
    (old.status ?? now.status) === now.status &&
    (old.code ?? now.code) === now.code;
}

/** The classes that the comments of methods promise, as `SerfNode.join JoinError`. */
function documentedErrors(): string[] {
  return Object.entries(SOURCES).flatMap(([owner, path]) => {
    const methods = Deno.readTextFileSync(`${ROOT}/${path}`).matchAll(
      /^ {2}\/\*\*\n((?: {3}\*.*\n)+) {2}(?:static )?(?:async )?\*?(\w+)[(<]/gm,
    );
    return [...methods].flatMap(([, comment = "", method]) =>
      [...comment.matchAll(/\{(\w+Error)\}/g)]
        .map(([, name]) => `${owner}.${method} ${name}`)
    );
  });
}

Deno.test("the errors of the library", async (t) => {
  const now = await errorsOf(ROOT);
  await t.step("have the class, status and code of the last release", () => {
    const changed = Object.entries(readRecorded<Errors>("errors.json"))
      .filter(([call, old]) => !isRecognised(now[call], old))
      .map(([call, old]) => ({ call, old, now: now[call] }));
    assert.deepEqual(changed, []);
  });
  await t.step("are provoked for each class that a comment promises", () => {
    const provoked = Object.entries(now).flatMap(([call, { classes }]) =>
      classes.map((name) => `${call.split(",")[0]} ${name}`)
    );
    assert.deepEqual(
      documentedErrors().filter((each) => !provoked.includes(each)),
      TESTED_ELSEWHERE,
    );
  });
});
