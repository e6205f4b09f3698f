import assert from "node:assert/strict";
import {
  quoteForShell,
  shellOperand,
  shellWord,
  shellWords,
  windowsWords,
} from "../../lib/kit/shell_words.ts";
import { oneLine } from "../../lib/kit/visible.ts";
import { fc } from "../properties.ts";

Deno.test("shellWords() splits at white space that is not quoted", () => {
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ["", []],
    [" systemctl  reload\tnginx ", ["systemctl", "reload", "nginx"]],
    ['sh -c "kill -HUP 1"', ["sh", "-c", "kill -HUP 1"]],
    [`a\\ b 'c "d'e ""`, ["a b", 'c "de', ""]],
    ['"a\\b\\"\\$"', ['a\\b"$']],
  ];
  for (const [text, words] of cases) {
    assert.deepEqual(shellWords(text), { words }, text);
  }
});

Deno.test("shellWords() names what only a shell can do", () => {
  const cases = {
    "a && b": "&",
    "a | b": "|",
    "a > b": ">",
    "a $X": "$",
    'sh -c "kill $(cat x)"': "$",
    "rm *.txt": "*",
    "a #b": "#",
    "~/a": "~",
    "a; b": ";",
  };
  for (const [text, char] of Object.entries(cases)) {
    assert.equal(shellWords(text).shellChar, char, text);
  }
  assert.equal(shellWords("a '$X' \\$X b#c d~").shellChar, undefined);
  for (const text of ["'", 'a "b', "a\\"]) {
    assert.throws(() => shellWords(text), SyntaxError);
  }
});

Deno.test({
  name: "shellWords() splits as sh does, or says that only sh can do it",
  ignore: Deno.build.os === "windows",
  async fn() {
    const piece = fc.constantFrom(
      ...["a", "b", " ", " ", "\t", "\n", "'", "'", '"', '"', "\\", "\\"],
      ...["$", "`", "=", "#", "~", "é", "-c", "&", "*", "{", "!", "%"],
    );
    const texts =
      (await fc.sample(fc.array(piece, { maxLength: 12 }), { numRuns: 3_000 }))
        .map((pieces) => pieces.join(""));
    const plain = texts.flatMap((text) => {
      try {
        const { words, shellChar } = shellWords(text);
        return shellChar === undefined ? [{ text, words }] : [];
      } catch {
        return [];
      }
    });
    assert.ok(plain.length > 500, `${plain.length}`);
    const script = plain.map(({ text }) => `printf '%s\\0' : ${text}\n`).join(
      "",
    );
    assert.deepEqual(
      shellOutput(script),
      plain.flatMap(({ words }) => [":", ...words]),
    );
  },
});

Deno.test({
  name: "quoteForShell() makes one word of any text",
  ignore: Deno.build.os === "windows",
  async fn() {
    const texts =
      (await fc.sample(fc.string({ unit: "binary-ascii" }), { numRuns: 300 }))
        .map((text) => text.replaceAll("\0", ""));
    const script = `printf '%s\\0' ${texts.map(quoteForShell).join(" ")}`;
    assert.deepEqual(shellOutput(script), texts);
    const lines = texts.filter((text) => oneLine(text) === text);
    const words = lines.map((line) => shellWord(line)).join(" ");
    assert.deepEqual(shellOutput(`printf '%s\\0' ${words}`), lines);
    for (const text of texts) {
      assert.deepEqual(shellWords(quoteForShell(text)), { words: [text] });
    }
  },
});

/** The texts that a script ends with NUL. */
function shellOutput(script: string): string[] {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeTextFileSync(path, script);
    const { stdout } = new Deno.Command("sh", { args: [path] }).outputSync();
    return new TextDecoder().decode(stdout).split("\0").slice(0, -1);
  } finally {
    Deno.removeSync(path);
  }
}

Deno.test("windowsWords() keeps the backslashes of paths", () => {
  const { raw } = String;
  for (
    const [text, ...words] of [
      [raw`C:\u\rl.cmd .\a`, raw`C:\u\rl.cmd`, raw`.\a`],
      [raw`"C:\a b\c" 'C:\d e\'`, raw`C:\a b\c`, "C:\\d e\\"],
      [raw`sc \\host "\\host\a b"`, "sc", raw`\\host`, raw`\\host\a b`],
      ["copy C:\\a\\ D:\\", "copy", "C:\\a\\", "D:\\"],
      [raw`C:\a \"b\" "c \"d\""`, raw`C:\a`, '"b"', 'c "d"'],
      // These are written for sh.
      [raw`C:\\a\ b\\c \\\\host\\d`, raw`C:\a b\c`, raw`\\host\d`],
      [raw`C:/a\ b/c \$d`, "C:/a b/c", "$d"],
      [raw`C:/a\ b/c 'C:\u'`, "C:/a b/c", raw`C:\u`],
    ] as [string, ...string[]][]
  ) {
    assert.deepEqual(windowsWords(text), { words }, text);
  }
});

Deno.test("shellWord() quotes only what the system's shells would change", () => {
  for (const name of ["shop/web-1.2", "app~rc1", "build#7", "5%", "सर्वर"]) {
    assert.equal(shellWord(name), name);
    assert.equal(shellWord(name, "windows"), name);
  }
  const cases:
    readonly (readonly [text: string, sh: string, windows: string])[] = [
      ["", "''", '""'],
      ["a b", "'a b'", '"a b"'],
      ["a,b", "a,b", '"a,b"'],
      ["#1", "'#1'", '"#1"'],
      ["C:\\a~1", "'C:\\a~1'", "C:\\a~1"],
      ["c$\\a", "'c$\\a'", '"c$\\a"'],
      ["a's $(id)", "'a'\\''s $(id)'", "'a''s $(id)'"],
    ];
  for (const [text, sh, windows] of cases) {
    assert.equal(shellWord(text), sh);
    assert.equal(shellWord(text, "windows"), windows);
  }
  assert.doesNotMatch(shellWord("a\nb"), /\n/);
  assert.equal(shellOperand("-a b"), "-- '-a b'");
});
