import assert from "node:assert/strict";
import { wrapProse } from "../../../cmd/cli/prose.ts";

const CASES: Readonly<
  Record<string, readonly [text: string, ...lines: string[]]>
> = {
  "keeps a line that fits": ["one two  three  four"],
  "indents further lines": [
    "  one two three four five",
    "  one two three four",
    "    five",
  ],
  "never breaks a word": [
    "see /a/very/long/path/to/a/file now",
    "see",
    "  /a/very/long/path/to/a/file",
    "  now",
  ],
  "keeps a command in quotes": [
    "Please try 'serf drain -undo web1' now",
    "Please try",
    "  'serf drain -undo web1'",
    "  now",
  ],
  "keeps a command with quotes in it": [
    "Try `serf why 'a b' -all`.",
    "Try",
    "  `serf why 'a b' -all`.",
  ],
  "keeps a command after a colon": [
    "There, run: serf tags -set a=b. Then go on",
    "There, run:",
    "  serf tags -set a=b.",
    "  Then go on",
  ],
  "keeps commands of openssl": [
    "To compare, run: openssl pkey -in a.key; openssl x509 -in a.pem",
    "To compare, run:",
    "  openssl pkey -in a.key;",
    "  openssl x509 -in a.pem",
  ],
  "keeps a line for another file": [
    "Then add to /etc/list: haproxy -c -f /a, b",
    "Then add to",
    "  /etc/list:",
    "  haproxy -c -f /a, b",
  ],
  "keeps a line that is a command": [
    "  serf plugin install hosts -where role=web",
  ],
  "keeps a flag with its value": [
    "Then add this: -set 'a=b c'",
    "Then add this:",
    "  -set 'a=b c'",
  ],
  "takes no apostrophe for a quote": [
    "the agent's file and HAProxy's port",
    "the agent's file and",
    "  HAProxy's port",
  ],
  "counts wide letters twice": [
    "東京東京東京 大阪大阪大阪",
    "東京東京東京",
    "  大阪大阪大阪",
  ],
};

for (const [name, [text, ...lines]] of Object.entries(CASES)) {
  Deno.test(`wrapProse() ${name}`, () => {
    assert.equal(wrapProse(text, 20), lines.join("\n") || text);
    assert.equal(wrapProse(text, Infinity), text);
  });
}

Deno.test("wrapProse() keeps a label with its first word, and aligns the rest", () => {
  assert.equal(
    wrapProse("error  /a/very/long/path/here is gone\nok\n", 20, 7),
    "error  /a/very/long/path/here\n       is gone\nok\n",
  );
});
