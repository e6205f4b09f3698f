/** What lasts of a drain when the agent ends, and how operators and rollouts share the tag. */

import assert from "node:assert/strict";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import type { DrainStep } from "../../../lib/agent/tags/rollout_drain.ts";
import { drainChanges } from "../../../lib/parts/drains/report.ts";
import { serf } from "../../tools/command.ts";
import { tempFolder } from "../../tools/folder.ts";
import { servePort } from "../../tools/http_port.ts";
import { until } from "../../tools/until.ts";
import { TestAgent } from "../test_agent.ts";

/** The reason of the drain, `yes` if it has none, or `no` without a drain. */
function drainOf({ agent }: TestAgent): string {
  const { tags } = agent.node.engine.localMember();
  return tags.get("drain.reason") ?? tags.get("drain") ?? "no";
}

/** The drain with which an agent starts. */
async function drainAtStart(layer: SettingsLayer): Promise<string> {
  await using again = await TestAgent.start("a", layer);
  return drainOf(again);
}

type Step = DrainStep | "order" | "undo";

const HELD = "rollout v2";
const FAILED = "rollout v2 did not succeed";

/** Steps, the drain after them, and the drain after a restart. */
const SCENARIOS: readonly (readonly [readonly Step[], string, string])[] = [
  [["order"], "disk", "disk"],
  [["order", "undo"], "no", "no"],
  [["drain"], HELD, "no"],
  [["drain", "undrain"], "no", "no"],
  [["drain", "deploy"], HELD, FAILED],
  [["drain", "deploy", "succeed"], "no", "no"],
  [["drain", "deploy", "fail"], FAILED, FAILED],
  [["drain", "deploy", "fail", "undo"], "no", "no"],
  [["drain", "deploy", "fail", "drain", "undrain"], FAILED, FAILED],
  [["drain", "deploy", "fail", "drain", "deploy", "succeed"], "no", "no"],
  [["drain", "deploy", "fail", "order", "succeed"], "disk", "disk"],
  [["order", "drain", "undrain"], "disk", "disk"],
  [["order", "drain", "deploy", "succeed"], "disk", "disk"],
  [["drain", "deploy", "order", "succeed"], "disk", "disk"],
  [["order", "drain", "undo"], HELD, "no"],
  [["order", "drain", "deploy", "undo"], HELD, FAILED],
  [["order", "drain", "deploy", "undo", "succeed"], "no", "no"],
];

for (const setting of ["snapshotPath", "tagsFile"] as const) {
  Deno.test(`operators and rollouts keep their own drains, with ${setting}`, async () => {
    for (const [steps, now, afterRestart] of SCENARIOS) {
      using folder = tempFolder({});
      const layer = { [setting]: folder.at("kept") };
      {
        await using a = await TestAgent.start("a", layer);
        const { tags } = a.agent;
        for (const step of steps) {
          await (step === "order" || step === "undo"
            ? tags.change(drainChanges(step === "order", "disk"))
            : tags.stepRollout(step, "v2"));
        }
        await tags.reload(new Map());
        assert.equal(drainOf(a), now, steps.join());
      }
      assert.equal(await drainAtStart(layer), afterRestart, steps.join());
    }
  });
}

for (const setting of ["snapshotPath", "tagsFile"] as const) {
  Deno.test(`a machine made from the image of a drained one is not drained, with ${setting}`, async () => {
    using folder = tempFolder({});
    const layer = { [setting]: folder.at("kept") };
    {
      await using a = await TestAgent.start("a", layer);
      await a.agent.tags.change(drainChanges(true, "image"));
      await a.agent.tags.stepRollout("drain", "v2");
      await a.agent.tags.stepRollout("deploy", "v2");
    }
    for (const start of ["first", "second"]) {
      await using b = await TestAgent.start("b", layer);
      assert.equal(drainOf(b), "no", start);
      if (start === "second") {
        await b.agent.tags.change(drainChanges(true, "own"));
      } else {
        await b.logged(
          `[WARN] agent: ${folder.at("kept.drain")} has a drain of "a". ` +
            "This member has another name, so it is not drained",
        );
      }
    }
    await using b = await TestAgent.start("b", layer);
    assert.equal(drainOf(b), "own");
  });
}

Deno.test("a drain without a name belongs to the first agent that finds it", async () => {
  using folder = tempFolder({
    "snap.drain": '{"operator":{"reason":"disk"},"format":1}',
  });
  const layer = { snapshotPath: folder.at("snap") };
  assert.equal(await drainAtStart(layer), "disk");
  await using b = await TestAgent.start("b", layer);
  assert.equal(drainOf(b), "no");
});

Deno.test("a restored drain is logged, and lasts over reloads and further restarts", async () => {
  using folder = tempFolder({});
  const layer = { snapshotPath: folder.at("snap") };
  {
    await using agent = await TestAgent.start("a", layer);
    const { stderr } = await serf(["tags", "-set", "drain=yes"], { agent });
    assert.equal(stderr, "");
    assert.match(folder.read("snap.drain"), /"format":1,"serf":"\d[^"]*"\}$/);
  }
  {
    await using a = await TestAgent.start("a", layer);
    assert.match(a.lines.join("\n"), /This member is still drained, as /);
    await a.agent.tags.reload(new Map([["role", "web"]]));
    await a.agent.tags.change({ set: new Map([["x", "1"]]), delete: [] });
    assert.equal(drainOf(a), "yes");
  }
  // A new tags file does not end it.
  const tagsFile = folder.at("tags");
  assert.equal(await drainAtStart({ ...layer, tagsFile }), "yes");
  assert.equal(await drainAtStart({ ...layer, tagsFile }), "yes");
});

Deno.test("the tags file has a copy of the drain, which outlasts the drain file", async () => {
  using folder = tempFolder({});
  const layer = { tagsFile: folder.at("tags") };
  {
    await using a = await TestAgent.start("a", layer);
    await a.agent.tags.change(drainChanges(true, "disk"));
  }
  Deno.removeSync(folder.at("tags.drain"));
  assert.equal(await drainAtStart(layer), "disk");
});

Deno.test("a drain that 0.2.15 has stored in the tags file lasts, unless it had ended", async () => {
  const marker = '{"in_tags_file":true,"node":"a","format":1,"serf":"0.2.15"}';
  const drained = '{"drain":"yes","drain.reason":"disk"}';
  for (const base of ["snap", "tags"]) {
    for (const [tags, expected] of [[drained, "disk"], ["{}", "no"]] as const) {
      using folder = tempFolder({ tags, [`${base}.drain`]: marker });
      const layer = {
        tagsFile: folder.at("tags"),
        snapshotPath: base === "snap" ? folder.at("snap") : "",
      };
      assert.equal(await drainAtStart(layer), expected);
      folder.write("tags", "{}");
      {
        await using a = await TestAgent.start("a", layer);
        assert.equal(drainOf(a), expected, "after a rewrite");
        await a.agent.tags.change(drainChanges(false));
      }
      assert.equal(await drainAtStart(layer), "no");
    }
  }
});

Deno.test("a drain in the settings is not stored", async () => {
  using folder = tempFolder({});
  const layer = { snapshotPath: folder.at("snap") };
  {
    const tags = new Map([["drain", "yes"]]);
    await using a = await TestAgent.start("a", { ...layer, tags });
    await a.agent.tags.change({ set: new Map([["x", "1"]]), delete: [] });
  }
  assert.equal(await drainAtStart(layer), "no");
});

Deno.test("a drain that cannot be stored takes effect, with a warning", async () => {
  using folder = tempFolder({});
  const layer = { snapshotPath: folder.at("snap") };
  // The temporary file cannot be created, whoever runs the test.
  const obstacle = folder.at("snap.drain.new");
  Deno.mkdirSync(`${obstacle}/full`, { recursive: true });
  {
    await using agent = await TestAgent.start("a", layer);
    for (const args of [["drain"], ["tags", "-set", "drain=yes"]]) {
      const { code, stderr } = await serf(args, { agent });
      assert.equal(code, 0);
      assert.match(stderr, /^Warning: the drain will not survive a restart/);
    }
    assert.equal(drainOf(agent), "yes");
    Deno.removeSync(obstacle, { recursive: true });
    await agent.agent.tags.change({ set: new Map([["x", "1"]]), delete: [] });
    await until(
      "it is stored",
      () => !agent.agent.tags.drainReport.has("warning"),
    );
  }
  assert.equal(await drainAtStart(layer), "yes");
});

Deno.test("an agent starts drained if it cannot read its drain file", async () => {
  const unreadable = "the stored drain could not be read";
  const files = [
    ['{"operator":{"reason":"disk"},"more":1}', "disk"],
    ["", "no"],
    ['{"operator":{"rea', unreadable],
    ['{"drains":[],"format":9,"serf":"9.1.0"}', unreadable],
  ] as const;
  for (const [text, expected] of files) {
    using folder = tempFolder({ "snap.drain": text });
    const layer = { snapshotPath: folder.at("snap") };
    assert.equal(await drainAtStart(layer), expected);
    assert.equal(await drainAtStart(layer), expected, "the second time");
    const aside = [...Deno.readDirSync(folder.path)]
      .filter(({ name }) => name.includes(".aside-"))
      .map(({ name }) => folder.read(name));
    assert.deepEqual(aside, expected === unreadable ? [text] : []);
  }
});

Deno.test("a reason that has no room does not keep the agent from starting", async () => {
  const stored = { operator: { reason: "r".repeat(100) } };
  using folder = tempFolder({ "snap.drain": JSON.stringify(stored) });
  const tags = new Map([["long", "x".repeat(450)]]);
  const layer = { snapshotPath: folder.at("snap"), tags };
  assert.equal(await drainAtStart(layer), "yes");
});

Deno.test("a drain that has no room is named, by -check as by the start", async () => {
  const stored = JSON.stringify({ operator: { reason: "" } });
  const long = "x".repeat(500);
  const tagsText = JSON.stringify({ a: long });
  using folder = tempFolder({ "snap.drain": stored, "tags": tagsText });
  const [snapshotPath, tagsFile] = [folder.at("snap"), folder.at("tags")];
  const said = /is drained, as \S+snap\.drain says, .* or delete that file/;
  for (
    const [flag, layer] of [
      [`-tag=a=${long}`, { tags: new Map([["a", long]]) }],
      [`-tags-file=${tagsFile}`, { tagsFile }],
    ] as const
  ) {
    await assert.rejects(drainAtStart({ snapshotPath, ...layer }), said);
    const flags = ["-bind=127.0.0.1", `-snapshot=${snapshotPath}`, flag];
    const { code, stdout } = await serf(["agent", "-check", ...flags]);
    assert.equal(code, 1);
    assert.match(stdout, said);
  }
  assert.equal(folder.read("tags"), tagsText);
  Deno.removeSync(folder.at("snap.drain"));
  assert.equal(await drainAtStart({ snapshotPath, tagsFile }), "no");
});

Deno.test("programs learn that a drain will not last, in JSON and over HTTP", async () => {
  using folder = tempFolder({});
  for (const snapshotPath of ["", folder.at("snap")]) {
    const expected = snapshotPath === "" ? /has no snapshot/ : /^$/;
    await using agent = await TestAgent.start("a", {
      snapshotPath,
      httpTrustLocal: true,
    });
    for (const args of [["drain"], ["tags", "-set", "drain=yes"]]) {
      const { stdout } = await serf([...args, "-format=json"], { agent });
      assert.match(JSON.parse(stdout).warnings?.join() ?? "", expected);
    }
    await using port = await servePort(agent.agent);
    for (
      const [method, path, body, status] of [
        ["POST", "drain", "{}", 204],
        ["PATCH", "tags", '{"drain": "yes"}', 200],
      ] as const
    ) {
      const headers = { "Content-Type": "application/json" };
      const url = `${port.url}/v1/${path}`;
      const answer = await fetch(url, { method, headers, body });
      await answer.body?.cancel();
      assert.equal(answer.status, status);
      assert.match(answer.headers.get("Serf-Warning") ?? "", expected);
    }
  }
});

Deno.test("a token may set the reason with the right for the drain, or for the reason", async () => {
  for (const right of ["tags:drain", "tags:drain.*", "tags:other"]) {
    using folder = tempFolder({});
    const tokensFile = folder.at("tokens");
    const flags = [`-allow=${right}`, `-tokens-file=${tokensFile}`];
    const { stdout } = await serf(["token", "create", "t", ...flags]);
    await using agent = await TestAgent.start("a", { tokensFile });
    const set = async (tag: string) => {
      const args = ["tags", `-rpc-auth=${stdout.split("\n")[0]}`, "-set", tag];
      return (await serf(args, { agent })).code === 0;
    };
    assert.equal(await set("drain.reason=x"), right !== "tags:other", right);
    assert.equal(await set("drain=yes"), right === "tags:drain", right);
  }
});
