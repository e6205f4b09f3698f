/** What `serf plugin` does without an agent; `test/e2e/plugins_test.ts` has the rest. */

import assert from "node:assert/strict";
import {
  instructionLines,
  notesText,
  withOneStep,
} from "../../cmd/plugin/notes.ts";
import { statusText } from "../../cmd/plugin/status.ts";
import { shellWords } from "../../lib/kit/shell_words.ts";
import { readMemberList } from "../../lib/parts/plugins/preview.ts";
import { listingStep } from "../../lib/parts/plugins/programs/as_root.ts";
import { loadKind } from "../../lib/parts/plugins/registry.ts";
import {
  firstPushText,
  NO_CONFIGS,
} from "../../lib/parts/pushed_files/wording.ts";
import type { RpcPlugin } from "../../lib/rpc/protocol.ts";
import { viewMemberOf } from "../../lib/views/member.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { testVirtual } from "../tools/virtual/cluster.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";

async function plugin(...args: string[]): Promise<[number, string]> {
  const { code, stdout } = await serf(["plugin", ...args]);
  return [code, stdout];
}

const WEB = { role: "web", port: "80" };
// As HashiCorp's command writes it, and as /v1/members does.
const MEMBERS = JSON.stringify({
  members: [
    {
      name: "web2",
      addr: "[fd00::2]:7946",
      port: 7946,
      status: "alive",
      tags: WEB,
    },
    { name: "web1", addr: "10.0.0.1", tags: WEB },
    { name: "db1", addr: "10.0.0.3", tags: { role: "db", port: "80" } },
    { name: "web3", addr: "10.0.0.4:7946", tags: WEB, status: "failed" },
  ],
});

Deno.test("serf plugin render tests a configuration with saved members", async () => {
  using folder = tempFolder({ "members.json": MEMBERS });
  const saved = `-members=${folder.at("members.json")}`;
  const dir = `-dir=${folder.path}`;
  const options = ["-set=format=lines", "-set", `file=${folder.at("out")}`];
  const expected = [0, "10.0.0.1:80\n[fd00::2]:80\n"];
  const where = "-where=role=web";
  const render = (...args: string[]) => plugin("render", ...args, saved);
  assert.deepEqual(await render("servers-file", ...options, where), expected);

  // A kind that needs no option.
  const [code, targets] = await render("prometheus");
  assert.equal(code, 0, targets);
  assert.match(targets, /"10\.0\.0\.1:\d+"/);

  // The same from a file that `install` has written.
  const install = ["install", "servers-file", "-name=web", dir, where];
  const [, installed] = await plugin(...install, ...options);
  assert.match(installed, /^Wrote .*\/plugin-web\.json\./);
  assert.deepEqual(
    await render("web", `-dir=${folder.at("plugin-web.json")}`),
    expected,
  );
  const [refusal, advice] = await plugin(...install, ...options);
  assert.equal(refusal, 1);

  // Another document must not look like a cluster without members.
  for (const other of ["[]", "{}", '{"members": 5}']) {
    folder.write("members.json", other);
    const { code, stderr } = await serf([
      "plugin",
      "render",
      "servers-file",
      ...options,
      saved,
    ]);
    assert.equal(code, 1);
    assert.match(stderr, /members\.json: there is no list "members"\n/);
  }
  // A person may write a port as a number.
  folder.write(
    "members.json",
    '{"members": [{"name": "a", "addr": "10.0.0.1", "tags": {"port": 80}}]}',
  );
  assert.deepEqual(await render("servers-file", ...options), [
    0,
    "10.0.0.1:80\n",
  ]);
  Deno.removeSync(folder.at("members.json"));
  const [, removal = ""] =
    /exists already.* run: serf plugin (.*)/.exec(advice) ?? [];
  const [, removed] = await plugin(...shellWords(removal).words);
  assert.match(removed, /^Removed .*plugin-web\.json/);
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});

Deno.test("serf plugin explains errors and changes nothing", async () => {
  using folder = tempFolder();
  const dir = `-dir=${folder.path}`;
  const install = ["install", "servers-file", dir];
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [
      [...install, "-set=fiel=/x"],
      /^Error: servers-file has no option 'fiel'; did you mean 'file'\?\n$/,
    ],
    [[...install, "-set=file"], /^Error: -set takes KEY=VALUE, not 'file'\n$/],
    [[...install, "-set=file=x"], /"file" must be an absolute path/],
    [install, /"file" is missing: The file to write/],
    [[...install, "-set=file=/x", "-set=format=xml"], /must be json, yaml or/],
    [[...install, "-set=file=/x", "-set=port=65536"], /must be a number from/],
    [[...install, "-set=file=/x", "-where=role=("], /missing closing \)/],
    [["install", "haprxy", dir], /did you mean "haproxy"\?/],
    [[], /^The action must be one of list, show/],
    [["show"], /^serf plugin show takes a name/],
    [["list", "x"], /^Too many/],
  ];
  for (const [args, reason] of cases) {
    const [code, text] = await plugin(...args);
    assert.equal(code, 1, text);
    assert.match(text, reason);
  }
  const [, dry] = await plugin(...install, "-dry-run", "-set=file=/x");
  assert.match(dry, /^plugin-servers-file\.json:\n\{\n {2}"plugins"/);
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});

Deno.test("serf plugin new writes examples that work", async () => {
  using folder = tempFolder({ "members.json": MEMBERS });
  const dir = `-dir=${folder.path}`;
  for (
    const [flags, shown] of [
      [[], "server web1 10.0.0.1:80\n"],
      [["-exec"], '"name":"web1"'],
    ] as const
  ) {
    const [, made] = await plugin("new", "x", dir, "-format=json", ...flags);
    const [code, text] = await plugin(
      ...JSON.parse(made).render.split(" ").slice(2),
      `-members=${folder.at("members.json")}`,
    );
    assert.equal(code, 0, text);
    assert.ok(text.includes(shown), text);
  }
  assert.equal((await plugin("new", "x", dir))[0], 1);
});

Deno.test("the status tells what is wrong, and what to do", () => {
  const row = {
    name: "nginx",
    use: "nginx",
    file: "/etc/nginx/x",
    members: 9,
    in_step: true,
    held: null,
    error: null,
    last_change: null,
  };
  const error = { text: "no right\nhere", since: "T" };
  const text = "6 of 9 members failed";
  const held = { by: "shrink", since: "T", text } as const;
  const warnings = ["web1 is left out: its tags have no port"];
  assert.equal(
    statusText([
      { ...row, name: "web", in_step: false, error },
      { ...row, held, last_change: { at: "T", diff: ["-a", "+b\nc"] } },
      { ...row, verified: false, warnings },
    ]),
    `web (nginx): NOT in step, 9 members
  file     /etc/nginx/x
  error    no right
           here
           since T

nginx: in step, 9 members
  file     /etc/nginx/x
  held     6 of 9 members failed
           \`serf plugin release nginx\` removes them from all server lists of this agent
  changed  T
           -a
           +b\\nc

nginx: written, not verified, 9 members
  file     /etc/nginx/x
  warning  web1 is left out: its tags have no port
`,
  );
});

Deno.test("serf plugin install looks in the file that nginx is given with -c", async () => {
  using folder = tempFolder({ "nginx.conf": "include /x/servers;\n" });
  const conf = folder.at("nginx.conf");
  const [, text] = await plugin(
    "install",
    "nginx",
    "-dry-run",
    "-set=file=/x/servers",
    `-set=nginx=${JSON.stringify(["false", "-c", conf])}`,
  );
  assert.ok(text.includes(`ok  ${conf} has include /x/servers`), text);
});

const IN_STEP: RpcPlugin = {
  name: "haproxy",
  use: "haproxy",
  members: 2,
  in_step: true,
  verified: true,
  held: null,
  error: null,
  last_change: { at: "T", diff: [] },
};

Deno.test("a wrapped status keeps a line for root's list whole", () => {
  const line = `haproxy -c${" -f /etc/haproxy/more.cfg".repeat(4)}`;
  const text = `${"word ".repeat(20)}and ${listingStep(line)}`;
  const error = { text, since: "T" };
  const lines = statusText([{ ...IN_STEP, error }], { columns: 80 }).split(
    "\n",
  );
  assert.deepEqual(
    lines.filter(({ length }) => length > 80).map((each) => each.trim()),
    [line],
  );
});

Deno.test("a kind that needs no set-up gets no instructions, even in a pipe", async () => {
  const kind = await loadKind("hosts");
  const notes = { kind, findings: [], rootLines: [], instructions: "Nothing" };
  assert.equal(await notesText(notes, new FakeTerminal()), "");
});

Deno.test("a terminal shows the problems and copied options of a plug-in that is in step", async () => {
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const notes = {
    kind: await loadKind("haproxy"),
    findings: [
      { isGood: true, text: "it answers" },
      { isGood: true, text: "copied", options: { server_args: "check ssl" } },
      { isGood: false, text: "no retries", advice: "Add them" },
    ],
    rootLines: ["some command"],
    instructions: "Add a backend",
  };
  const shown = "ok  copied\n!!  no retries\n    Add them\n";
  assert.equal(await notesText(notes, terminal, IN_STEP), shown);
  // Without a change, nothing has shown that the agent may write the file.
  assert.match(
    await notesText(notes, terminal, { ...IN_STEP, last_change: null }),
    /\n {2}some command\n$/,
  );
  assert.match(
    await notesText(notes, new FakeTerminal(), IN_STEP),
    /it answers[^]*some command[^]*Add a backend/,
  );
});

Deno.test("wrapping changes no line of a sample in the instructions", async () => {
  const { instructions } = await loadKind("dns-forward");
  const text = instructions({ address: "127.0.0.1:8600", domain: "serf" });
  const wrapped = instructionLines(text, 30).map((line) => line.slice(2));
  const samples = text.split("\n").filter((line) =>
    !/^\S.*: \/etc\//.test(line)
  );
  assert.deepEqual(samples.filter((line) => !wrapped.includes(line)), []);
});

testVirtual("config-sync says how to make the first push", async (cluster) => {
  await cluster.start(["a"], () => ({
    bodies_dir: "/tmp/bodies",
    plugins: [{ use: "config-sync", config: "web", file: "/tmp/web.json" }],
  }));
  await cluster.pause(5_000);
  const { machine } = cluster.at("a");
  const run = async (...args: string[]): Promise<string> => {
    const process = machine.startSerf(cluster.release, args, {});
    await process.exited;
    await cluster.pause(5_000);
    return process.stdout;
  };
  const status = await run("plugin", "status");
  assert.match(
    status,
    /^config-sync: NOT in step, waiting for the first push of 'web'\n/,
  );
  const [, advice = ""] = /next +serf (.*)/.exec(status) ?? [];
  machine.disk.writeText("/tmp/new.json", "{}");
  await run(...advice.replace("FILE", "/tmp/new.json").split(" "));
  assert.equal(machine.disk.readText("/tmp/web.json"), "{}");
  assert.doesNotMatch(await run("plugin", "status"), /NOT in step/);
});

testVirtual(
  "a member with the advised tag is in the list, also after a restart",
  async (cluster) => {
    const options = { file: "/tmp/servers", format: "lines", port: "admin" };
    const { instructions } = await loadKind("servers-file");
    const [, tag = ""] = /the tag "(.*?)"/.exec(instructions(options)) ?? [];
    await cluster.start(
      ["lb", "web"],
      (name) =>
        name === "lb"
          ? { plugins: [{ use: "servers-file", ...options }] }
          : { tags: { [tag]: "81" } },
    );
    await cluster.at("web").restart();
    await cluster.pause(30_000);
    const { disk } = cluster.at("lb").machine;
    assert.match(disk.readText(options.file) ?? "", /^[\d.]+:81\n$/);
  },
);

Deno.test("the inspection of a pool asks only for tags that its members lack", async () => {
  using folder = tempFolder({
    "pool.yml": "cache:\n  servers:\n   - 10.0.0.1:80:1 one\n",
  });
  const kind = await loadKind("twemproxy");
  const options = {
    pool: "cache",
    file: folder.at("pool.yml"),
    port: "",
    nutcracker: ["false"],
    restart: ["false"],
  };
  const adviceFor = async (tags: Record<string, string>): Promise<string> => {
    const json = { members: [{ name: "web1", addr: "10.0.0.1", tags }] };
    const members = readMemberList(JSON.stringify(json))
      .map((each) => viewMemberOf(each));
    const findings = await kind.inspect?.(options, {
      given: new Set(),
      members: () => Promise.resolve(members),
    });
    return findings?.at(-1)?.text ?? "";
  };
  const [, slot = ""] = /slot=(\w+)$/.exec(await adviceFor(WEB)) ?? [];
  assert.match(await adviceFor({ ...WEB, slot }), /no key moves/);
});

Deno.test("on a terminal, an error is followed only by other problems; a pipe gets everything", async () => {
  const notes = {
    kind: await loadKind("haproxy"),
    findings: [
      { isGood: true, text: "it is installed" },
      { isGood: false, text: "no socket", advice: "Add one" },
      { isGood: false, text: "not included" },
      { isGood: false, text: "no retries", advice: "Add them" },
    ],
    rootLines: ["some command"],
    instructions: "Add a backend",
  };
  const error = { text: "no socket. Start it", step: "Start it", since: "T" };
  const status = { ...IN_STEP, in_step: false, last_change: null, error };
  const terminal = { isTerminal: true, columns: 80 } as FakeTerminal;
  assert.equal(
    await notesText(notes, terminal, status),
    "!!  not included\n!!  no retries\n    Add them\n",
  );
  const step = "Do as `serf plugin show haproxy` says";
  const unread = { text: `unread. ${step}`, step, since: "T" };
  assert.equal(
    await notesText(notes, terminal, { ...status, error: unread }),
    "!!  no socket\n    Add one\n!!  no retries\n    Add them\n",
  );
  const piped = await notesText(notes, new FakeTerminal(), status);
  assert.equal(piped, await notesText(notes, new FakeTerminal(), IN_STEP));
  assert.match(piped, /it is installed[^]*no socket[^]*Add a backend\n$/);
  assert.match(
    statusText([status]),
    /error +no socket\n +since T\n +next +Start it\n$/,
  );
  assert.match(
    statusText([await withOneStep(status, notes)]),
    /next +Add one\n$/,
  );
  // A finding with another cause must not give the step.
  const other = { ...status, error: { text: "disk full", since: "T" } };
  assert.deepEqual(await withOneStep(other, notes), other);
});

Deno.test("serf plugin show fits its samples to -set", async () => {
  const [, text] = await plugin("show", "prometheus", "-set=file=/x/own.json");
  assert.match(text, /files: \["\/x\/own\.json"\]/);
  assert.equal((await plugin("show", "prometheus", "-set=fiel=/x"))[0], 1);
});

Deno.test("serf plugin status exits with 3 for an error, but not for a wait or a change", async () => {
  const late = { ...IN_STEP, in_step: false };
  const error = { text: "It fails", since: "T" };
  const firstPush = `${firstPushText("app")}; ${NO_CONFIGS}`;
  const plugins: RpcPlugin[] = [
    IN_STEP,
    { ...late, name: "changing" },
    { ...late, name: "cold", held: { by: "cold", since: "T", text: "" } },
    {
      ...late,
      name: "new",
      use: "config-sync",
      error: { ...error, text: firstPush, waits: true },
    },
    { ...late, name: "broken", error },
    { ...late, name: "unread", error: { ...error, unread: true } },
  ];
  const agent = new FakeTarget({ plugins: { configPaths: [], plugins } });
  const status = (...args: string[]) =>
    serf(["plugin", "status", ...args], { agent });
  const codes = [];
  for (const { name } of plugins) codes.push((await status(name)).code);
  assert.deepEqual(codes, [0, 0, 0, 0, 3, 3]);
  const { code, stderr } = await status("-format=json");
  assert.deepEqual([code, stderr], [3, "Not in step: broken, unread\n"]);
});
