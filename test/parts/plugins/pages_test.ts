/** What the pages about plug-ins say is so: the list of kinds, and the examples. */

import assert from "node:assert/strict";
import { KIND_NAMES, loadKind } from "../../../lib/parts/plugins/registry.ts";
import { lacks } from "../../tools/programs.ts";
import { PluginBench } from "../../tools/plugins/harness.ts";
import { viewMember } from "../../tools/fake_agent.ts";

function page(name: string): string {
  return Deno.readTextFileSync(
    new URL(`../../../docs/reference/${name}`, import.meta.url),
  );
}

/** The blocks of code in some language. */
function blocks(text: string, language: string): string[] {
  return [...text.matchAll(
    new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\`$`, "gm"),
  )].map(([, code = ""]) => code);
}

Deno.test("docs/reference/plugins.md has a row for each kind", async () => {
  const rows = [
    ...page("plugins.md").matchAll(/^\| `([\w-]+)` +\| (.*?) +\|$/gm),
  ]
    .map(([, name, about]) => [name, about]);
  const kinds = await Promise.all(KIND_NAMES.map(loadKind));
  assert.deepEqual(rows, kinds.map(({ name, about }) => [name, about]));
});

Deno.test("the template of docs/reference/templates.md gives the result shown there", async () => {
  const folder = await Deno.makeTempDir();
  const text = page("templates.md");
  const [template = ""] = blocks(text, "liquid");
  const [result = ""] = blocks(text, "txt");
  await Deno.writeTextFile(`${folder}/in`, template);
  await using plugin = await PluginBench.start(
    { use: "template", template: `${folder}/in`, file: `${folder}/out` },
    [
      viewMember("web1", { port: "8080" }, { ip: "10.0.0.1" }),
      viewMember("web2", { port: "8080", weight: "3" }, { ip: "10.0.0.2" }),
    ],
  );
  await plugin.inStep();
  assert.equal(await Deno.readTextFile(`${folder}/out`), result);
});

Deno.test("docs/reference/templates.md is right about groups, and about comparing tags", async () => {
  const folder = await Deno.makeTempDir();
  const [, grouping = ""] = blocks(page("templates.md"), "liquid");
  const comparisons = [
    'none == ""',
    "none == blank",
    "port == 80",
    'port == "80"',
  ]
    .map((text) => `{{ servers[0].tags.${text} }}`);
  await Deno.writeTextFile(`${folder}/in`, grouping + comparisons.join(" "));
  await using plugin = await PluginBench.start(
    { use: "template", template: `${folder}/in`, file: `${folder}/out` },
    [viewMember("a", { role: "web", port: "80" }, { ip: "10.0.0.1" })],
  );
  await plugin.inStep();
  assert.equal(
    await Deno.readTextFile(`${folder}/out`),
    "\nbackend web\n  balance roundrobin\n  server a 10.0.0.1:80\nfalse true true true",
  );
});

Deno.test(
  "the script of docs/reference/templates.md gets the fields that the page names",
  { ignore: lacks("jq") },
  async () => {
    const folder = await Deno.makeTempDir();
    const text = page("templates.md");
    const script = blocks(text, "sh").find((code) => code.startsWith("#!"));
    assert.ok(script);
    const file = `${folder}/script`;
    await Deno.writeTextFile(
      file,
      `echo "$0" > /dev/null; tee ${folder}/input | (${
        script.replaceAll("/run/", `${folder}/`)
      })`,
    );
    const web1 = viewMember(
      "web1",
      { role: "web", port: "8080" },
      { ip: "10.0.0.1" },
    );
    await using plugin = await PluginBench.start(
      { use: "exec", command: ["/bin/sh", file] },
      [web1, viewMember("dead", {}, { status: "failed" })],
    );
    await plugin.inStep();
    assert.equal(
      await Deno.readTextFile(`${folder}/tunnels`),
      "10.0.0.1 web1\n",
    );
    const { v, members: [first] } = JSON.parse(
      await Deno.readTextFile(`${folder}/input`),
    );
    const [, named = ""] = /Each member has([^]*?)\.\s`render`/.exec(text) ??
      [];
    const fields = [...named.matchAll(/`(\w+)`/g)].map(([, field]) => field);
    assert.deepEqual([v, Object.keys(first)], [1, fields]);
  },
);
