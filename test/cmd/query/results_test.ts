/**
 * What a script can rely on in `serf query -results`, with real agents and handlers.
 *
 * @realtime responses must arrive before their queries end
 */

import assert from "node:assert/strict";
import { renderResults } from "../../../cmd/query/results.ts";
import { DEFAULT_SETTINGS } from "../../../lib/agent/config/table.ts";
import { OpenParts } from "../../../lib/agent/open_parts.ts";
import { ResultList } from "../../../lib/rpc/member_results.ts";
import { HttpClient, RpcClient } from "../../../lib/mod.ts";
import { bareResult, encodeResult } from "../../../lib/wire/query_results.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import { Nodes, sees } from "../../api/serf_nodes.ts";
import { serf } from "../../tools/command.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { tempFolder } from "../../tools/folder.ts";
import { until } from "../../tools/until.ts";

async function ask(agent: TestAgent, ...args: string[]) {
  const command = ["query", "-results", "-format=json", ...args];
  const { code, stdout } = await serf(command, { agent });
  const document = JSON.parse(stdout);
  const rows: string[] = (document.results ?? []).map((
    { node, state }: Record<string, string>,
  ) => `${node} ${state}`);
  return { code, rows, ...document };
}

async function joined(first: TestAgent, ...others: TestAgent[]) {
  for (const { agent } of others) {
    await agent.join([first.gossipAddress], false);
  }
  const all = [first, ...others];
  await until(
    "all know all",
    () => all.every(({ agent }) => agent.aliveCount === all.length),
  );
}

/** Two agents. The handler `slow` of `b` prints a line, and runs until the file `go` exists. */
async function withSlowHandler() {
  await using ends = new AsyncDisposableStack();
  const folder = ends.use(tempFolder({ log: "" }));
  const a = ends.use(await TestAgent.start("a"));
  const b = ends.use(
    await TestAgent.start("b", {
      eventHandlers: [
        `query:slow=cd ${folder.path}; echo step 1; echo slow >> log; ` +
        "until test -e go || test ! -e log; do sleep 0.05; done; echo broken >&2; exit 5",
        `query:restart=echo restart >> ${folder.path}/log`,
      ],
    }),
  );
  await joined(a, b);
  const kept = ends.move();
  return {
    a,
    b,
    log: () => folder.read("log"),
    release: () => Deno.writeTextFileSync(`${folder.path}/go`, ""),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

/** Starts the command, and returns it with a function that presses Ctrl-C. */
function interruptible(agent: TestAgent, ...args: string[]) {
  const terminal = new FakeTerminal();
  const end = serf(["query", "-results", ...args], { agent, terminal });
  return () => (terminal.interrupt(), end);
}

Deno.test("a handler that waits at the end is dropped, and one that runs shows its output", async () => {
  await using fleet = await withSlowHandler();
  const { a, b, log } = fleet;
  const interruptSlow = interruptible(a, "-node=b", "slow");
  await until("it runs", () => log() === "slow\n");

  const interruptRestart = interruptible(a, "-node=b", "restart");
  await until(
    "it waits",
    () => b.lines.some((line) => /: restart$/.test(line)),
  );
  const dropped = await interruptRestart();
  assert.equal(dropped.code, 1);
  assert.match(
    dropped.stdout,
    /^b +not-started +dropped after it waited behind query:slow\n/,
  );
  const late = await ask(a, "-node=b", "-timeout=2s", "restart");
  assert.deepEqual([late.code, late.rows], [1, ["b not-started"]]);

  const [blocked] = b.agent.handlers.blockedQueues();
  assert.deepEqual([blocked?.event, blocked?.waiting], ["query:slow", 2]);
  assert.match(
    (await interruptSlow()).stdout,
    /^b +timeout .* still running after .*, and goes on\n {4}step 1\n/,
  );
  fleet.release();
  assert.deepEqual((await ask(a, "-node=b", "restart")).rows, ["b ok"]);
  assert.equal(log(), "slow\nrestart\n");
});

Deno.test("a handler that gets its turn in time runs", async () => {
  await using fleet = await withSlowHandler();
  const { a, b, log } = fleet;
  const slow = ask(a, "-node=b", "slow");
  await until("it runs", () => log() === "slow\n");
  const restart = ask(a, "-node=b", "restart");
  await until(
    "it waits",
    () => b.lines.some((line) => /: restart$/.test(line)),
  );
  fleet.release();
  assert.deepEqual(
    [(await slow).rows, (await restart).rows],
    [["b failed"], ["b ok"]],
  );
});

Deno.test("the answer of a program does not hide a failed handler", async () => {
  await using fleet = await withSlowHandler();
  using client = await fleet.b.connect();
  await using queries = await client.events({ types: ["query:slow"] });
  const asked = ask(fleet.a, "-node=b", "slow");
  await (await queries.next()).value.respond("noted");
  fleet.release();
  const { code, results: [{ state, exit_code, output }] } = await asked;
  assert.deepEqual(
    [code, state, exit_code, output],
    [1, "failed", 5, "step 1\nnoted"],
  );
});

Deno.test("members that the agent misses count after its restart, and one that has left is named", async () => {
  using folder = tempFolder({});
  const eventHandlers = ["query:job=true"];
  const start = () =>
    TestAgent.start("a", {
      eventHandlers,
      httpTrustLocal: true,
      snapshotPath: `${folder.path}/s`,
    });
  await using b = await TestAgent.start("b", { eventHandlers });
  await using c = await TestAgent.start("c", { eventHandlers });
  {
    await using a = await start();
    await joined(a, b, c);
    await c.agent.leaveCluster();
    await until("c has left", () => a.agent.aliveCount === 2);
    const { code, rows, away } = await ask(a, "job");
    assert.deepEqual([code, rows], [3, ["a ok", "b ok"]]);
    assert.deepEqual(away, [{ name: "c", status: "left" }]);
    assert.equal((await ask(a, "-where=status=alive", "job")).code, 0);
    {
      await using ends = new AsyncDisposableStack();
      const httpAddr = freeAddress().text;
      await new OpenParts().open("ports", a.agent, {
        ...DEFAULT_SETTINGS,
        httpAddr,
      }, ends);
      using http = new HttpClient({ address: `http://${httpAddr}` });
      const isOk = async (where: Record<string, string>) =>
        (await http.request<{ ok: boolean }>("POST", "/v1/queries/results", {
          name: "job",
          where,
        })).ok;
      assert.deepEqual(
        [await isOk({}), await isOk({ status: "alive" })],
        [false, true],
      );
    }
    const { stdout } = await serf(["query", "-results", "job"], { agent: a });
    assert.match(stdout, /have just left: c\n2 of 2 succeeded/);
    await b.agent.shutdown();
    await c.agent.shutdown();
  }
  await using a = await start();
  for (const filter of [[], ["-where=name=.*"]]) {
    const { code, rows, away } = await ask(a, ...filter, "job");
    assert.deepEqual([code, rows], [1, ["a ok", "b no-answer"]]);
    assert.deepEqual(away, [{ name: "c", status: "left" }]);
  }
  assert.equal((await serf(["force-leave", "b"], { agent: a })).stderr, "");
  assert.equal((await ask(a, "job")).code, 3);
  await serf(["force-leave", "c"], { agent: a });
  assert.equal((await ask(a, "job")).code, 0);
});

Deno.test("after a restart, a dead member counts only for its own tags, and can be cleaned up", async () => {
  using folder = tempFolder({});
  const options = (role: string) => ({
    eventHandlers: ["query:job=true"],
    tags: new Map([["role", role]]),
  });
  const start = () =>
    TestAgent.start("a", {
      ...options("lb"),
      snapshotPath: `${folder.path}/s`,
    });
  await using web = await TestAgent.start("web", options("web"));
  await using worker = await TestAgent.start("worker", options("worker"));
  {
    await using a = await start();
    await joined(a, web, worker);
    await a.agent.shutdown();
    await worker.agent.shutdown();
    await until("it has failed", () => web.agent.aliveCount === 1);
  }
  await using a = await start();
  await until("a has rejoined", () => a.agent.members().length === 3);
  const webs = await ask(a, "-where=role=web", "job");
  assert.deepEqual([webs.code, webs.rows], [0, ["web ok"]]);
  const workers = await ask(a, "-where=role=worker", "job");
  assert.deepEqual([workers.code, workers.rows], [1, ["worker no-answer"]]);
  const cleanUp = await serf(["force-leave", "-match=w.*"], { agent: a });
  assert.match(cleanUp.stdout, /^worker +forgotten\n$/);
  assert.equal((await ask(a, "job")).code, 0);
});

for (const seeds of ["startJoin", "retryJoin"]) {
  Deno.test(`an agent knows that it has seeds before it begins to join (${seeds})`, async () => {
    await using a = await TestAgent.start("a", {
      eventHandlers: ["query:job=true"],
      [seeds]: [freeAddress().text],
    });
    const { code, sent } = await ask(a, "job");
    assert.deepEqual([code, sent], [1, false]);
  });
}

Deno.test("an agent that has seeds and has met nobody sends nothing", async () => {
  await using a = await TestAgent.start("a", {
    eventHandlers: ["query:job=true"],
  });
  const options = { intervalMs: 30_000, ignoreOld: true };
  a.agent.setSeeds([{ address: a.gossipAddress }], options);
  assert.equal((await ask(a, "job")).code, 0, "it is its only seed");
  a.agent.setSeeds([{ address: freeAddress().text }], options);
  for (const filter of [[], ["-where=status=alive"]]) {
    const { code, error, sent } = await ask(a, ...filter, "job");
    assert.deepEqual([code, sent], [1, false]);
    assert.match(error, /has not met another member/);
  }
  const named = await ask(a, "-where=name=a", "job");
  assert.deepEqual([named.code, named.sent], [0, true]);
});

Deno.test("a filter never reaches more than was meant", async (t) => {
  using folder = tempFolder({ log: "" });
  const start = (name: string, role: string) =>
    TestAgent.start(name, {
      tags: new Map([["role", role]]),
      httpTrustLocal: true,
      eventHandlers: [
        `query:job=echo $SERF_SELF_NAME >> ${folder.path}/log`,
        "query:kind=echo ${SERF_TAG_ROLE%hook}; test $SERF_SELF_NAME != db1",
      ],
    });
  await using web = await start("web1", "web");
  await using hook = await start("hook1", "webhook");
  await using db = await start("db1", "db");
  await joined(web, hook, db);
  const takeRuns = () => {
    const names = folder.read("log").split("\n").slice(0, -1).sort();
    Deno.writeTextFileSync(`${folder.path}/log`, "");
    return names.join(" ");
  };
  const run = (...args: string[]) => serf(args, { agent: web });

  await t.step("-where selects the same in each command", async () => {
    for (
      const [wanted, ...conditions] of [
        ["web1", "role=web"],
        ["db1 web1", "tag.role=web|db"],
        ["hook1 web1", "name=[hw].*", "status=alive"],
        ["db1", "name=db1|web1", "name=d.*"],
        ["web1", "role=web.*", "role=web|db"],
        ["", "role=web", "role=db"],
        ["", "status=failed"],
      ] as const
    ) {
      const flags = conditions.map((each) => `-where=${each}`);
      const { stdout } = await run("members", ...flags);
      const listed = stdout.match(/^\w+/gm) ?? [];
      assert.equal(listed.join(" "), wanted, `members ${flags}`);
      for (const command of [["query", "-results"], ["rollout", "-batch=3"]]) {
        const { code } = await run(...command, ...flags, "job");
        const what = `${command} ${flags}`;
        assert.deepEqual([takeRuns(), code], [wanted, wanted ? 0 : 1], what);
      }
    }
    assert.equal((await run("query", "-where=status=failed", "job")).code, 1);
    const { stdout } = await run(
      ...["plugin", "install", "servers-file", "-set=file=/x", "-dry-run"],
      ...[`-dir=${folder.path}`, "-where=role=web|db", "-where=dc=eu"],
    );
    assert.match(stdout, /"role": "\(web\|db\)",\s+"tag.dc": "eu"/);
  });

  await t.step("in the command", async () => {
    for (
      const flags of [
        ["-tag=role=web", "-tag=role=db"],
        ["-tag=role="],
        ["-where=role="],
        ["-where=name="],
        ["-where=canary=yes|"],
        ["-tag=role=web|"],
        ["-where=status=alvie"],
        ["-node=web1", "-node="],
        ["-node=n9"],
      ]
    ) {
      const { code, sent } = await ask(web, ...flags, "job");
      assert.deepEqual([code, sent, takeRuns()], [1, false, ""], `${flags}`);
    }
    await ask(web, "-tag=role=web", "-tag=role=hook", "job");
    assert.equal(takeRuns(), "hook1");
    for (const names of ["web1|wbe2.eu", "(web1|wbe2\\.eu)"]) {
      const { error, sent } = await ask(web, `-where=name=${names}`, "job");
      assert.match(error, /There is no member wbe2\.eu$/);
      assert.deepEqual([sent, takeRuns()], [false, ""]);
      const { code } = await run("rollout", `-where=name=${names}`, "job");
      assert.deepEqual([code, takeRuns()], [1, ""]);
    }
    await ask(web, "-where=name=web.", "job");
    assert.equal(takeRuns(), "web1");
  });

  await t.step("over HTTP and in the library", async () => {
    const address = freeAddress().text;
    await using ports = new AsyncDisposableStack();
    const settings = { ...DEFAULT_SETTINGS, httpAddr: address };
    await new OpenParts().open("ports", web.agent, settings, ports);
    using client = await RpcClient.connect({ address: web.rpcAddress });
    using http = new HttpClient({ address: `http://${address}` });
    await using nodes = new Nodes();
    const node = await nodes.start("node", { onLog: () => {} });
    await node.join(web.gossipAddress);
    await sees(node, "db1 alive", "hook1 alive", "node alive", "web1 alive");
    for (const door of [node, client, http]) {
      assert.deepEqual(await door.queryResults("job", { nodes: [] }), []);
      const empty = door.queryResults("job", { tags: { role: "" } });
      await assert.rejects(empty, /is empty/);
      for (const options of [{ node: "db1" }, { tag: { role: "db" } }]) {
        await assert.rejects(
          door.queryResults("job", options as object),
          /Did you mean/,
        );
      }
    }
    const post = async (filter: object) => {
      const response = await fetch(`http://${address}/v1/queries/results`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name: "job", ...filter }),
      });
      return [response.status, await response.json()];
    };
    assert.deepEqual(await post({ nodes: [] }), [
      200,
      { ok: false, results: [], sent: false, away: [] },
    ]);
    assert.equal((await post({ tags: { role: "" } }))[0], 400);
    assert.equal(takeRuns(), "");
  });

  await t.step(
    "-group shows equal results once, and failures last",
    async () => {
      const flags = ["-results", "-group", "-where=role=.+"];
      assert.equal(
        (await run("query", ...flags, "kind")).stdout,
        "hook1 web1 (2): ok\n    web\ndb1 (1): failed, exit status 1: db\n" +
          "2 of 3 succeeded\n",
      );
    },
  );
});

Deno.test("statuses and many long names select members at every entry point", async () => {
  await using ends = new AsyncDisposableStack();
  const folder = ends.use(tempFolder({ log: "" }));
  const start = async (name: string) =>
    ends.use(
      await TestAgent.start(name, {
        tags: new Map([["role", name.slice(0, 3)]]),
        httpTrustLocal: true,
        eventHandlers: [
          `query:job=echo ${name.slice(0, 4)} | tee -a ${folder.path}/log`,
        ],
      }),
    );
  const names = [1, 2, 3, 4, 5].map((i) => `web${i}`.padEnd(200, "x"));
  const [db, dead] = [await start("db01"), await start("web9")];
  await joined(db, dead, ...await Promise.all(names.map(start)));
  await dead.agent.shutdown();
  await until("one has failed", () => db.agent.aliveCount === 6);
  const WEB = "web1 web2 web3 web4 web5";
  const takeRuns = () => {
    const lines = folder.read("log").split("\n").slice(0, -1).sort();
    Deno.writeTextFileSync(`${folder.path}/log`, "");
    return lines.join(" ");
  };

  for (
    const [runs, code, ...conditions] of [
      ["db01", 0, "role=db0", "status=alive"],
      [`db01 ${WEB}`, 0, "status=alive"],
      [WEB, 1, "name=web.*"],
      [WEB, 0, "name=web.*", "status=alive"],
      [WEB, 0, `name=${names.join("|")}`],
      ["", 1, "status=failed"],
    ] as const
  ) {
    const flags = conditions.map((each) => `-where=${each}`);
    const answer = await ask(db, ...flags, "job");
    assert.deepEqual([takeRuns(), answer.code], [runs, code], `${flags}`);
  }
  const plain = ["query", "-where=name=web.*", "-where=status=alive", "job"];
  assert.match((await serf(plain, { agent: db })).stdout, /Responses: 5\n$/);
  assert.equal(takeRuns(), WEB);

  const address = freeAddress().text;
  const settings = { ...DEFAULT_SETTINGS, httpAddr: address };
  await new OpenParts().open("ports", db.agent, settings, ends);
  const client = ends.use(await db.connect());
  const http = ends.use(new HttpClient({ address: `http://${address}` }));
  const node = await ends.use(new Nodes()).start("node", { onLog: () => {} });
  await node.join(db.gossipAddress);
  await until("all know the node", () => db.agent.aliveCount === 7);
  for (const entry of [client, http, node]) {
    const results = await entry.queryResults("job", {
      nodes: names,
      timeoutMs: 60_000,
    });
    assert.deepEqual(results.map(({ state }) => state), names.map(() => "ok"));
    assert.equal(takeRuns(), WEB);
  }
});

Deno.test("on a terminal, the row of a member appears when it has finished", async () => {
  await using fleet = await withSlowHandler();
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const end = serf(["query", "-results", "slow"], { agent: fleet.a, terminal });
  await until("a has its row", () => terminal.stdout === "a  no-handler\n");
  fleet.release();
  assert.match(
    (await end).stdout,
    /^a {2}no-handler\nb {2}failed +\S+s {2}exit status 5: broken\n {4}step 1\n {4}stderr: broken\n0 of 2 succeeded\n$/,
  );
});

Deno.test("the row of a member that has failed says whether it had begun", () => {
  const list = new ResultList();
  const now = new Date(2030, 0, 1, 17, 0);
  for (const [from, more] of [["a", ""], ["b", "; it had begun"]] as const) {
    const payload = encodeResult({
      ...bareResult("no-answer", `the member has failed${more}`),
      failedSinceMs: now.getTime() - 120_000,
    });
    list.add({ kind: "response", from, payload });
  }
  assert.match(
    renderResults(list.sorted(), now),
    /^a .* failed since 16:58\nb .* failed since 16:58; it had begun\n/,
  );
});

Deno.test("a query that a client gives up does not keep its place", async () => {
  await using fleet = await withSlowHandler();
  using client = await fleet.a.connect();
  for (let i = 0; i < 20; i++) {
    const stop = new AbortController();
    const options = { signal: stop.signal, onProgress: () => stop.abort() };
    await until(
      "there is a place",
      () => client.queryResults("slow", options).then(() => true, () => false),
    );
  }
  fleet.release();
});

Deno.test("a rollout shows and keeps the output of a failed member", async () => {
  await using agent = await TestAgent.start("a", {
    eventHandlers: [
      "query:deploy=echo checksum mismatch >&2; seq 2000; echo cleaning up; exit 7",
    ],
  });
  const { stdout } = await serf(["rollout", "deploy"], { agent });
  assert.match(
    stdout,
    /exit status 7: checksum mismatch\nOutput of a:\n {4}1\n/,
  );
  assert.match(
    stdout,
    / {4}cleaning up\n {4}stderr: checksum mismatch\nStopped/,
  );
  const args = ["rollout", "-status", "-format=json", "deploy"];
  const [member] = JSON.parse((await serf(args, { agent })).stdout).members;
  assert.equal(member.stderr, "checksum mismatch\n");
  assert.match(member.output, /^1\n.*\n2000\ncleaning up\n$/s);
});

Deno.test("an interrupted query asks nothing more of its agent, which may hang", async () => {
  await using fleet = await withSlowHandler();
  const { agent } = fleet.a;
  const interrupt = interruptible(fleet.a, "-where=name=b.*", "slow");
  await until("it runs", () => fleet.log() === "slow\n");
  let requests = 0;
  const stats = agent.stats.bind(agent);
  agent.stats = () => (requests++, stats());
  assert.match((await interrupt()).stdout, /^b +timeout/);
  assert.equal(requests, 0);
  fleet.release();
});
