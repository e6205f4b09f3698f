/** The chain from a command to a page, with tiny parts; and the places of the real ones. */

import assert from "node:assert/strict";
import { poll } from "../../test/tools/e2e/harness.ts";
import { filled, placesOf } from "./pages.ts";
import { type Part, PARTS } from "./parts.ts";
import {
  CIRCUMSTANCES,
  fill,
  measure,
  type RecordOptions,
  resultOf,
} from "./record.ts";
import { type Table, tablesOf } from "../../build/markdown.ts";
import {
  columns,
  groupsOf,
  lasts,
  rowsWith,
  sorted,
  turned,
} from "./tables.ts";

const ROOT = new URL("../..", import.meta.url).pathname;
/** So long that the formatter breaks the line with it. */
const MACHINE =
  "96 cores (Intel(R) Xeon(R) Platinum 8375C CPU @ 2.90GHz), Linux 6.1.0";
const RUN = { commit: "abc123", machine: MACHINE, isQuick: false, env: {} };
const PAGE = `# A page

<!--record:circumstances-->

Commit \`old\`, 1 core.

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
function printing(path: string): Part {
  const commands = [`deno run -A ${path}`];
  return { commands, quick: commands, minutes: 1 };
}

Deno.test("a record runs what is missing, and fills its places in the page", async () => {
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
      'console.log("3 nodes\\n| dist/serf | serf |\\n| - | - |\\n| 1 ms | 2 ms |")';
    const small = printing(script("small", table));
    const broken = printing(script("broken", `${table}; Deno.exit(1);`));
    const told: string[] = [];
    const options: RecordOptions = {
      ...RUN,
      folder: `${folder}/results`,
      tell: (text) => told.push(text),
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
    assert.match(text, /^Commit `old`, 1 core\.$/m);
    // What has failed keeps its place as it was, and runs again.
    assert.ok(text.endsWith(PAGE.slice(PAGE.indexOf("In between"))));
    told.length = 0;
    script("small", "Deno.exit(1);");
    script("broken", table);
    const check = () => Promise.reject(new Error("changed"));
    await assert.rejects(measure({ ...options, check }), {
      message: "changed",
    });
    assert.deepEqual(await measure(options), []);
    assert.ok(told.every((text) => !text.startsWith("small: done")));
    await fill(page, options);
    // All tables belong to this commit, which the page says once.
    const whole = Deno.readTextFileSync(page);
    assert.doesNotMatch(whole, /\| old \||`old`/);
    assert.equal(whole.match(/Commit `abc123`/g)?.length, 1);
    // That stays so if only a part is measured again.
    await fill(page, { ...options, parts: { small, missing: broken } });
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
      ...{ ...RUN, folder, tell() {} },
      ...{ parts: { stopped: printing(path) }, signal: stop.signal },
    });
    await poll(() => {
      try {
        return Deno.statSync(ready).isFile;
      } catch {
        return false;
      }
    }, 60_000);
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
    const told: string[] = [];
    const failed = await measure({
      ...RUN,
      folder,
      tell: (text) => told.push(text.replace(/ in .*/, "")),
      parts: {
        calm: { ...printing(path), isTimed: true },
        one: printing(path),
        two: printing(path),
      },
    });
    assert.deepEqual(failed, []);
    assert.deepEqual(told.slice(-2), ["calm: begins", "calm: done"]);
    assert.deepEqual(
      told.slice(0, -2).toSorted(),
      ["one: begins", "one: done", "two: begins", "two: done"],
    );
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("a picture of the tables is beside the page", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "serf_record_" });
  try {
    const script = `${folder}/part.ts`;
    const table = "| nodes | ms |\\n| - | - |\\n| 10 | 5 |\\n| 100 | 9 |";
    Deno.writeTextFileSync(script, `console.log("${table}");`);
    const page = `${folder}/page.md`;
    Deno.writeTextFileSync(page, "<!--record:part-->\n");
    const parts = {
      part: {
        ...printing(script),
        chart: ([table = []]: readonly Table[]) => ({
          ...{ path: "growth.svg", title: "Growth", table },
          isLogarithmic: true,
        }),
      },
    };
    const options: RecordOptions = {
      ...RUN,
      ...{ parts, folder: `${folder}/results`, tell() {} },
    };
    await measure(options);
    await fill(page, options);
    assert.match(
      Deno.readTextFileSync(page),
      /^!\[Growth\]\(growth\.svg\)\n\n\| nodes \| ms \|$/m,
    );
    // From the largest value at the top of its line to 5/9 of it.
    const picture = Deno.readTextFileSync(`${folder}/growth.svg`);
    assert.match(picture, /<path d="M310 73\.8L840 56"/);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("each part has one place in the page, and each place its part", () => {
  const places = placesOf(Deno.readTextFileSync(`${ROOT}docs/benchmarks.md`));
  const names = [CIRCUMSTANCES, ...Object.keys(PARTS)];
  assert.deepEqual(places.toSorted(), names.toSorted());
});

Deno.test("filled() changes only the places with a text", () => {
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

Deno.test("columns() picks and renames, turned() swaps rows and columns", () => {
  const table = [["a", "b", "c"], ["1", "2", "3"]];
  assert.deepEqual(columns(table, { c: "C", a: "A" }), [["C", "A"], [
    "3",
    "1",
  ]]);
  assert.throws(() => columns(table, { d: "D" }), {
    message: 'There is no column "d"',
  });
  assert.deepEqual(turned(table), [["a", "1"], ["b", "2"], ["c", "3"]]);
});

Deno.test("rowsWith() leaves out the other rows", () => {
  const table = [["a", "b"], ["1", "on"], ["2", "off"]];
  assert.deepEqual(rowsWith(table, "b", "on"), [["a", "b"], ["1", "on"]]);
});

Deno.test("sorted() counts, lasts() leaves one value in each cell", () => {
  const table = [["n", "s"], ["10", "1 / 2"], ["9", "3"]];
  assert.deepEqual(sorted(table), [["n", "s"], ["9", "3"], ["10", "1 / 2"]]);
  assert.deepEqual(lasts(table), [["n", "s"], ["10", "2"], ["9", "3"]]);
});

Deno.test("groupsOf() takes rows in order, and the rest", () => {
  assert.deepEqual(groupsOf([["1"], ["2"], ["3"]], 2), [[["1"], ["2"]], [[
    "3",
  ]]]);
});
