import { fc } from "../../properties.ts";
import assert from "node:assert/strict";
import { fieldInGoSyntax } from "../../../cmd/monitor/go_syntax.ts";
import { print, renderColumns, trimmed } from "../../../cmd/cli/format.ts";
import { membersText } from "../../../cmd/members.ts";
import { RecordText, type RecordValue } from "../../../lib/rpc/records.ts";
import { renderJson } from "../../../lib/kit/json_writer.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { member } from "../../tools/fake_agent.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { parsePairs } from "../../../cmd/cli/flags.ts";

Deno.test("renderColumns() aligns cells, counted in code points", () => {
  assert.equal(
    renderColumns([["a", "bb", "c"], ["ä😀", "b", ""], [" x ", "y", "z"]]),
    "a   bb  c\n" +
      "ä😀  b   \n" +
      "x   y   z",
  );
  assert.equal(renderColumns([]), "");
  assert.equal(renderColumns([["a"], ["bb", "c"]]), "a\nbb  c");
  // The padding before an empty last cell stays, but for the last row of all.
  const rows = [member("n1"), member("longer-name")];
  assert.equal(
    trimmed(membersText(rows, { isDetailed: false })),
    "n1           127.0.0.1:7946  alive  \n" +
      "longer-name  127.0.0.1:7946  alive\n",
  );
});

Deno.test("a name or a tag cannot look like several columns", () => {
  const separators = {
    "|": "|",
    "  ": " \\x20",
    "\t": "\\t",
    "\n": "\\n",
    "\u00a0\u00a0": "\\u00a0\\u00a0",
    "\u3000": "\\u3000",
  };
  for (const [separator, shown] of Object.entries(separators)) {
    const name = ["web9", "10.9.9.9:7946", "failed", "role=db"].join(separator);
    const tags = { note: `x${separator}y` };
    assert.deepEqual(
      membersText([member(name, { tags })], { isDetailed: false }).split("  "),
      [
        name.replaceAll(separator, shown),
        "127.0.0.1:7946",
        "alive",
        `note=x${shown}y`,
      ],
    );
  }
});

Deno.test("trimmed() strips what Go calls white space, in linear time", () => {
  const space = " \t\n\u0085\u00a0\u2003\u3000";
  assert.equal(trimmed(`${space}a b${space}`), "a b\n");
  assert.equal(trimmed("\ufeffa\ufeff"), "\ufeffa\ufeff\n");
  assert.equal(trimmed(space), "\n");
  // One long name pads the rows of all members. In quadratic time this would take
  // minutes.
  const padded = `a${" ".repeat(1_000_000)}b`;
  assert.equal(trimmed(padded), `${padded}\n`);
});

Deno.test("membersText() shows a member without an address or tags", () => {
  const odd = { ...member("n1"), addr: new Uint8Array(0), tags: undefined };
  assert.equal(membersText([odd], { isDetailed: false }), "n1  :7946  alive  ");
});

type RenderedValue = Parameters<typeof renderJson>[0];

Deno.test("renderJson() is read back by JSON.parse()", async () => {
  await fc.assert(fc.property(fc.jsonValue(), (value) => {
    const text = renderJson(value as RenderedValue);
    assert.deepEqual(JSON.parse(text), JSON.parse(JSON.stringify(value)));
    assert.doesNotMatch(text, /[<>&\u2028\u2029]/, "Go escapes these");
  }));
});

Deno.test("print() refuses an unknown format", () => {
  const terminal = new FakeTerminal();
  const result = { text: "x\n", json: { a: 1 } };
  assert.equal(print("xml", terminal, result), 1);
  assert.equal(print("text", terminal, result), 0);
  assert.equal(
    terminal.stdout,
    'Encoding error: Invalid output format "xml"\nx\n',
  );
});

Deno.test("fieldInGoSyntax() prints as %#v does", () => {
  const text = (value: string) => new RecordText(utf8Bytes(value));
  const cases: [value: RecordValue, printed: string][] = [
    [null, "<nil>"],
    [true, "true"],
    [0, "0"],
    [127, "127"],
    [128, "0x80"],
    [-5, "-5"],
    [1.5, "1.5"],
    [18_446_744_073_709_551_615n, "0xffffffffffffffff"],
    [text('a"b\n'), '"a\\"b\\n"'],
    [Uint8Array.of(0x76, 0x0a), "[]byte{0x76, 0xa}"],
    [new Uint8Array(0), "[]byte{}"],
    [[], "[]interface {}{}"],
    [
      [new Map<string, RecordValue>([["b", null], ["a", Uint8Array.of(1)]])],
      '[]interface {}{map[interface {}]interface {}{"a":[]uint8{0x1}, "b":interface {}(nil)}}',
    ],
  ];
  for (const [value, printed] of cases) {
    assert.equal(fieldInGoSyntax(value), printed);
  }
});

Deno.test("parsePairs() splits at the first = and keeps the last of a key", () => {
  assert.deepEqual(
    [...parsePairs(["a=1", "b=", "c=x=y", "a=2"])],
    [["a", "2"], ["b", ""], ["c", "x=y"]],
  );
  for (const bad of ["role", "=x", ""]) {
    assert.throws(() => parsePairs([bad]), {
      message: `Invalid tag: '${bad}'`,
    });
  }
});
