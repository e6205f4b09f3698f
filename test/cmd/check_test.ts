/** `serf check` with a real agent. */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { rawCheck } from "../parts/checks/timeline.ts";
import { NOBODY, serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";

Deno.test("serf check lists, runs and reports, with the exit codes of Nagios", async () => {
  await using agent = await TestAgent.start("a");
  const ask = async (...args: readonly string[]) => {
    const { code, stdout } = await serf(["check", ...args], { agent });
    return [code, stdout.replace(/\d{4}-\S+Z/g, "TIME")];
  };
  const codeOf = async (...args: readonly string[]) => (await ask(...args))[0];
  assert.match(`${await ask("list")}`, /^0,The agent has no checks\./);
  assert.equal(await codeOf("run"), 3);
  const checks = [
    { name: "web", exec: "echo '  sorry,   closed'; echo more; exit 2" },
    { name: "disk", exec: "echo WARNING: 95% full; exit 1", service: "files" },
    { name: "jobs", ttl: "1h", start: "1h" },
    { name: "well", exec: "true" },
  ];
  await agent.reload({ checks: checks.map(rawCheck) });
  assert.deepEqual(await ask("run", "web"), [
    2,
    "web  critical  since TIME  sorry, closed\n",
  ]);
  assert.deepEqual(
    [await codeOf("run", "disk"), await codeOf("run", "well")],
    [1, 0],
  );
  // There is no result.
  for (
    const args of [
      ["jobs"],
      ["nosuch"],
      ["web", "x"],
      ["web", "-http=x"],
      ["web", "-no-such-flag"],
      ["web", "-format=xml"],
      ["web", `-rpc-addr=${NOBODY.rpcAddress}`],
    ]
  ) assert.equal(await codeOf("run", ...args), 3, `${args}`);
  assert.equal(await codeOf("list", `-rpc-addr=${NOBODY.rpcAddress}`), 1);
  assert.deepEqual(await ask("pass", "jobs", "3 done"), [
    0,
    "jobs is passing\n",
  ]);
  assert.equal(await codeOf("run"), 2);
  assert.deepEqual((await ask("list"))[1]?.toString().split("\n"), [
    "web           critical  since TIME  sorry, closed",
    "disk (files)  warning   since TIME  WARNING: 95% full",
    "jobs          passing   since TIME  3 done",
    "well          passing   since TIME  exit status 0",
    "",
  ]);
  const [, json] = await ask("list", "-format=json");
  assert.equal(JSON.parse(`${json}`).checks[0].output, "sorry,   closed\nmore");
  assert.match(
    `${await ask("fail", "web")}`,
    /^1,.*The agent runs the check 'web' itself/,
  );
});

Deno.test("serf check add writes a file that an agent takes", async () => {
  using folder = tempFolder();
  const add = (...args: readonly string[]) =>
    serf(["check", "add", ...args, `-dir=${folder.path}`]);
  const url = "-http=http://127.0.0.1:8080/health";
  const { code, stdout } = await add(
    ...["web", url, "-set=interval=5s", "-set=fall=2"],
    ...["-set=headers=Host=example.com", "-set=status=200-204"],
  );
  assert.equal(code, 0, stdout);
  assert.match(stdout, /^Wrote .*\/check-web\.json\./);
  const { checks } = JSON.parse(folder.read("check-web.json"));
  assert.deepEqual(checks, [{
    name: "web",
    http: "http://127.0.0.1:8080/health",
    interval: "5s",
    fall: 2,
    headers: { Host: "example.com" },
    status: "200-204",
  }]);
  for (
    const [args, problem] of [
      [["web", url], /the check web exists already.* serf check remove web/],
      [["a", url, "-ttl=5s"], /both "http" and "ttl"/],
      [["a", url, "-set=intervall=5s"], /did you mean 'interval'\?/],
      [["a", url, "-set=text=“ok”"], /'text' begins with U\+201C/],
      [["a"], /it needs one of "http"/],
      [["a b", url], /"name" must be a string/],
    ] as const
  ) {
    const refused = await add(...args);
    assert.equal(refused.code, 1);
    assert.match(refused.stdout, problem);
  }
  await serf(["check", "remove", "web", `-dir=${folder.path}`]);
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});
