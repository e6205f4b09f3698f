import assert from "node:assert/strict";
import { refuseInvalidUtf8 } from "../../cmd/mod.ts";

const BROKEN = "caf\ufffd";
const RULE = "must be text in UTF-8, without U+FFFD";

Deno.test("refuseBrokenText() names the argument, but shows no value of a flag", () => {
  const cases: [args: string[], message: string | undefined][] = [
    [["members", "-name=café", "日本"], undefined],
    [["event", "deploy", BROKEN], `Argument 3 ("${BROKEN}") ${RULE}`],
    [["members", `-rpc-auth=${BROKEN}`], `Argument 2 (-rpc-auth) ${RULE}`],
    [
      ["members", "-rpc-auth", BROKEN],
      `Argument 3 (after -rpc-auth) ${RULE}`,
    ],
    [["query", "-tag=a=b", BROKEN], `Argument 3 ("${BROKEN}") ${RULE}`],
    [[`-${BROKEN}=x`], `Argument 1 ("-${BROKEN}=x") ${RULE}`],
    [["x".repeat(99) + BROKEN], `Argument 1 ("${"x".repeat(64)}") ${RULE}`],
  ];
  for (const [args, message] of cases) {
    if (message === undefined) refuseInvalidUtf8(args);
    else assert.throws(() => refuseInvalidUtf8(args), { message });
  }
});
