/**
 * A list of names runs on exactly its members, or on none, in `serf query` and `serf rollout`.
 *
 * @realtime responses must arrive before their queries end
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { namesInLines, withExactNames } from "../../cmd/cli/name_lists.ts";
import { parseIp } from "../../lib/kit/address.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { until } from "../tools/until.ts";

const NAMES = ["w1", "w.2", "w-2", "x86+gpu", "c++(old", "zürich1"];

Deno.test("withExactNames() leaves patterns and exclusions as they are", () => {
  const known = new Set(NAMES);
  for (
    const text of [
      "name=w.*|zürich1",
      "name=a(b|x86+gpu|c)",
      "name=[|]|w1",
      "name=(?i)W1|W.2",
      "name!=x86+gpu",
      "role=w.2",
    ]
  ) assert.equal(withExactNames(text, known), text);
});

Deno.test("withExactNames() escapes just the dots that match another name", () => {
  const names = [
    "a.b.c",
    "a-b.c",
    "a.b-d",
    "a.bc",
    "x.y",
    "x😀y",
    "...",
    "a..",
  ];
  const known = new Set(names);
  for (const name of names) {
    const pattern = new RegExp(`^${name}$`, "u");
    const isWild = names.some((other) => other !== name && pattern.test(other));
    assert.equal(
      withExactNames(`name=${name}`, known),
      `name=${isWild ? name.replaceAll(".", "\\.") : name}`,
    );
  }
});

Deno.test("withExactNames() does not read all members for each name", () => {
  let passes = 0;
  class CountingSet extends Set<string> {
    override [Symbol.iterator]() {
      passes++;
      return super[Symbol.iterator]();
    }
  }
  const names = Array.from({ length: 1_000 }, (_, i) => `web${i}.example.org`);
  const text = `name=${names.join("|")}`;
  assert.equal(withExactNames(text, new CountingSet(names)), text);
  assert.ok(passes < 10, `${passes} passes`);
});

Deno.test("namesInLines() reads pssh's users and addresses, unless the line is a name", () => {
  const members = Object.entries({
    "web1": "10.0.0.1",
    "ops@web1": "10.0.0.2",
    "10.0.0.2": "10.0.0.3",
    "web6": "fd00::6",
    "old": "10.0.0.9",
    "new": "10.0.0.9",
  }).map(([name, ip]) => ({ name, addr: parseIp(ip) as Uint8Array }));
  const expected = {
    "admin@web1": "web1",
    " admin@10.0.0.1 # first": "web1",
    "ops@web1": "ops@web1",
    "10.0.0.2": "10.0.0.2",
    "root@FD00:0::6": "web6",
    "root@10.0.0.77": "root@10.0.0.77",
    "root@": "root@",
  };
  for (const [line, name] of Object.entries(expected)) {
    assert.deepEqual(namesInLines([line], members), [name], line);
  }
  assert.throws(
    () => namesInLines(["10.0.0.9"], members),
    /address 10.0.0.9: old, new/,
  );
});

Deno.test("a list of names selects its members, or runs nothing", async (t) => {
  await using ends = new AsyncDisposableStack();
  const folder = ends.use(tempFolder({ runs: "" }));
  const eventHandlers = [
    `query:job=echo "$SERF_SELF_NAME" >> ${folder.at("runs")}`,
  ];
  const agents: TestAgent[] = [];
  for (const name of NAMES) {
    const tags = new Map(name === "w-2" ? [["name", "w1"]] : []);
    agents.push(ends.use(await TestAgent.start(name, { eventHandlers, tags })));
  }
  const [agent] = agents;
  assert.ok(agent);
  for (const other of agents.slice(1)) {
    await other.agent.join([agent.gossipAddress], false);
  }
  await until(
    "all know all",
    () => agents.every((each) => each.agent.aliveCount === NAMES.length),
  );
  const file = (content: string | Uint8Array): string => {
    const path = folder.at(crypto.randomUUID());
    Deno.writeFileSync(path, Buffer.from(content));
    return `-nodes-from=${path}`;
  };
  const commands = [
    ["query", "-results"],
    ["rollout", "-settle=0s", "-batch=1/1"],
  ];

  for (const command of commands) {
    const run = async (flags: readonly string[]) => {
      Deno.writeTextFileSync(folder.at("runs"), "");
      const end = await serf([...command, ...flags, "job"], { agent });
      const runs = folder.read("runs").split("\n").filter(Boolean).sort();
      return { code: end.code, said: end.stdout + end.stderr, runs };
    };

    await t.step(`${command[0]} runs on exactly the members`, async () => {
      const cases: readonly (readonly [string[], string[]])[] = [
        [["-where=name=x86+gpu|c++(old|w.2"], ["c++(old", "w.2", "x86+gpu"]],
        [[file("admin@w1\n")], ["w1"]],
        [["-where=name=w1"], ["w1"]],
        [["-where=tag.name=w1"], ["w-2"]],
        [["-where=name=(w1|x86+gpu)"], ["w1", "x86+gpu"]],
        [["-where=name=z.*|x86+gpu|db.*"], ["x86+gpu", "zürich1"]],
        [["-where=name=w1|w9", "-where=name!=w9"], ["w1"]],
        [
          [file("\ufeff# all\r\nw.2 \r\n\r\nc++(old # x\r\nw.2")],
          ["c++(old", "w.2"],
        ],
        [[file(Buffer.from("\ufeffzürich1\r\n", "utf16le"))], ["zürich1"]],
        [
          [file("w1\n"), file("w-2\nx86+gpu\n"), "-where=name=w.*"],
          ["w-2", "w1"],
        ],
      ];
      for (const [flags, expected] of cases) {
        const { code, runs, said } = await run(flags);
        assert.deepEqual({ code, runs }, { code: 0, runs: expected }, said);
      }
    });

    await t.step(`${command[0]} runs nothing for a wrong list`, async () => {
      const cases: readonly (readonly [string, RegExp])[] = [
        ["-where=name=w1\r|w-2\r|zürich1", /no member "w1\\r", "w-2\\r"/],
        ["-where=name=w1|zürich1|w9", /no member w9\n/],
        ["-where=name=w.*|db1.eu", /no member db1\.eu\n/],
        ["-where=name==w1", /only operators are = and !=: write 'name=w1'/],
        [file("w1\nw.*\n"), /no member w\.\*\n/],
        [file("\r\n# none\n"), /lists no member/],
        [file(Buffer.from("zürich1\n", "latin1")), /save the file as UTF-8/],
        [`-nodes-from=${folder.at("missing")}`, /no such file/],
        ["-nodes-from=", /has no value/],
      ];
      for (const [flag, message] of cases) {
        const { code, runs, said } = await run([flag]);
        assert.match(said, message);
        assert.deepEqual({ code, runs }, { code: 1, runs: [] }, said);
      }
    });
  }
});
