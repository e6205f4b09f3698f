/**
 * `-file`, `-output-dir` and the field `began` of `serf query -results`, with real agents.
 *
 * @realtime responses must arrive before their queries end
 */

import assert from "node:assert/strict";
import { outputNameOf, writeOutputs } from "../../../cmd/query/output_dir.ts";
import type { MemberResult } from "../../../lib/rpc/member_results.ts";
import { QUERY_FILE_BYTES_MAX } from "../../../lib/wire/query_results.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import { NOBODY, serf } from "../../tools/command.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";

const ESCAPING = "../b";

Deno.test("outputNameOf() gives each member a file of its own in the directory", () => {
  assert.equal(outputNameOf("zürich1.example.com"), "zürich1.example.com");
  const long = "ü".repeat(256);
  const hostile = ["", ".", "..", "../x", "/x", "a\\b", "c:x", "a/b", "a%2Fb"];
  const names = [...hostile, "NUL", "-rf", "a\0", long, `${long}2`]
    .map(outputNameOf);
  assert.equal(new Set(names).size, names.length);
  for (const name of names) {
    assert.match(name, /^(?!NUL$)[^./\\:\0-][^/\\:\0]*$/);
    assert.ok(new TextEncoder().encode(name).length <= 255);
  }
});

Deno.test("writeOutputs() keeps a file's mode, and no old output of a member that has left", () => {
  using folder = tempFolder({ a: "old", away: "old", other: "old" });
  Deno.chmodSync(folder.at("a"), 0o660);
  const result = {
    node: "a",
    outputBytes: Uint8Array.of(0x78),
  } as MemberResult;
  const { error } = writeOutputs(folder.path, [result], ["away", "new"]);
  assert.equal(error, undefined);
  assert.equal(folder.read("a"), "x");
  assert.equal((Deno.statSync(folder.at("a")).mode ?? 0) & 0o777, 0o660);
  const names = [...Deno.readDirSync(folder.path)].map(({ name }) => name);
  assert.deepEqual(names.sort(), ["a", "other"]);
});

for (const clusterName of ["", "named"]) {
  Deno.test(`-file reaches handlers unchanged, in the cluster "${clusterName}"`, async () => {
    using folder = tempFolder({ victim: "kept" });
    const settings = { clusterName, eventHandlers: ["query:echo=cat"] };
    await using a = await TestAgent.start("a", settings);
    await using b = await TestAgent.start(ESCAPING, settings);
    await b.agent.join([a.gossipAddress], false);
    await until("they have met", () => a.agent.aliveCount === 2);
    Deno.mkdirSync(folder.at("out"));
    Deno.symlinkSync(folder.at("victim"), folder.at("out/a"));

    for (const size of [QUERY_FILE_BYTES_MAX, 1_100, 3, 0]) {
      const file = crypto.getRandomValues(new Uint8Array(size)).fill(0xff, -1);
      Deno.writeFileSync(folder.at("job"), file);
      const { code, stdout } = await serf([
        "query",
        "-results",
        "-format=json",
        `-file=${folder.at("job")}`,
        `-output-dir=${folder.at("out")}`,
        "echo",
      ], { agent: a });
      assert.equal(code, 0, stdout);
      const { results } = JSON.parse(stdout);
      assert.equal(results.length, 2);
      for (const { node, began, output_file } of results) {
        assert.equal(began, "yes");
        assert.equal(output_file, folder.at(`out/${outputNameOf(node)}`));
        assert.deepEqual(Deno.readFileSync(output_file), file);
      }
    }
    assert.equal(folder.read("victim"), "kept");
    assert.equal([...Deno.readDirSync(folder.path)].length, 3);
  });
}

Deno.test("mistakes with files, and a late -h, fail before the agent is asked", async () => {
  using folder = tempFolder({
    job: "x",
    long: "x".repeat(QUERY_FILE_BYTES_MAX + 1),
  });
  const job = `-file=${folder.at("job")}`;
  const results = ["query", "-results"];
  const cases: readonly (readonly [string[], RegExp])[] = [
    [["query", job, "run"], /-file needs -results/],
    [["query", "-output-dir=x", "run"], /-output-dir needs -results/],
    [[...results, job, "run", "v2"], /either a payload or -file/],
    [[...results, "-file=", "run"], /-file has no value/],
    [[...results, `-file=${folder.at("long")}`, "run"], /more than 65536/],
    [[...results, "-file=-", "-nodes-from=-", "run"], /both read standard/],
    [[...results, `-output-dir=${folder.at("job")}`, "run"], /No query was/],
    [[...results, "run", "\ufffd"], /-file=FILE/],
    [[...results, "run", "-h"], /put -- before it/],
    [["rollout", "run", "--help"], /put -- before it/],
  ];
  for (const [args, message] of cases) {
    const { code, stdout, stderr } = await serf(args, { agent: NOBODY });
    assert.match(stdout + stderr, message);
    assert.equal(code, 1);
  }
  for (const args of [["query", "run"], results, ["rollout", "-batch", "2"]]) {
    const { code, stderr } = await serf([...args, "-h"], { agent: NOBODY });
    assert.match(stderr, /^Usage/);
    assert.equal(code, 0);
  }
});

Deno.test("a truncated output gives exit code 3 only with -output-dir, and a failure still gives 1", async () => {
  using folder = tempFolder({});
  const eventHandlers = ["query:long=seq 20000", "query:bad=seq 20000; false"];
  await using agent = await TestAgent.start("a", { eventHandlers });
  const ask = (...args: string[]) =>
    serf(["query", "-results", ...args], { agent });
  const dir = `-output-dir=${folder.path}`;
  const { code, stderr } = await ask(dir, "long");
  assert.equal(code, 3);
  assert.match(stderr, /The output of a is truncated/);
  assert.equal((await ask("long")).code, 0);
  assert.equal((await ask(dir, "bad")).code, 1);
});
