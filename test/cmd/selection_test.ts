/**
 * A selection means the same at every entry point.
 *
 * Members and conditions are generated from the seed of `test/properties.ts`. The members are real
 * nodes, one of which has failed. JavaScript's own expressions give the expected result.
 *
 * @realtime responses must arrive before their queries end
 */

import assert from "node:assert/strict";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import { OpenParts } from "../../lib/agent/open_parts.ts";
import { conditionsFrom } from "../../lib/selection/conditions.ts";
import type { JsonRead } from "../../lib/kit/json_reader.ts";
import { HttpClient } from "../../lib/mod.ts";
import { listMembers, planConditions } from "../../lib/operations/members.ts";
import { targetsPath, wordsOf } from "../../lib/parts/http/ui/where.js";
import { TestAgent } from "../agent/test_agent.ts";
import { Nodes } from "../api/serf_nodes.ts";
import { fc } from "../properties.ts";
import { serf } from "../tools/command.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { tempFolder } from "../tools/folder.ts";
import { until } from "../tools/until.ts";

type Tags = Record<string, string>;
type Pair = readonly [key: string, expression: string];

interface Member {
  readonly name: string;
  readonly status: string;
  readonly tags: Tags;
}

const NAMES = ["web1", "web10", "web2.eu", "web2-eu", "db1", "db10", "lost"];
const ROLES = ["web", "webhook", "api", "internal-api", "db.main"];
const ZONES = ["eu", "eu-west", "us"];

const TAGS: fc.Arbitrary<Tags> = fc.record(
  {
    "role": fc.constantFrom(...ROLES),
    "dc": fc.constantFrom(...ZONES),
    // So long that `!=` must travel as names.
    "id": fc.constantFrom(..."abc").map((letter) => letter.repeat(70)),
  },
  { requiredKeys: [] },
).map((tags) => ({ ...tags, port: "80" }));

/** A condition of up to three alternatives. */
function pairOf(key: string, choices: readonly string[]): fc.Arbitrary<Pair> {
  return fc.tuple(
    fc.constantFrom(key, `${key}!`),
    fc.shuffledSubarray([...choices], { minLength: 1, maxLength: 3 })
      .map((some) => some.join("|")),
  );
}

const PAIRS: fc.Arbitrary<Pair[]> = fc.uniqueArray(
  fc.oneof(
    pairOf("role", [...ROLES, "web.*", ".*api", "^$", ".+"]),
    pairOf("tag.dc", [...ZONES, "eu.*", "^$", ".*"]),
    pairOf("tag.id", ["a+", "b+", "^$"]),
    pairOf("name", [...NAMES, "web.*", "[a-z]+1"]),
    fc.constantFrom<Pair>(
      ["status", "alive"],
      ["status", "alive|failed"],
      ["status!", "alive"],
    ),
  ),
  {
    minLength: 1,
    maxLength: 3,
    selector: ([key]) => key.startsWith("status") ? "status" : key,
  },
);

function fulfils(member: Member, [written, expression]: Pair): boolean {
  const key = written.replace(/^tag\.|!$/g, "");
  const value = key === "name" || key === "status"
    ? member[key]
    : member.tags[key] ?? "";
  return new RegExp(`^(?:${expression})$`).test(value) !==
    written.endsWith("!");
}

/** An agent with both ports, and a node for each name. The node `lost` has failed. */
async function startFleet(tags: readonly Tags[]) {
  await using ends = new AsyncDisposableStack();
  const folder = ends.use(tempFolder({}));
  const agent = ends.use(
    await TestAgent.start("agent", {
      httpTrustLocal: true,
      tags: new Map([["port", "80"]]),
      eventHandlers: ["query:job=true"],
    }),
  );
  const address = freeAddress().text;
  const settings = { ...DEFAULT_SETTINGS, httpAddr: address };
  await new OpenParts().open("ports", agent.agent, settings, ends);
  const nodes = ends.use(new Nodes());
  const runs: string[] = [];
  const started = await Promise.all(NAMES.map(async (name, i) => {
    const node = await nodes.start(name, { tags: tags[i] ?? {}, onLog() {} });
    node.respondTo("job", () => void runs.push(name));
    await node.join(agent.gossipAddress);
    return node;
  }));
  const [node] = started;
  assert.ok(node);
  const count = (status: string) =>
    [node.members(), agent.agent.members()]
      .flatMap((all) => all.filter((each) => each.status === status)).length;
  await until("all have met", () => count("alive") === 2 * (NAMES.length + 1));
  await started.at(-1)?.shutdown();
  await until("one has failed", () => count("failed") === 2);
  const client = ends.use(await agent.connect());
  const http = ends.use(new HttpClient({ address: `http://${address}` }));
  const kept = ends.move();
  return {
    agent,
    node,
    client,
    http,
    folder,
    /** The nodes whose responders have run since the last call. */
    takeRuns: () => runs.splice(0).sort(),
    run: (...args: string[]) => serf(args, { agent }),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

type Fleet = Awaited<ReturnType<typeof startFleet>>;

const flagsOf = (pairs: readonly Pair[]) =>
  pairs.map((pair) => `-where=${pair.join("=")}`);
const namesOf = (list: readonly { name: string }[] | null) =>
  (list ?? []).map(({ name }) => name).sort();
const nodesOf = (list: readonly { node: string }[]) =>
  list.map(({ node }) => node).sort();

/** The entry points that list members. */
function listsOf({ run, node, client, http }: Fleet, pairs: readonly Pair[]) {
  const where = Object.fromEntries(pairs);
  const typed = wordsOf(pairs.map((pair) => pair.join("=")).join(" "));
  return {
    "serf members": async () => {
      const { stdout } = await run(
        "members",
        "-format=json",
        ...flagsOf(pairs),
      );
      return namesOf(JSON.parse(stdout).members);
    },
    "a rollout's plan": async () =>
      namesOf(await listMembers(client, planConditions(conditionsFrom(pairs)))),
    "SerfNode": () => namesOf(node.members({ where })),
    "RpcClient": async () => namesOf(await client.members({ where })),
    "HttpClient": async () => {
      const { members, current } = await http.members({ where });
      return namesOf(current ?? members);
    },
    "the dashboard": async () =>
      (await http.request<{ names: string[] }>(
        "GET",
        `/${targetsPath(typed, true)}`,
      )).names,
  };
}

/** The entry points that send a query, and return who has a result. */
function queriesOf({ run, node, client, http }: Fleet, pairs: readonly Pair[]) {
  const where = Object.fromEntries(pairs);
  return {
    "serf query": async () => {
      const flags = ["-results", "-format=json", ...flagsOf(pairs)];
      const { stdout } = await run("query", ...flags, "job");
      return nodesOf(JSON.parse(stdout).results ?? assert.fail(stdout));
    },
    "SerfNode": async () => nodesOf(await node.queryResults("job", { where })),
    "RpcClient": async () =>
      nodesOf(await client.queryResults("job", { where })),
    "HttpClient": async () =>
      nodesOf(await http.queryResults("job", { where })),
  };
}

Deno.test("every entry point selects the same members", async (t) => {
  const plugins = [fc.unbiased()];
  const tags = await fc.sample<Tags>(TAGS, { numRuns: NAMES.length, plugins });
  const cases = await fc.sample<Pair[]>(PAIRS, { numRuns: 30, plugins });
  const members: Member[] = [
    { name: "agent", status: "alive", tags: { port: "80" } },
    ...NAMES.map((name, i) => (
      {
        name,
        status: name === "lost" ? "failed" : "alive",
        tags: tags[i] ?? {},
      }
    )),
  ];
  const expectedOf = (pairs: readonly Pair[]) =>
    namesOf(members.filter((each) => pairs.every((p) => fulfils(each, p))));
  const sizes = new Set(cases.map((pairs) => expectedOf(pairs).length));
  assert.ok(sizes.size >= 4, "the cases select different numbers of members");
  await using fleet = await startFleet(tags);

  await t.step("in lists", async () => {
    for (const pairs of cases) {
      for (const [door, list] of Object.entries(listsOf(fleet, pairs))) {
        const what = `${door}: ${flagsOf(pairs)}`;
        assert.deepEqual(await list(), expectedOf(pairs), what);
      }
    }
  });

  await t.step("in queries, which run nowhere else", async () => {
    for (const pairs of cases) {
      // In the command, the name of a member is never a pattern.
      const exact = pairs.map(([key, text]): Pair => [
        key,
        key === "name" ? text.replace("web2.eu", "web2\\.eu") : text,
      ]);
      for (const [door, ask] of Object.entries(queriesOf(fleet, pairs))) {
        const expected = expectedOf(door === "serf query" ? exact : pairs);
        const running = expected.filter((name) => !/^(agent|lost)$/.test(name));
        const what = `${door}: ${flagsOf(pairs)}`;
        assert.deepEqual(await ask(), expected, what);
        assert.deepEqual(fleet.takeRuns(), running, what);
      }
    }
  });

  await t.step("in a plug-in's file, and in its preview", async () => {
    const { agent, folder, run } = fleet;
    const plugins = cases.map((pairs, i) =>
      new Map<string, JsonRead>([
        ["use", "servers-file"],
        ["name", `case${i}`],
        ["file", folder.at(`case${i}`)],
        ["where", new Map(pairs)],
      ])
    );
    await agent.reload({ plugins, httpTrustLocal: true });
    for (const [i, pairs] of cases.entries()) {
      const file = `-set=file=${folder.at("preview")}`;
      const flags = flagsOf(pairs);
      const { stdout } = await run(
        "plugin",
        "render",
        "servers-file",
        file,
        ...flags,
      );
      const alive = expectedOf(pairs).filter((name) => name !== "lost");
      assert.deepEqual(namesOf(JSON.parse(stdout)), alive, `${flags}`);
      // An agent keeps the last server of a list although it has failed. A preview does not.
      const keepsLost = `${expectedOf(pairs)}` === "lost";
      await until(`the file of ${flags} equals its preview`, () => {
        try {
          const text = folder.read(`case${i}`);
          return keepsLost
            ? `${namesOf(JSON.parse(text))}` === "lost"
            : text === stdout;
        } catch (error) {
          if (error instanceof Deno.errors.NotFound) return false;
          throw error;
        }
      });
    }
  });

  await t.step("conditions that would reach too far run nothing", async () => {
    const { node, client, http, run, takeRuns } = fleet;
    const refused: readonly (readonly [...Pair, RegExp])[] = [
      ["canary", "*", /Write 'canary=\.\+' for members with this tag/],
      ["role", "", /role= has no value/],
      ["role!", "", /role!= has no value/],
      ["role", "(web|)", /empty alternative/],
      ["name", "(?:web1|)", /empty alternative/],
      ["name!", "web1,db1", /write 'name!=web1\|db1'/],
      ["name!", "web1\ndb1", /write 'name!=web1\|db1'/],
      ["status!", "alive\nleft", /write 'status!=alive\|left'/],
      ["role", "a)|(b", /Invalid expression/],
    ];
    for (const [key, expression, message] of refused) {
      const flags = flagsOf([[key, expression]]);
      for (const command of [["query"], ["query", "-results"], ["rollout"]]) {
        const { code, stdout, stderr } = await run(...command, ...flags, "job");
        assert.match(stdout + stderr, message);
        assert.equal(code, 1);
      }
      const where = { [key]: expression };
      for (const door of [node, client, http]) {
        await assert.rejects(door.queryResults("job", { where }), message);
      }
      assert.throws(() => node.members({ where }), message);
      await assert.rejects(client.members({ where }), message);
      await assert.rejects(http.members({ where }), message);
      assert.throws(() => node.query("job", { where }), message);
      await assert.rejects(client.query("job", { where }), message);
      const body = { name: "job", where };
      await assert.rejects(http.request("POST", "/v1/queries", body), message);
    }
    const { code } = await run("query", "-results", "-tag=role=(web|)", "job");
    assert.equal(code, 1);
    for (const door of [node, client, http]) {
      const tags = { role: "(web|)" };
      await assert.rejects(door.queryResults("job", { tags }), /alternative/);
    }
    assert.deepEqual(takeRuns(), []);
  });

  await t.step(
    "a plain query for nobody does not go to everybody",
    async () => {
      const { node, client, agent, takeRuns } = fleet;
      const where = { name: "nobody.*" };
      for (const door of [node, client]) {
        const replies = await door.query("job", {
          where,
          nodes: [],
          acks: true,
        });
        assert.deepEqual((await replies.collect()).acks, []);
      }
      const { stderr } = await serf(["query", "-where=name=nobody.*", "job"], {
        agent,
      });
      assert.match(stderr, /No member has 'name=nobody\.\*'/);
      assert.deepEqual(takeRuns(), []);
    },
  );

  await t.step("a mistyped exclusion is noticed beside names", async () => {
    const { node, client, http, run, takeRuns } = fleet;
    const message = /write 'name!=web1\|new'/;
    for (
      const [command, ...rest] of [
        ["query", "-node=web1", "job"],
        ["query", "-where=name=web1|db1", "job"],
      ] as const
    ) {
      const end = await run(command, "-where=name!=web1,new", ...rest);
      assert.match(end.stdout + end.stderr, message);
    }
    for (const door of [node, client, http]) {
      const options = { nodes: ["new"], where: { "name!": "new,old" } };
      await assert.rejects(door.queryResults("job", options), /new\|old/);
      const glob = { nodes: ["new"], where: { "name!": "ne*" } };
      await assert.rejects(door.queryResults("job", glob), /ne\.\*/);
      const list = { nodes: ["new"], where: { "name!": "db[0-9]*,new" } };
      await assert.rejects(door.queryResults("job", list), /\*\|new/);
      for (
        const valid of [
          "db[0-9]*",
          "other,",
          "[a-z]{1,3}[0-9]*",
          ".* old",
          ".+ old",
          "(.* |^)b1( .*|$)",
        ]
      ) {
        const options = { nodes: ["db1-copy"], where: { "name!": valid } };
        const [result] = await door.queryResults("job", options);
        assert.equal(result?.node, "db1-copy");
      }
    }
    assert.deepEqual(takeRuns(), []);
  });

  await t.step("a list applies each repeated exclusion", async () => {
    const where = { "port!": "80", "tag.port!": "81" };
    assert.deepEqual((await fleet.http.members({ where })).members, []);
  });

  await t.step("a list applies each repeated condition", async () => {
    const selection = { tags: { port: "81" }, where: { port: "80" } };
    assert.deepEqual((await fleet.http.members(selection)).members, []);
  });

  await t.step(
    "a filter does not change how an exclusion is judged",
    async () => {
      const selection = { name: "db10", where: { "name!": "web1,db1" } };
      await assert.rejects(
        fleet.client.members(selection),
        /excludes no member/,
      );
    },
  );

  await t.step("a URL refuses an empty or mistyped condition", async () => {
    const refused = [
      ["status!=faild", /no status 'faild'/],
      ["name!=", /name!= has no value/],
      ["name=", /name= has no value/],
      ["name!=web1,db1", /excludes no member/],
    ] as const;
    for (const path of ["/v1/members", "/v1/sd/prometheus"]) {
      for (const [condition, message] of refused) {
        const answer = fleet.http.request("GET", `${path}?${condition}`);
        await assert.rejects(answer, message);
      }
    }
  });

  await t.step("commands warn of .*, and say why nobody matches", async () => {
    for (const command of [["members"], ["query", "-results"], ["rollout"]]) {
      const stderrOf = async (...conditions: string[]) => {
        const flags = conditions.map((each) => `-where=${each}`);
        const name = command[0] === "members" ? [] : ["job"];
        return (await fleet.run(...command, ...flags, ...name)).stderr;
      };
      assert.match(
        await stderrOf("canary=.*", "name=agent"),
        /'canary=\.\*' also selects members without this tag: agent\./,
      );
      assert.match(await stderrOf("node=web1"), /write 'name=web1'/);
    }
  });
});

Deno.test("a token without the right read can ask a member with a dot in its name", async () => {
  using folder = tempFolder({});
  const tokensFile = folder.at("tokens");
  const { stdout } = await serf([
    ...[
      "token",
      "create",
      "ci",
      "-allow=query:job",
      `-tokens-file=${tokensFile}`,
    ],
  ]);
  await using agent = await TestAgent.start("web2.eu", {
    tokensFile,
    eventHandlers: ["query:job=true"],
  });
  const flags = [`-rpc-auth=${stdout.trim()}`, "-where=name=web2.eu"];
  const end = await serf(["query", "-results", ...flags, "job"], { agent });
  assert.match(end.stdout, /^web2\.eu +ok /);
});
