/** The commands whose output people store print no error on standard output. */

import assert from "node:assert/strict";
import { NOBODY, serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";

/** Command lines that fail, although their flags are valid. */
function failingLines(folder: string): string[][] {
  return [
    ["token", "create", "ci", `-tokens-file=${folder}/tokens`],
    ["token", "-tokens-file", `${folder}/tokens`, "create", "ci"],
    ["config", "show", "app"],
    ["plugin", "render", "haproxy"],
    ["plugin", "render", "hosts", "-set=no=such"],
    ["plugin", "render", "hosts", `-members=${folder}/missing`],
    ["metrics"],
  ];
}

Deno.test("a failure, a wrong flag or a wrong argument leaves standard output empty", async () => {
  using folder = tempFolder({});
  const mistakes = [
    [],
    ["-no-such-flag"],
    ["-format=yaml"],
    ["-format=json", "-no-such-flag"],
    ["surplus"],
    ["\ufffd"],
  ];
  const lines = [
    ...[...failingLines(folder.path), ["completion", "csh"]]
      .flatMap((line) => mistakes.map((mistake) => [...line, ...mistake])),
    ["config", "show", "app", "--version", "2"],
    ["config", "show"],
    ["token", "create"],
    ["completion"],
  ];
  for (const line of lines) {
    const { code, stdout, stderr } = await serf(line, { agent: NOBODY });
    assert.deepEqual([code, stdout], [1, ""], line.join(" "));
    assert.notEqual(stderr, "", line.join(" "));
  }
});

Deno.test("in JSON, their errors are still a document, and are shown once", async () => {
  using folder = tempFolder({});
  for (const line of failingLines(folder.path)) {
    const { stdout, stderr } = await serf([...line, "-format=json"], {
      agent: NOBODY,
    });
    const { error } = JSON.parse(stdout);
    assert.equal(stderr.split(error).length, 2, line.join(" "));
  }
});

Deno.test("other commands and actions keep their errors on standard output", async () => {
  using folder = tempFolder({});
  const lines = [
    ["members"],
    ["event", "metrics"],
    ["query", "config", "show"],
    ["config", "versions", "app"],
    ["plugin", "status"],
    ["token", "revoke", "ci", `-tokens-file=${folder.path}/tokens`],
  ];
  for (const line of lines) {
    const { stdout } = await serf(line, { agent: NOBODY });
    assert.match(stdout, /^Error/, line.join(" "));
  }
});
