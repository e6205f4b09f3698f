/** A program that handles an error of a release still recognises it. */

import assert from "node:assert/strict";
import * as library from "../../lib/mod.ts";
import { ROOT } from "../tools/run.ts";
import { type Errors, errorsOf, type Thrown } from "./errors.ts";
import { readReleases } from "./releases.ts";

/** The errors of releases that were wrong and have been corrected, with the reason. */
const CORRECTED: ReadonlySet<string> = new Set([
  // 0.2.3 threw a SyntaxError, unlike the releases before it and its own documentation.
  "12b2982 HttpClient.queryResults, a malformed tag",
  "12b2982 HttpClient.queryResults, a star as a tag",
  // Since 0.1.2, each argument of the wrong type is a TypeError.
  "4d971d7 SerfNode.start, a number as the name",
  // 0.2.0 had no `where`, and refused the field itself.
  "276e419 RpcClient.members, a malformed condition",
]);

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
  // A renamed class is still exported under its old name.
  const publicClasses = old.classes.flatMap((name) =>
    (Reflect.get(library, name) ?? Reflect.get(globalThis, name))?.name ?? []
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
  for (const [release, errors] of readReleases<Errors>("errors.json")) {
    await t.step(`have the class, status and code of ${release}`, () => {
      const changed = Object.entries(errors)
        .filter(([call]) => !CORRECTED.has(`${release} ${call}`))
        .filter(([call, old]) => !isRecognised(now[call], old))
        .map(([call, old]) => ({ call, old, now: now[call] }));
      assert.deepEqual(changed, []);
    });
  }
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
