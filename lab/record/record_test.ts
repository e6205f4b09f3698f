/** The chain from a command to a page, with tiny parts; and the slots of the real ones. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { tablesOf } from "../../build/markdown.ts";
import { untilTrue } from "../../test/tools/until.ts";
import { ROWS } from "../bench/cluster/results.ts";
import { fill } from "./fill.ts";
import { filled, slotsOf, textIn } from "./slots.ts";
import { MEASURED_PAGES, PAGES, PARTS, type RecordPart } from "./parts.ts";
import { measure, resultOf } from "./record.ts";
import { SUMMARIES, type Summary } from "./summaries.ts";
import { columns, rows, rowsWith, transpose } from "./tables.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** So long that the formatter breaks the line with it. */
const MACHINE =
  "96 cores (Intel(R) Xeon(R) Platinum 8375C CPU @ 2.90GHz), Linux 6.1.0";
const RUN = { commit: "abc123", machine: MACHINE, isQuick: false, env: {} };
const PAGE = `# A page

<!--record:first-->

| stale |
| ----- |

<!--record:small-->

| older |
| ----- |

In between.

<!--record:broken-->

| old |
| --- |
| 1   |

The end.
`;

/** A part that prints the text of a file. */
function printing(path: string): RecordPart {
  const commands = [`deno run -A ${path}`];
  return { commands, minutes: 1 };
}

Deno.test("a record runs what is missing, and fills its slots in the page", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "serf_record_" });
  try {
    const script = (name: string, text: string): string => {
      const path = `${folder}/${name}.ts`;
      Deno.writeTextFileSync(path, text);
      return path;
    };
    const page = `${folder}/page.md`;
    Deno.writeTextFileSync(page, PAGE);
    const table =
      'console.log("3 nodes\\n| ours | HashiCorp\'s |\\n| - | - |\\n| 1 ms | 2 ms |")';
    const small = {
      ...printing(script("small", table)),
      isTimed: true,
      hasProcessNamespace: true,
    };
    const broken = printing(script("broken", `${table}; Deno.exit(1);`));
    const lines: string[] = [];
    const first: Summary = {
      parts: ["broken"],
      show: ([table]) => [["summary"], [table?.[1]?.[0] ?? ""]],
    };
    const options = {
      ...RUN,
      summaries: { first },
      folder: `${folder}/results`,
      report: (text: string) => lines.push(text),
      parts: { small, broken },
    };
    assert.deepEqual(await measure(options), ["broken"]);
    await fill(page, options);
    const text = Deno.readTextFileSync(page);
    assert.ok(
      text.replace(/\s+/g, " ").replace(/\d{4}-\d\d-\d\d\./, "DAY.").includes(
        `small.ts\` Commit \`abc123\`, ${MACHINE}, DAY. |`,
      ),
      text,
    );
    assert.match(text, /\| ours \| HashiCorp's \|\n.*\n\| 1 ms \| 2 ms {8}\|/);
    assert.doesNotMatch(text, /older|3 nodes/);
    // A summary waits for its part.
    assert.match(text, /stale/);
    // A part that has failed keeps its slot as it was, and runs again.
    assert.ok(text.endsWith(PAGE.slice(PAGE.indexOf("In between"))));
    lines.length = 0;
    script("small", "Deno.exit(1);");
    script("broken", table);
    const check = () => Promise.reject(new Error("changed"));
    await assert.rejects(measure({ ...options, check }), {
      message: "changed",
    });
    assert.deepEqual(await measure(options), []);
    assert.ok(lines.every((text) => !text.startsWith("small: done")));
    await fill(page, options);
    const whole = Deno.readTextFileSync(page);
    assert.doesNotMatch(whole, /\| old \|/);
    assert.match(whole, /broken\.ts`\n\nCommit `abc123`\.\n\n\| ours/);
    assert.match(whole, /\| summary \|\n.*\n\| 1 ms .*\n\nCommit `abc123`/);
    await fill(page, options);
    assert.equal(Deno.readTextFileSync(page), whole);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("a part that is stopped has no result, even if it ends well", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "serf_record_" });
  try {
    const ready = `${folder}/ready`;
    const path = `${folder}/stopped.ts`;
    Deno.writeTextFileSync(
      path,
      `Deno.addSignalListener("SIGTERM", () => {
        console.log("| runs |\\n| - |\\n| 0 |");
        Deno.exit();
      });
      setInterval(() => {}, 1e9);
      Deno.writeTextFileSync("${ready}", "");`,
    );
    const stop = new AbortController();
    const ended = measure({
      ...RUN,
      folder,
      report() {},
      parts: { stopped: printing(path) },
      signal: stop.signal,
    });
    await untilTrue("the command runs", () => Deno.statSync(ready).isFile);
    stop.abort();
    assert.deepEqual(await ended, []);
    assert.equal(resultOf(folder, "stopped"), undefined);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("parts run beside each other, but not beside those that need a calm machine", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "serf_record_" });
  try {
    const path = `${folder}/part.ts`;
    Deno.writeTextFileSync(path, 'console.log("| a |\\n| - |\\n| 1 |");');
    const lines: string[] = [];
    const failed = await measure({
      ...RUN,
      folder,
      report: (text) => lines.push(text.replace(/ in .*/, "")),
      parts: {
        calm: { ...printing(path), isTimed: true },
        one: printing(path),
        two: printing(path),
      },
    });
    assert.deepEqual(failed, []);
    assert.deepEqual(lines.slice(-2), ["calm: begins", "calm: done"]);
    assert.deepEqual(
      lines.slice(0, -2).toSorted(),
      ["one: begins", "one: done", "two: begins", "two: done"],
    );
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("each part and each summary has one slot in the pages", () => {
  const slots = PAGES
    .flatMap((page) => slotsOf(Deno.readTextFileSync(ROOT + page)));
  const names = Object.keys({ ...PARTS, ...SUMMARIES });
  assert.deepEqual(slots.toSorted(), names.toSorted());
});

Deno.test("each table of the measurements is in a slot, so that no record skips it", () => {
  for (const path of MEASURED_PAGES) {
    const page = Deno.readTextFileSync(ROOT + path);
    assert.deepEqual(tablesOf(filled(page, () => "")), [], path);
  }
});

Deno.test("the summaries in the pages agree with the tables of the parts", () => {
  const pages = PAGES.map((page) => Deno.readTextFileSync(ROOT + page)).join(
    "\n",
  );
  const shown = (slot: string) => tablesOf(textIn(pages, slot));
  for (const [name, summary] of Object.entries(SUMMARIES)) {
    assert.deepEqual(
      shown(name),
      [summary.show(summary.parts.flatMap(shown))],
      name,
    );
  }
});

Deno.test("the part of clusters shows only rows that its benchmark has", () => {
  const titles = Object.values(ROWS).map(({ title }) => title);
  const printed = [
    ["3 agents, medians", "dist/serf", "serf", "ratio"],
    ...[...titles, "live agents called failed"]
      .map((title) => [title, "1 s", "2 s", "0.5"]),
  ];
  const [times] = PARTS.cluster?.show?.([printed]) ?? [];
  assert.deepEqual(times?.slice(0, 2), [
    ["3 agents, medians", "Ours", "HashiCorp's"],
    ["An event has reached all members", "1 s", "2 s"],
  ]);
});

Deno.test("filled() changes only the slots with a text", () => {
  assert.equal(filled(PAGE, () => undefined), PAGE);
  const text = filled(PAGE, (name) => name === "small" ? "New: $1" : undefined);
  assert.equal(text, PAGE.replace("| older |\n| ----- |", () => "New: $1"));
});

Deno.test("tablesOf() joins tables with the same header", () => {
  const table = (row: string) => `| a | b |\n| --- | --- |\n${row}\n`;
  const other = "| c |\n| - |\n| 5 |";
  assert.deepEqual(
    tablesOf(`${table("| 1 | 2 |")}\n${other}\ntext\n${table("| 3 | 4 |")}`),
    [[["a", "b"], ["1", "2"], ["3", "4"]], [["c"], ["5"]]],
  );
  assert.deepEqual(tablesOf("nothing"), []);
});

Deno.test("columns() picks and renames, transpose() swaps rows and columns", () => {
  const table = [["a", "b", "c"], ["1", "2", "3"]];
  assert.deepEqual(columns(table, { c: "C", a: "A" }), [
    ["C", "A"],
    ["3", "1"],
  ]);
  assert.throws(() => columns(table, { d: "D" }), {
    message: 'No row or column is called "d"',
  });
  assert.deepEqual(transpose(table), [["a", "1"], ["b", "2"], ["c", "3"]]);
});

Deno.test("rowsWith() leaves out the other rows", () => {
  const table = [["a", "b"], ["1", "on"], ["2", "off"]];
  assert.deepEqual(rowsWith(table, "b", "on"), [["a", "b"], ["1", "on"]]);
});

Deno.test("rows() picks and renames, and keeps the header", () => {
  const table = [["", "ms"], ["a", "1"], ["b", "2"]];
  assert.deepEqual(rows(table, { b: "B" }), [["", "ms"], ["B", "2"]]);
  assert.throws(() => rows(table, { c: "C" }), {
    message: 'No row or column is called "c"',
  });
});

Deno.test("fill() formats a page in dist, where -quick has its copies", async () => {
  Deno.mkdirSync(`${ROOT}dist/test`, { recursive: true });
  const folder = Deno.makeTempDirSync({ dir: `${ROOT}dist/test` });
  try {
    const page = `${folder}/page.md`;
    Deno.writeTextFileSync(page, "#   Title\n");
    await fill(page, { parts: {}, summaries: {}, folder });
    assert.equal(Deno.readTextFileSync(page), "# Title\n");
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});
