import assert from "node:assert/strict";
import {
  haproxyServer,
  lineOf,
} from "../../../../../lib/parts/plugins/kinds/haproxy/config.ts";
import {
  type Comparison,
  differences,
} from "../../../../../lib/parts/plugins/kinds/haproxy/differences.ts";
import { wordsOf } from "../../../../../lib/parts/plugins/kinds/haproxy/grammar.ts";
import {
  type HaproxyServer,
  readRunningServers,
  versionProblem,
} from "../../../../../lib/parts/plugins/kinds/haproxy/process.ts";
import { proxyServers } from "../../../../../lib/parts/plugins/lists/servers.ts";
import type { MemberStatus } from "../../../../../lib/serf/member/member.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { runningServers, type Servers, wantedServer } from "./values.ts";

/** What HAProxy 2.6.12 printed, with the columns that do not matter cut off. */
const ANSWER = `1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_check_state srv_port srv_agent_state
3 web 1 ready 10.0.0.1 2 0 1 6 80 0
3 web 2 drained 10.0.0.2 2 8 0 6 80 0
3 web 3 failed 10.0.0.3 0 5 1 14 80 0
3 web 4 busy fd00:0::4 2 0 1 0 80 0

# bkname/svname bkid/svid addr port - purge_delay used_cur
web/ready 3/1 10.0.0.1 80 - 5000 0
web/drained 3/2 10.0.0.2 80 - 5000 2
web/failed 3/3 10.0.0.3 80 - 5000 0
web/busy 3/4 fd00::4 80 - 0 7

`;

function differencesFor(
  wanted: readonly HaproxyServer[],
  more: Partial<Comparison> = {},
) {
  const running = readRunningServers(ANSWER);
  running.set("busy", { ...running.get("busy")!, connections: 7 });
  return differences({
    backend: "web",
    wanted,
    running,
    isForeign: () => false,
    ...more,
  });
}

function server(
  name: string,
  ip: string,
  { status = "alive", tags = {}, args = "check", defaults = [] }: {
    readonly status?: MemberStatus;
    readonly tags?: Readonly<Record<string, string>>;
    /** Further words of its line. */
    readonly args?: string;
    readonly defaults?: readonly string[];
  } = {},
): HaproxyServer {
  const member = viewMember(name, { port: "80", ...tags }, { ip, status });
  const [found] = proxyServers([member], { port: "" }).servers;
  const weight = member.service.weight;
  const words = [...defaults, ...wordsOf(args)];
  return haproxyServer(name, found, { args, words, weight, id: 70_000 });
}

const SAME = [
  server("ready", "10.0.0.1"),
  server("drained", "10.0.0.2", { status: "leaving" }),
  server("failed", "10.0.0.3", { status: "failed" }),
  server("busy", "fd00::4", { args: "" }),
];

Deno.test("lineOf() has a line for each state", () => {
  const empty = haproxyServer("slot1", undefined, {
    args: "check disabled",
    words: [],
    weight: 1,
  });
  assert.deepEqual([...SAME, empty].map(lineOf), [
    "server ready 10.0.0.1:80 id 70000 weight 1 check",
    "server drained 10.0.0.2:80 id 70000 weight 0 check",
    "server failed 10.0.0.3:80 id 70000 weight 1 disabled check",
    "server busy [fd00::4]:80 id 70000 weight 1",
    "server slot1 127.0.0.1:9 weight 1 disabled check",
  ]);
});

Deno.test("differences() has nothing to do if HAProxy has what the file says", () => {
  assert.deepEqual(differencesFor(SAME), []);
});

Deno.test("differences() gives servers traffic before it takes that of others", () => {
  const found = differencesFor([
    server("ready", "10.0.0.9", { tags: { port: "81", drain: "yes" } }),
    server("drained", "10.0.0.2", { tags: { weight: "5" } }),
    server("failed", "10.0.0.3"),
    server("busy", "fd00::4", { status: "failed", args: "" }),
    server("new", "10.0.0.5", {
      args: 'check inter "1s" agent-check sni "str(a b)"',
      defaults: ["maxconn", "50", "init-addr", "none"],
    }),
    server("down", "10.0.0.6", { status: "failed", args: "" }),
  ], { hasDynamicCookies: true });
  assert.deepEqual(found.map(({ server, text }) => `${server} ${text}`), [
    "drained has the weight 0, not 5",
    'drained is in the state "drain", not "ready"',
    'failed is in the state "maint", not "ready"',
    "new is missing",
    "ready has the address 10.0.0.1:80, not 10.0.0.9:81",
    "ready has the weight 1, not 0",
    'ready is in the state "ready", not "drain"',
    'busy is in the state "ready", not "maint"',
    "down is missing",
  ]);
  const first = "pool-purge-delay 5s pool-max-conn -1 error-limit 10 " +
    "on-error fail-check";
  assert.deepEqual(found.flatMap(({ commands }) => commands), [
    "set server web/drained weight 5",
    "set server web/drained state ready",
    "set server web/failed state ready",
    `add server web/new 10.0.0.5:80 id 70000 weight 1 ${first} maxconn 50 check inter 1s ` +
    "agent-check sni str(a\\ b) minconn 50",
    "enable dynamic-cookie backend web",
    "enable health web/new",
    "set server web/new state ready",
    "enable agent web/new",
    "set server web/ready addr 10.0.0.9 port 81",
    "set server web/ready weight 0",
    "set server web/ready state drain",
    "set server web/busy state maint",
    `add server web/down 10.0.0.6:80 id 70000 weight 1 ${first}`,
    "enable dynamic-cookie backend web",
  ]);
});

Deno.test("differences() keeps a slot disabled while it has the dummy address", () => {
  const used = wantedServer("slot1");
  const free: HaproxyServer = {
    ...used,
    ip: "127.0.0.1",
    port: 9,
    mode: "maint",
  };
  const commandsFor = (
    { ip, port, mode }: HaproxyServer,
    next: HaproxyServer,
  ): string[] =>
    differencesFor([next], {
      running: runningServers({ slot1: { ip, port, mode } }),
    })
      .flatMap(({ commands }) => commands);
  assert.deepEqual(commandsFor(used, free), [
    "set server web/slot1 state maint",
    "set server web/slot1 addr 127.0.0.1 port 9",
  ]);
  assert.deepEqual(commandsFor(free, used), [
    "set server web/slot1 addr 10.0.0.1 port 80",
    "set server web/slot1 state ready",
  ]);
});

Deno.test("differences() has servers that get requests although they have left", () => {
  const commands = (more = {}) =>
    differencesFor([], more).flatMap((each) => each.commands);
  assert.deepEqual(commands(), [
    "set server web/ready state maint",
    "set server web/busy state drain",
  ]);
  assert.deepEqual(commands({ isForeign: () => true }), []);
});

Deno.test("differences() gives a replacement the health of its predecessor, which drains", () => {
  const up = { status: "UP", isChecked: true };
  const down = { isUp: false, status: "DOWN" };
  const b = { ip: "10.0.0.2" };
  const unused = { "a:1": { mode: "maint" } } as const;
  const late = "check init-state down";
  const later = "check init-state fully-down";
  /** The old arguments if they are known, the new ones, the running servers, and the health. */
  const cases: [string | undefined, string, Servers, string?][] = [
    ["check", "check maxconn 5", { a: up }],
    ["check", "check maxconn 5", { a: down, b }, "down"],
    ["check maxconn 5", "maxconn 6 check maxconn 7", { a: down, b }, "down"],
    ["check", "check", { a: down }],
    ["check", "check", { a: down, byHand: b }],
    ["check", "check", { a: up, byHand: down, b }],
    ["check", "check", { a: { ...down, status: "DOWN 1/2" }, b }],
    ["check", "check", { a: down, b, ...unused }],
    ["check", "check send-proxy", { a: down, b }],
    ["check", "check ssl", { a: down, b }],
    ["check backup", "check", { a: down, b }],
    [undefined, "check", { a: down, b }],
    ["maxconn 4", "maxconn 5", { a: down, b }],
    [late, `${late} maxconn 5`, { a: up }, "up"],
    [later, later, { a: up }, "up"],
    [late, late, { a: { ...up, isChecked: false } }],
    [late, late, { a: up, ...unused }],
    [late, late, { a: down }],
    [late, late, { a: { ...up, status: "UP 2/3" } }],
    [late, `${late} backup`, { a: up }],
    [late, `${late} ssl`, { a: up }],
    [undefined, late, { a: up }],
  ];
  for (const [known, args, servers, health] of cases) {
    const commands = differencesFor([wantedServer("a:1", args)], {
      running: runningServers(servers),
      isForeign: (name) => name === "byHand",
      knownArgs: new Map(known ? [["a", known.split(" ")]] : []),
    }).flatMap((each) => each.commands);
    assert.deepEqual(
      commands.filter((each) => each.startsWith("set server web/a")),
      [
        "set server web/a:1 state ready",
        ...(health ? [`set server web/a:1 health ${health}`] : []),
        "set server web/a state drain",
      ],
      JSON.stringify([known, args, servers]),
    );
  }
});

Deno.test("versionProblem() knows since when servers can be added", () => {
  const old = "cannot add servers while it runs";
  assert.equal(versionProblem("2.5.14", 0), `HAProxy 2.5.14 ${old}`);
  assert.equal(versionProblem("1.8.30", 0), `HAProxy 1.8.30 ${old}`);
  assert.equal(versionProblem("1.8.30", 5), undefined);
  assert.equal(versionProblem("2.6.12", 0), undefined);
  assert.equal(versionProblem("3.0.1", 0), undefined);
});

Deno.test("readRunningServers() throws what HAProxy says instead", () => {
  assert.throws(() => readRunningServers("\nCan't find backend.\n\n"), {
    name: "SyntaxError",
    message: "\nCan't find backend.".trim(),
  });
});
