/** What a file may say in vain, and what it may not. */

import assert from "node:assert/strict";
import { checkConfiguration } from "../../../lib/agent/check.ts";
import { decodeConfig } from "../../../lib/agent/config/decode.ts";
import { settingsIn } from "../../../lib/agent/config/ignored.ts";
import { lostGuards } from "../../../lib/agent/config/lost_guards.ts";
import { warningsOf } from "../../../lib/agent/config/settings.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { tempFolder } from "../../tools/folder.ts";

const SECRET = "cg8StVXbQJ0gPvMd9o7yrg==";

function decode(text: string) {
  const { layer, problem, isUnreadable } = decodeConfig(
    utf8Bytes(text),
    "FILE",
  );
  const lost = lostGuards([layer])[0]?.message
    .replace("Error decoding 'FILE': ", "");
  const warnings = warningsOf([layer]);
  return { problem: problem ?? lost, isUnreadable, warnings };
}

Deno.test("decodeConfig() warns of what HashiCorp's Serf ignores, too", () => {
  const cases: Readonly<Record<string, readonly string[]>> = {
    '{"profile": "wan"}\n}': [
      "FILE, line 1: the settings end in column 18, and the text after them is ignored",
    ],
    '{"tags": {"role": "web"}},\n"profile": "wan", "log_level": "warn"}': [
      "FILE, line 1: the settings end in column 25, and the text after them is " +
      'ignored: "profile", "log_level"',
    ],
    '{"profile": "lan",\n"tags": {"a": "1",\n"a": "2"}, "profile": "wan"}': [
      'FILE, line 3: "a" appears twice; the first one, in line 2, is ignored',
      'FILE, line 3: "profile" appears twice; the first one, in line 1, is ignored',
    ],
    '{"query_size_limit": 1000.5}': [
      'FILE, line 1: "query_size_limit" is 1000.5 and counts as 1000',
    ],
    '{"http": {"max_streams": 5},\n"http.max_streams": 6}': [
      'FILE, line 2: "http.max_streams" appears twice; the one in "http" is ignored',
    ],
    '{"plugins": [{"use": "hosts", "where": {"role": "a",\n"role": "b"}}]}': [
      'FILE, line 2: "role" appears twice; the first one, in line 1, is ignored',
    ],
    // JSON takes \t and \n for a tab and a line break.
    '{"snapshot_path": "C:\\temp\\new",\n"start_join": ["a",\n"file:C:\\new"]}':
      [
        "FILE, line 1: a backslash is written twice, as in C:\\\\temp; a single backslash " +
        "followed by a letter becomes a tab or a line break",
        "FILE, line 3: a backslash is written twice, as in C:\\\\temp; a single backslash " +
        "followed by a letter becomes a tab or a line break",
      ],
    // Nothing is lost.
    '{"event_handlers": [], "event_handlers": ["a.sh"]}': [],
    '{"rpc_auth": "x", "rpc_auth": "x"}\n \n': [],
    '{"event_handlers": ["user:a=printf \'a:\\n\'"]}': [],
  };
  for (const [text, expected] of Object.entries(cases)) {
    const { problem, warnings, isUnreadable } = decode(text);
    assert.equal(problem, undefined, text);
    assert.equal(isUnreadable, false, text);
    // The order is that of the text, or of the settings.
    assert.deepEqual([...warnings].sort(), [...expected].sort());
  }
});

Deno.test("a file that would lose a guard is refused", () => {
  const cases: Readonly<Record<string, string>> = {
    [`{"tags": {"role": "web"}},\n"profile": "wan", "encrypt_key": "${SECRET}"}`]:
      '1 error(s) decoding:\n\n* "profile", "encrypt_key" after the end of the ' +
      "settings would be ignored\n    line 1: they end with the } in column 25; " +
      "remove this extra brace",
    '{"profile": "wan"}\n{"label": "lan"}':
      '1 error(s) decoding:\n\n* "label" after the end of the settings would be ' +
      "ignored\n    line 1: they end with the } in column 18; put the two objects " +
      "into one, or into two files",
    ...Object.fromEntries([
      `,\n{"encrypt_key": "${SECRET}"}`,
      `\n---\n{"encrypt_key": "${SECRET}"}`,
      `\n[{"encrypt_key": "${SECRET}"}]`,
      `\n// more\n{'encrypt_key': '${SECRET}'}`,
    ].map((rest) => [
      `{"profile": "wan"}${rest}`,
      '1 error(s) decoding:\n\n* "encrypt_key" after the end of the settings would be ' +
      "ignored\n    line 1: they end with the } in column 18; put the two objects " +
      "into one, or into two files",
    ])),
    [`{"profile": "wan"}\n---\nencrypt_key: ${SECRET}`]:
      '1 error(s) decoding:\n\n* "encrypt_key" after the end of the settings would be ' +
      "ignored\n    line 1: they end with the } in column 18; write all settings before " +
      "it, in JSON",
    '{"event_handlers": ["a.sh"],\n"event_handlers": ["b.sh"]}':
      '1 error(s) decoding:\n\n* "event_handlers" appears twice\n    line 2: the ' +
      "first one, in line 1, would be ignored; put both into one, or remove one",
  };
  for (const [text, expected] of Object.entries(cases)) {
    const { problem } = decode(text);
    assert.equal(problem, expected);
    assert.ok(!problem.includes(SECRET));
  }
  assert.equal(decode('{} {"plugins": [{}]}').isUnreadable, true);
});

Deno.test("decodeConfig() names only the first of many unknown keys", () => {
  const keys = Array.from({ length: 50_000 }, (_, i) => `"key${i}": 1`);
  const { problem = "" } = decode(`{${keys.join(",\n")}}`);
  assert.match(problem, / and 49960 more\n/);
  assert.ok(problem.split("\n").length < 50);
});

Deno.test("decodeConfig() names the line of an error in a nested object", () => {
  const { problem = "" } = decode(
    '{\n"tags": {\n"a": "1",\n"port": 8080\n},\n"event_handlers": [\n"a.sh",\n' +
      '{"script": "b.sh",\n"timeuot": "5s"}]}',
  );
  assert.match(problem, /\n {4}line 4: "tags" takes an object of strings/);
  assert.match(problem, /\n {4}line 9: did you mean "timeout"/);
  const { problem: handler = "" } = decode(
    '{"event_handlers":[{"Script":"a"}]}',
  );
  assert.match(handler, /did you mean "script" instead of "Script"/);
});

Deno.test("-check names the line of a wrong item, and settings that exclude each other", async () => {
  using folder = tempFolder();
  const path = folder.at("serf.json");
  const problemsOf = async (text: string) => {
    await Deno.writeTextFile(path, text);
    const { problems } = await checkConfiguration({
      paths: [path],
      flags: {},
      flagErrors: [],
      world: { hostname: () => "host" },
    });
    return problems.map((text) => text.split("\n").at(-1));
  };
  const [handler = "", plugin = ""] = await problemsOf(
    '{"event_handlers": [\n"a.sh",\n"member-joined=b.sh"],\n' +
      '"plugins": [\n{"use": "none"}]}',
  );
  assert.ok(handler.startsWith(`    ${path}, line 3: "event_handlers"`));
  assert.ok(plugin.startsWith(`    ${path}, line 4: "plugins"`));
  assert.deepEqual(
    await problemsOf(
      `{"tags": {"a": "1"},\n"tags_file": "/no",\n"encrypt_key": "${SECRET}",\n` +
        '"keyring_file": "/none"}',
    ),
    [
      `    ${path}, line 1: "tags" conflicts with "tags_file"; move these tags into that file, or remove "tags_file"`,
      `    ${path}, line 3: "encrypt_key" conflicts with "keyring_file"; keep the one that has the cluster's current key. After a rotation, that is the file`,
    ],
  );
});

Deno.test("settingsIn() names settings, but no inner keys and no values", () => {
  for (
    const [rest, names] of [
      [', "bind": "a", "x": 1, "tags": {"profile": "b"}}', ["bind", "tags"]],
      ['{"dns": {"domain": "role"}} {"Role": "x"', ["dns", "Role"]],
      ['"bind": "no end', ["bind"]],
      ['["bind", "role"]', []],
      [',[{"bind": {"role": 1}, "role": 2}]', ["bind", "role"]],
      ["# see http://10.0.0.1/ and 'role'\nlabel = x", ["label"]],
    ] as const
  ) assert.deepEqual([...settingsIn(rest).keys()], names, rest);
});
