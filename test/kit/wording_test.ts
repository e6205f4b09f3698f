import assert from "node:assert/strict";
import * as words from "../../lib/kit/wording.ts";
import { FLAPS } from "../../lib/parts/part.ts";
import * as pushed from "../../lib/parts/pushed_files/wording.ts";
import * as rollout from "../../lib/parts/rollout/wording.ts";

Deno.test("patternOf() matches the fixed words literally, and each value by its pattern", () => {
  const write = (first: string, second: string): string =>
    `(${second}) [a.b] ${first}?`;
  const pattern = new RegExp(`^${words.patternOf(write, "(\\d+)", "(.*)")}$`);
  assert.deepEqual(pattern.exec(write("12", "x"))?.slice(1), ["x", "12"]);
  assert.doesNotMatch(write("no number", "x"), pattern);
  assert.doesNotMatch("(x) [a-b] 12?", pattern);
});

// Both ends share one definition, so no other test would notice that it has changed.
Deno.test("the words that cross the wire are those of the last release", () => {
  const pairs: readonly (readonly [string, string])[] = [
    [words.NO_KEYRING, "Keyring is empty (encryption not enabled)"],
    [words.SENDS_PLAINTEXT, "Keys are told only when all members encrypt"],
    [words.EVENT_TOO_LARGE, "user event exceeds configured limit"],
    [words.QUERY_TOO_LARGE, "query exceeds limit"],
    [
      words.accessUnchangedText("a", "s"),
      "Restart the agent: a affects access to this agent",
    ],
    [words.auditText("a", "b", "c", "d"), "token=a from=b change=c result=d"],
    [words.lineEditText("add to", "/a", "b"), "add to /a: b"],
    [pushed.firstPushText("a"), "Waits for a first version of 'a'"],
    [pushed.knownConfigsText("a"), "known configs: a"],
    [pushed.NO_CONFIGS, "no config is known here"],
    [rollout.lateFailureText("a"), "was healthy at first, but a"],
    [rollout.FAILED_BEFORE_DRAIN, "failed before the drain"],
    [FLAPS, "fails now and then"],
  ];
  for (const [now, released] of pairs) assert.equal(now, released);
});
