/** The agent makes no lone surrogate when it cuts a text, and takes none from JSON. */

import assert from "node:assert/strict";
import { parseJson } from "../../lib/kit/schema.ts";
import { cutText, shortText } from "../../lib/kit/short_text.ts";
import { SerfNode } from "../../lib/mod.ts";
import { decodeFailed, encodeFailed } from "../../lib/views/failed_check.ts";
import { ANY_TEXT, fc, VALID_TEXT } from "../properties.ts";

Deno.test("cutText() keeps the longest beginning of whole characters", async () => {
  await fc.assert(fc.property(VALID_TEXT, fc.nat(12), (text, lengthMax) => {
    let expected = "";
    for (const character of text) {
      if (expected.length + character.length > lengthMax) break;
      expected += character;
    }
    assert.equal(cutText(text, lengthMax), expected);
    assert.ok(shortText(text, lengthMax).isWellFormed());
  }));
});

Deno.test("parseJson() replaces lone surrogates in keys and values, and nothing else", async () => {
  await fc.assert(fc.property(ANY_TEXT, ANY_TEXT, (key, value) => {
    assert.deepEqual(
      parseJson(JSON.stringify({ [key]: [value] })),
      { [key.toWellFormed()]: [value.toWellFormed()] },
    );
  }));
  assert.equal(parseJson('"\\uD83D\\uD83D\\uDE80"'), "\ufffd\u{1f680}");
  assert.throws(() => parseJson('"\\ud83d'), SyntaxError);
});

Deno.test("the output of a check is cut between characters for other members", () => {
  for (const start of ["", "x"]) {
    const output = start + "\u{1f680}".repeat(3_000);
    const check = {
      name: "web",
      state: "critical",
      since: new Date(0).toISOString(),
      output,
    };
    const bytes = encodeFailed([check]);
    const told = decodeFailed(bytes)[0]?.output ?? "";
    assert.ok(told.endsWith("\u{1f680}") && output.startsWith(told));
  }
});

Deno.test("a node knows its name and its events as gossip brings them back", async () => {
  await using node = await SerfNode.start({
    name: "a\ud83d",
    bind: "127.0.0.1:0",
  });
  assert.equal(node.name, "a\ufffd");
  const events = node.events({ types: ["user"] });
  node.userEvent("deploy \ud83d");
  const { value: event } = await events[Symbol.asyncIterator]().next();
  assert.equal(event.name, "deploy \ufffd");
});
