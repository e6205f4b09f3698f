import assert from "node:assert/strict";
import { allHelp, manPages } from "../../build/man.ts";
import { cellsOf, parseMarkdown, tablesOf } from "../../build/markdown.ts";
import { inline, literal, plain, renderBlocks } from "../../build/roff.ts";
import {
  documents,
  generatedPages,
  withRestartKeys,
  withTable,
} from "../../build/docs.ts";
import { FILE_SETTINGS } from "../../lib/agent/config/table.ts";
import { PARTS } from "../../lib/parts/list.ts";
import { WORDS } from "../../lib/parts/why/words.ts";
import { lacks } from "../tools/programs.ts";
import { run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { filesBelow, read, serf } from "./tools.ts";

Deno.test("the generated tables and contents are up to date", async () => {
  for (const [path, page] of await generatedPages()) {
    assert.equal(page, read(path), `${path} is out of date: deno task docs`);
  }
});

Deno.test("docs/reference/configuration.md names the keys that need a restart", () => {
  const page = read("docs/reference/configuration.md");
  assert.equal(
    withRestartKeys(page),
    page,
    "the list is out of date: deno task docs",
  );
});

Deno.test("docs/internals/architecture.md has each part, with its stage and when it opens", () => {
  const [, ...rows] = tablesOf(read("docs/internals/architecture.md"))
    .find(([header]) => header?.[1] === "Part") ?? [];
  const wordsOf = (name: string) =>
    name.replace(/[A-Z]/g, (capital) => `_${capital}`).toLowerCase().split("_");
  const real = Object.entries(PARTS).map(([name, { stage, opens }]) =>
    `\`${stage}\` \`${wordsOf(name).join("_")}\` ${wordsOf(opens).join(" ")}`
  );
  let stage = "";
  const listed = rows.flatMap(([first = "", names = "", , opens]) => {
    stage = first || stage;
    return names.split(" ").map((name) => `${stage} ${name} ${opens}`);
  });
  const wrong = [...new Set(real).symmetricDifference(new Set(listed))];
  assert.deepEqual(
    wrong,
    [],
    `Correct the table of parts in docs/internals/architecture.md: ${
      wrong.join(", ")
    }`,
  );
});

Deno.test("docs/reference/json.md describes the document of each command that prints JSON", async () => {
  const page = read("docs/reference/json.md");
  for (const { name, flags } of await allHelp()) {
    if (!flags.some(({ shown }) => shown.startsWith("format="))) continue;
    assert.ok(page.includes(`\n### \`${name}\`\n`), name);
  }
});

Deno.test("docs/reference/json.md names the causes of serf why", () => {
  const [, list = ""] =
    /`why` is one of([^.]*)\./.exec(read("docs/reference/json.md")) ?? [];
  const named = [...list.matchAll(/`(\w+)`/g)].map(([, cause]) => cause);
  assert.deepEqual(named.toSorted(), Object.keys(WORDS).toSorted());
});

Deno.test("no code span of a page breaks across lines", () => {
  const pages = filesBelow("docs").filter((path) => path.endsWith(".md"));
  for (const path of ["README.md", ...pages]) {
    const text = read(path).replaceAll(/^```[^]*?^```/gm, "");
    const broken = [...text.matchAll(/`[^`]+`/g)].map(([span]) => span)
      .filter((span) => span.includes("\n"));
    assert.deepEqual(broken, [], path);
  }
});

Deno.test("the page for Windows writes each flag of serf with two dashes", () => {
  const commands = read("docs/guides/windows.md").match(
    /^(call |\$\w+ = )?serf .*/gm,
  );
  assert.ok(commands !== null);
  assert.deepEqual(commands.filter((line) => / -\w/.test(line)), []);
});

// On Windows, chcp reads its standard input. Wine's chcp does not, so no handler can show this.
Deno.test("no chcp command of a page reads the handler's payload", () => {
  const commands = filesBelow("docs").filter((path) => path.endsWith(".md"))
    .flatMap((path) =>
      // A code span without a redirection only names the command.
      [...read(path).matchAll(/^@?chcp .*|chcp \d+ *[<>][^`\n]*/gm)].map((
        [command],
      ) => `${path}: ${command}`)
    );
  assert.notEqual(commands.length, 0);
  assert.deepEqual(commands.filter((command) => !/< *nul/.test(command)), []);
});

Deno.test("withTable() refuses a page without the table", () => {
  assert.throws(() =>
    withTable("# Serf\n\n## Commands\n\nNone.\n", "Commands", "| a |\n")
  );
});

Deno.test("each command has a manual page with all its flags", async () => {
  const pages = await manPages();
  for (const { name, synopsis, flags } of await allHelp()) {
    const overview = pages.get("serf.1") ?? "";
    assert.ok(overview.includes(plain(synopsis)), `${name} in serf.1`);
    if (name === "version") continue;
    const page = pages.get(`serf-${name}.1`);
    assert.ok(page !== undefined, `serf-${name}.1`);
    for (const { shown, text } of flags) {
      assert.ok(page.includes(`\n\\fB${literal(`-${shown}`)}\\fR\n`), shown);
      assert.ok(page.includes(`\n${plain(text)}\n`), text);
    }
  }
});

Deno.test("the manual pages have signals, exit codes, files and all keys", async () => {
  const pages = await manPages();
  const agent = pages.get("serf-agent.1") ?? "";
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR2"]) {
    assert.ok(agent.includes(`.TP\n\\fB${signal}\\fR\n`), signal);
  }
  const overview = pages.get("serf.1") ?? "";
  for (const term of ["SERF_RPC_ADDR", "SERF_CACHE_DIR", "/var/lib/serf/"]) {
    assert.ok(overview.includes(`.TP\n\\fB${term}\\fR\n`), term);
  }
  assert.ok(overview.includes(".TP\n127\n"));
  const config = pages.get("serf-config.5") ?? "";
  for (const key of FILE_SETTINGS.keys()) {
    assert.ok(config.includes(`.TP\n\\fB${literal(key)}\\fR\n`), key);
  }
});

Deno.test({
  name: "groff accepts the manual pages (wants groff)",
  ignore: lacks("groff"),
  fn: async () => {
    using folder = tempFolder();
    for (const [name, text] of await manPages()) {
      const path = `${folder.path}/${name}`;
      Deno.writeTextFileSync(path, text);
      const { code, stdout, stderr } = await run(
        ["groff", "-man", "-Tutf8", "-ww", "-rF0", path],
      );
      assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }, name);
      // Bold letters are printed twice, one over the other.
      const seen = stdout.replaceAll(/.[\b]/g, "");
      assert.match(seen, /^NAME\n +serf.* - \w/m);
      assert.match(seen, /^(SYNOPSIS|DESCRIPTION)\n/m);
    }
  },
});

Deno.test("plain() escapes everything that roff would interpret", () => {
  assert.equal(plain(".so /etc/passwd"), "\\&.so /etc/passwd");
  assert.equal(plain("'tis"), "\\(aqtis");
  assert.equal(plain("a\\fBb"), "a\\efBb");
  assert.equal(plain("mid-word, -flag"), "mid-word, \\-flag");
  assert.equal(plain("µs"), "\\[u00B5]s");
  assert.equal(literal("a-b"), "a\\-b");
});

Deno.test("inline() keeps the text of links and prints code in bold", () => {
  assert.equal(
    inline("`-x` and **y**, see [this](docs/a.md)."),
    "\\fB\\-x\\fR and \\fBy\\fR, see this.",
  );
});

Deno.test("parseMarkdown() reads all blocks of our pages", () => {
  const page = [
    "# Title",
    "",
    "Two",
    "lines.",
    "",
    "- one",
    "  more",
    "- two",
    "",
    "```sh",
    "# no heading",
    "```",
    "",
    "## Next",
    "",
    "| a | b   |",
    "| - | --- |",
    "| 1 | x\\|y |",
  ].join("\n");
  assert.deepEqual(parseMarkdown(page), [
    {
      title: "Title",
      blocks: [
        { kind: "paragraph", text: "Two lines." },
        { kind: "list", items: ["one more", "two"] },
        { kind: "code", lines: ["# no heading"] },
      ],
    },
    {
      title: "Next",
      blocks: [{ kind: "table", header: ["a", "b"], rows: [["1", "x|y"]] }],
    },
  ]);
  assert.deepEqual(cellsOf("| a |  |"), ["a", ""]);
});

Deno.test("renderBlocks() turns each table row into a term", () => {
  const [, section] = parseMarkdown(
    "# A\n## B\n| Key | Flag | Effect |\n| - | - | - |\n| `k` |  | Does |\n",
  );
  assert.deepEqual(renderBlocks(section?.blocks ?? []), [
    ".TP",
    "\\fBk\\fR",
    "Does.",
  ]);
});

for (
  const [name, shell] of [
    ["serf.bash", "bash"],
    ["_serf", "zsh"],
    ["serf.fish", "fish"],
  ] as const
) {
  Deno.test(`the completions for ${shell} match serf completion`, async () => {
    const files = await documents();
    const { code, stdout } = await serf("completion", shell);
    assert.equal(code, 0);
    assert.equal(files.get(`completions/${name}`), stdout);
  });
}
