import assert from "node:assert/strict";
import { TextSyntaxError } from "../../lib/kit/text_file.ts";
import { fc } from "../properties.ts";
import {
  goValueText,
  type JsonPath,
  type JsonRead,
  readFirstJson,
  readJson,
} from "../../lib/kit/json_reader.ts";

/** Text, what Go 1.22 says about it, and where. */
const COMPLAINTS: readonly (readonly [string, string, number, number])[] = [
  ["", "EOF", 1, 1],
  ["  \n ", "EOF", 2, 2],
  ['{"a":', "unexpected EOF", 1, 6],
  ['{"a":tru', "unexpected EOF", 1, 9],
  ["\ufeff{}", "invalid character 'ï' looking for beginning of value", 1, 1],
  [
    "// x\n{}",
    "invalid character '/' looking for beginning of value",
    1,
    1,
  ],
  [
    '{\n  "a": 1,\n}',
    "invalid character '}' looking for beginning of object key string",
    3,
    1,
  ],
  [
    "{'a':1}",
    "invalid character '\\'' looking for beginning of object key string",
    1,
    2,
  ],
  ['{"a" 1}', "invalid character '1' after object key", 1, 6],
  [
    '{"a":1 "b":2}',
    "invalid character '\"' after object key:value pair",
    1,
    8,
  ],
  ['["a" "b"]', "invalid character '\"' after array element", 1, 6],
  ['{"a":"\\x"}', "invalid character 'x' in string escape code", 1, 8],
  ['{"a":"\n"}', "invalid character '\\n' in string literal", 1, 7],
  [
    '{"a":"\\u12g4"}',
    "invalid character 'g' in \\u hexadecimal character escape",
    1,
    11,
  ],
  ['{"a":01}', "invalid character '1' after object key:value pair", 1, 7],
  ['{"a":-x}', "invalid character 'x' in numeric literal", 1, 7],
  [
    '{"a":tru}',
    "invalid character '}' in literal true (expecting 'e')",
    1,
    9,
  ],
  [
    "{é:1}",
    "invalid character 'Ã' looking for beginning of object key string",
    1,
    2,
  ],
  [
    '{"a":1e400}',
    "json: cannot unmarshal number 1e400 into Go value of type float64",
    1,
    11,
  ],
  ["[".repeat(1_001), "exceeded max depth", 1, 1_001],
];

Deno.test("readFirstJson() has Go's error messages with line and column", () => {
  for (const [text, message, line, column] of COMPLAINTS) {
    assert.throws(() => readFirstJson(text), (error) => {
      assert.ok(error instanceof TextSyntaxError, text);
      assert.deepEqual(
        [error.message, error.line, error.column],
        [message, line, column],
      );
      return true;
    });
  }
});

/** What people type wrong, and the words that help them. */
const REMEDIES: readonly (readonly [string, RegExp])[] = [
  [" \n", /^the file is empty$/],
  ['{"a": {\n"b": 1\n}', /^the \{ that opens in line 1 is never closed$/],
  ['{"a": [1}', /^the \[ that opens in line 1 is closed with \], not \}$/],
  ['{"a": 1,\n}', /^an extra comma in line 1$/],
  ['{"a": [1,, 2]}', /^an extra comma/],
  ['{"a": 1\n\n"b": 2}', /^a comma is missing after the value in line 1$/],
  ['{"a": 1;\n"b": 2}', /^write a comma$/],
  ['{"a" = 1}', /^write a colon instead of =$/],
  ['{"a": “x”}', /^a typographic quote from a word processor/],
  [
    '{"a”: "x"}',
    /^the key ends with a typographic quote from a word processor/,
  ],
  [
    '{"a": "x”}\n',
    /^this string ends with a typographic quote from a word proc/,
  ],
  ["{'a': 1}", /^JSON has no single quotes/],
  ['{"a":\u00a01}', /no-break space/],
  ['{"a": 1} // x', /^$/],
  ['{"a": 1, // x\n}', /^JSON has no comments/],
  ["{a: 1}", /^a key must be in double quotes$/],
  ['{"a": True}', /^write true, false or null, in lower case$/],
  ['{"a": 30s}', /^put the text between double quotes$/],
  ['{"a": "C:\\keys"}', /^a backslash is written twice: C:\\\\/],
  ['{"a": "C:\\users"}', /^a backslash is written twice: C:\\\\/],
  ['{"a": "x\n}', /^the quotation mark at the end of this string is missing$/],
  ["a = 1", /^this is not JSON, which begins with \{ or \[$/],
];

Deno.test("readFirstJson() says what would be right", () => {
  for (const [text, expected] of REMEDIES) {
    assert.match(syntaxErrorIn(text)?.remedy ?? "", expected, text);
  }
});

Deno.test("readJson() has a remedy for any error, within the text and without its values", async () => {
  const text = '{"a": ["s3cret", {"b": "s3cret"}], "c": -1.5e3, "d": true}';
  const change = fc.record({
    at: fc.nat(text.length),
    left: fc.nat(3),
    put: fc.stringMatching(/^[{}[\],:"'\\/a1 \n“-]{0,2}$/),
  });
  await fc.assert(fc.property(change, ({ at, left, put }) => {
    const changed = text.slice(0, at) + put + text.slice(at + left);
    const syntaxError = syntaxErrorIn(changed, readJson);
    if (syntaxError === undefined) return;
    const { line, column, remedy } = syntaxError;
    assert.notEqual(remedy, "", changed);
    assert.ok(!remedy.includes("s3cret"), changed);
    const shown = changed.split("\n")[line - 1];
    assert.ok(shown !== undefined && column <= shown.length + 1, changed);
  }));
});

function syntaxErrorIn(
  text: string,
  read: (text: string) => unknown = readFirstJson,
): TextSyntaxError | undefined {
  try {
    read(text);
    return undefined;
  } catch (error) {
    assert.ok(error instanceof TextSyntaxError, String(error));
    return error;
  }
}

Deno.test("readFirstJson() agrees with JSON.parse()", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ depthSize: "medium" }), (value) => {
      const read = readFirstJson(JSON.stringify(value, undefined, 2));
      assert.deepEqual(plain(read.value), JSON.parse(JSON.stringify(value)));
    }),
  );
});

/** Maps as objects. */
function plain(value: JsonRead): unknown {
  if (value instanceof Map) {
    const object = {};
    for (const [key, item] of value) {
      // Assigning would lose a key `__proto__`.
      Object.defineProperty(object, key, {
        value: plain(item),
        enumerable: true,
        configurable: true,
        writable: true,
      });
    }
    return object;
  }
  return Array.isArray(value) ? value.map(plain) : value;
}

Deno.test("readFirstJson() stops after the first value", () => {
  assert.deepEqual(readFirstJson('{"a":1} garbage').value, new Map([["a", 1]]));
  assert.equal(readFirstJson("5x").value, 5);
  assert.equal(readFirstJson(" null[").value, null);
});

Deno.test("readFirstJson() keeps the last of repeated keys and replaces lone surrogates", () => {
  const { value } = readFirstJson('{"a":1,"__proto__":2,"a":"\\ud800"}');
  assert.deepEqual(
    [...value as Map<string, JsonRead>],
    [["a", "\ufffd"], ["__proto__", 2]],
  );
});

Deno.test("readFirstJson() says where keys and items stand, and where the value ends", () => {
  const { positions, end, rest } = readFirstJson(
    '{"a": {\n"in": 1},\n\n "b":\n[2, 3]} , x ',
  );
  const expected: readonly [JsonPath, number, number][] = [
    [["a"], 1, 2],
    [["a", "in"], 2, 1],
    [["b"], 4, 2],
    [["b", 1], 5, 5],
    // What is missing stands where it should be.
    [["b", 2, "x"], 4, 2],
    [["c"], 1, 1],
    [[], 1, 1],
  ];
  for (const [path, line, column] of expected) {
    assert.deepEqual(positions.of(path), { line, column }, path.join());
  }
  assert.deepEqual([end, rest], [{ line: 5, column: 7 }, ", x"]);
});

Deno.test("readFirstJson() reports keys that stand twice with different values", () => {
  const { repeats } = readFirstJson(
    '{"a": 1, "b": [{"c": 1,\n"c": 2}],\n"a": 1, "d": "", "b": 2}',
  );
  assert.deepEqual(
    repeats.map(({ outer, key, ignored, last }) =>
      `${outer} ${key} ${ignored.line} ${last.line}`
    ),
    ["b c 1 2", "b b 1 3"],
  );
});

Deno.test("goValueText() agrees with Go's %v", () => {
  const texts: readonly (readonly [JsonRead, string])[] = [
    [5, "5"],
    [1.5, "1.5"],
    [100_000, "100000"],
    [1e6, "1e+06"],
    [1234567.5, "1.2345675e+06"],
    [1e21, "1e+21"],
    [1e-7, "1e-07"],
    [0.0001, "0.0001"],
    [0, "0"],
    [null, "<nil>"],
    [true, "true"],
    ["x", "x"],
    [["a", 1, 1.5, null, true], "[a 1 1.5 <nil> true]"],
    [new Map<string, JsonRead>([["b", 1], ["a", "x"]]), "map[a:x b:1]"],
  ];
  for (const [value, text] of texts) assert.equal(goValueText(value), text);
});

/** What Go's json.Unmarshal says, from its source; e2e compares more with Go itself. */
const WHOLE_COMPLAINTS: Readonly<Record<string, string>> = {
  "": "unexpected end of JSON input",
  " \n": "unexpected end of JSON input",
  '{"a"': "unexpected end of JSON input",
  '"a': "unexpected end of JSON input",
  "-": "unexpected end of JSON input",
  "trae": "invalid character 'a' in literal true (expecting 'u')",
  "1.x": "invalid character 'x' after decimal point in numeric literal",
  "1e+x": "invalid character 'x' in exponent of numeric literal",
  "{} x": "invalid character 'x' after top-level value",
  "01": "invalid character '1' after top-level value",
};

Deno.test("readJson() has Go's error messages", () => {
  for (const [text, message] of Object.entries(WHOLE_COMPLAINTS)) {
    assert.throws(() => readJson(text), {
      name: "TextSyntaxError",
      message,
    });
  }
});
