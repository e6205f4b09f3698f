/**
 * Compares the whole command line with captured output of HashiCorp's program.
 *
 * Goal: the same streams, texts and exit codes for the same arguments. Method: each
 * captured call is repeated in this process with a fake terminal. Calls that reached an
 * agent go to a fake one, which has the values of the real one, and further members that
 * the filters must exclude. Help texts are our own, so only their first line is compared.
 */

import assert from "node:assert/strict";
import { dispatch } from "../../cmd/mod.ts";
import { parseIp, splitHostPort } from "../../lib/kit/address.ts";
import { VERSION } from "../../lib/kit/version.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import type { Member, MemberStatus } from "../../lib/serf/member/member.ts";
import { FakeRpcPort, NOBODY, serf } from "../tools/command.ts";
import { until } from "../tools/until.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import type { Outcome } from "../tools/run.ts";
import {
  callNamed,
  CAPTURED_CALLS,
  type CapturedCall,
} from "./captured_calls.ts";
import { prepareKeys, withSortedRows } from "./key_captures.ts";
import { prepareQuery, prepareReachability } from "./query_captures.ts";

/** Where the captured help texts were cut. */
const HELP_CUT = "[help text follows here; ours is our own wording]\n";
/** The captured program's version. */
const CAPTURED_VERSION = "0.8.2-dev";
const TOKEN = "s3cret";

/** Differ on purpose or by nature, and have tests of their own. */
const APART: readonly string[] = [
  "help-word",
  "help-word-members",
  "keygen",
  "keygen-extra-args",
  "members-bad-regex",
  "members-bad-regex-tag",
  "monitor-remote-dies",
  "monitor-sigint",
  "query-bad-regex",
  "query-interrupt",
  "query-remote-dies",
  "reachability-interrupt",
  "unreachable-default",
];

/** Lists of members that HashiCorp's Serf prints in no defined order; ours are sorted. */
const UNSORTED: readonly string[] = [
  "members-after-prune-n2",
  "members-left-detailed",
];

function sortLines(text: string): string {
  return `${text.trimEnd().split("\n").sort().join("\n")}\n`;
}

const OLD_KEY = "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=";
const NEW_KEY = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";

/** What reached the agent, for calls where the answer does not show it. */
const REQUESTS: Readonly<Record<string, string>> = {
  "bool-separate-value": "userEvent false name coalesce=true",
  "dash-alone": "userEvent -  coalesce=true",
  "event": "userEvent deploy v1.2 coalesce=true",
  "event-nocoalesce": "userEvent deploy x coalesce=false",
  "event-nopayload": "userEvent restart  coalesce=true",
  "force-leave": "forceLeave n3 prune=false",
  "force-leave-prune": "forceLeave n3 prune=true",
  "join": "join 127.0.0.22:27946 replay=false",
  "join-many": "join 127.0.0.22:27946 127.0.0.23:27946 replay=true",
  "keys-install": `changeKeys install ${NEW_KEY}`,
  "keys-install-badb64": "changeKeys install @@@",
  "keys-list": "changeKeys list",
  "keys-remove": `changeKeys remove ${OLD_KEY}`,
  "keys-use": `changeKeys use ${NEW_KEY}`,
  "leave": "leave",
  "tags-clean": "changeTags  delete=kv,empty,color",
  "tags-delete": "changeTags color=red delete=size,nosuch",
  "tags-set": "changeTags color=blue,size=10 delete=",
  "tags-set-and-delete-same": "changeTags color=green delete=color",
  "tags-value-with-eq": "changeTags kv=a=b,empty= delete=",
};

const PAIR = "Write KEY=VALUE.\n";
const FORMAT = "    -format takes text or json\n";
const GIVE_TOKEN =
  "Authentication required: give a token with -rpc-auth or SERF_RPC_AUTH, or on the agent's machine in ~/.config/serf/token\n";
/** Our additional output on standard error, below the line of HashiCorp's Serf. */
const ADVICE: Readonly<Record<string, string>> = {
  "bool-separate-value":
    '"false" is treated as an argument; write -coalesce=false.\n',
  "event-empty-name":
    "Argument 3 is empty, perhaps a variable that is not set.\n",
  "err-members-badtag": PAIR,
  "err-members-emptykey": PAIR,
  "err-query-badtag": PAIR,
  "tags-bad": PAIR,
  "info-bad-format": FORMAT,
  "members-format-bad": FORMAT,
  "query-bad-format": FORMAT,
  "monitor-badlevel": "    -log-level takes trace, debug, info, warn or err\n",
  "err-bad-bool": "    -coalesce takes true or false\n",
  "err-bad-bool-members": "    -detailed takes true or false\n",
  "err-bad-flag-syntax": "    Write -NAME=VALUE, with one or two dashes\n",
  "err-bad-flag-syntax2": "    Write -NAME=VALUE, with one or two dashes\n",
  "err-flag-needs-arg": "    Write -name=VALUE\n",
  "flag-after-positional":
    'Flags must precede the arguments; "-coalesce" is treated as an argument.\n',
  "members-v-becomes-version":
    "With -v, each command only prints the version.\n",
  "unreachable-env": "This address comes from the variable SERF_RPC_ADDR.\n",
  "force-leave-alive": "'n3' is alive, so it will come back.\n",
  "force-leave-unknown": "The agent knows no member 'nosuch'.\n",
};

for (const call of CAPTURED_CALLS) {
  if (APART.includes(call.name)) continue;
  Deno.test(`captured call: ${call.name}`, async () => {
    const { target, code, ...printed } = await replay(call);
    assert.equal(code, call.exit);
    // In HashiCorp's Serf, a value with the separator of columns splits its row.
    const stdout = call.stdout.replace("a=x  y", "a=x|y");
    compareText(
      printed.stdout,
      UNSORTED.includes(call.name) ? sortLines(stdout) : withSortedRows(stdout),
    );
    const advice = call.stdout.includes("Authentication required")
      ? GIVE_TOKEN
      : ADVICE[call.name];
    compareText(printed.stderr, call.stderr + (advice ?? ""));
    const request = REQUESTS[call.name];
    if (request !== undefined) assert.deepEqual(target.calls, [request]);
  });
}

Deno.test("every captured call is repeated, here or in another test", () => {
  assert.equal(CAPTURED_CALLS.length, 236);
  for (const name of APART) callNamed(name);
});

/** Makes a captured call, with a fake agent in the place of the real one. */
async function replay(
  call: CapturedCall,
): Promise<Outcome & { readonly target: FakeTarget }> {
  const target = new FakeTarget();
  prepare(target, call);
  const authKey = call.name.startsWith("auth-") ? TOKEN : "";
  await using port = new FakeRpcPort(target, authKey);
  const isReached = !call.stdout.includes(
    "Error connecting to Serf agent: dial",
  );
  const { rpcAddress } = isReached ? port : NOBODY;
  const variables = Object.entries(call.env)
    .map(([name, value]) => [name, redirect(value, rpcAddress)]);
  const args = call.argv.slice(1).map((arg, i) =>
    /^--?rpc-addr/.test(arg) || call.argv[i] === "--rpc-addr"
      ? redirect(arg, rpcAddress)
      : arg
  );
  const terminal = new FakeTerminal(Object.fromEntries(variables));
  const code = await dispatch(args, terminal);
  return { target, code, stdout: terminal.stdout, stderr: terminal.stderr };
}

/** Another address in the place of a captured agent's; others stay. */
function redirect(text: string, address: string): string {
  const [, head = "", endpoint = text] = /^(-rpc-addr=)(.*)$/.exec(text) ?? [];
  try {
    const { port } = splitHostPort(endpoint);
    return port > 2 ? head + address : text;
  } catch {
    return text;
  }
}

/** Compares but for the help, our version, and the address where nobody is. */
function compareText(actual: string, captured: string): void {
  const expected = captured.replace(CAPTURED_VERSION, VERSION)
    .replace(/dial tcp 127\.0\.0\.22:27373/, `dial tcp ${NOBODY.rpcAddress}`);
  const cut = expected.indexOf(HELP_CUT);
  if (cut < 0) {
    return assert.equal(withoutTimes(actual), withoutTimes(expected));
  }
  assert.equal(actual.slice(0, cut), expected.slice(0, cut));
  assert.match(actual.slice(cut), /\S/, "a help text follows");
}

/** How long something took differs from run to run. */
function withoutTimes(text: string): string {
  return text.replaceAll(/\d+\.\d\d sec/g, "N sec");
}

/** Gives the fake agent what the captured one had. */
function prepare(target: FakeTarget, call: CapturedCall): void {
  const command = call.argv.find((arg) => /^[a-z]/.test(arg) && arg !== "serf");
  const failure =
    /^Error (?:sending event|joining the cluster|setting tags): ([^]*)\n$/
      .exec(call.stdout)?.[1];
  if (command === "join" && failure !== undefined) {
    target.onJoin = () => Promise.reject(new Error(failure));
  } else if (command === "join") {
    const contacted = Number(/contacting (\d+)/.exec(call.stdout)?.[1]);
    target.onJoin = () => Promise.resolve(contacted);
  } else if (command === "event") {
    target.eventError = failure;
  } else if (command === "force-leave") {
    const status = call.name === "force-leave-alive" ? "alive" : "failed";
    target.memberList = CLUSTER.map((each) => ({ ...each, status }));
  } else if (command === "tags") {
    target.tagsError = failure;
  } else if (command === "info") {
    target.statistics = statisticsIn(call.stdout);
  } else if (command === "keys") {
    prepareKeys(target, call.stdout);
  } else if (command === "query") {
    prepareQuery(target, call.stdout);
  } else if (command === "reachability") {
    prepareReachability(target, call.stdout);
  } else if (command === "rtt") {
    prepareCoordinates(target, call.stdout);
  } else if (command === "members") {
    const shown = membersIn(call.stdout);
    const isFiltered = call.argv.some((arg) =>
      /^--?(name|status|tag|role)/.test(arg)
    );
    const hidden = CLUSTER.filter(({ name }) =>
      isFiltered && !shown.some((each) => each.name === name)
    );
    target.memberList = [...shown, ...hidden];
  }
}

/** Coordinates that a captured estimate is the outcome of, and no others. */
function prepareCoordinates(target: FakeTarget, stdout: string): void {
  target.statistics = new Map([["agent", new Map([["name", "n1"]])]]);
  const [, from = "n1", to = "n1", ms = "0"] =
    /^Estimated (\S+) <-> (\S+) rtt: (\S+) ms$/m.exec(stdout) ?? [];
  const height = Number(ms) / 1_000 / 2;
  const place = { vec: [0, 0, 0], error: 1, adjustment: 0, height };
  target.coordinates = new Map([[from, place], [to, place]]);
}

/** The captured cluster, for calls that show only a part of it. */
const CLUSTER: readonly Member[] = [
  member("n1", {
    ip: "127.0.0.21",
    port: 27_946,
    tags: { role: "lb", dc: "east" },
  }),
  member("n2", {
    ip: "127.0.0.22",
    port: 27_946,
    tags: { role: "web", dc: "east" },
  }),
  member("n3", { ip: "127.0.0.23", port: 27_946, tags: { role: "web" } }),
];

/** The members that a captured output lists, in its order, with its order of tags. */
function membersIn(stdout: string): Member[] {
  if (stdout.startsWith("{")) return membersInJson(stdout);
  const rows = stdout.matchAll(
    /^(\S+) +(\S+:\d+) +(alive|leaving|left|failed)(?: +(\S+=.*?))?(?: {2}Protocol.*)?$/gm,
  );
  return [...rows].map(([, name, endpoint, status, tagText]) => {
    // The one captured tag value with the separator of columns in it.
    const tags = tagText?.replace("a=x  y", "a=x|y").split(",") ?? [];
    return memberOf({
      name: name as string,
      endpoint: endpoint as string,
      status: status as string,
      tags: Object.fromEntries(
        tags.map((tag) => /^(.*?)=(.*)$/s.exec(tag)?.slice(1) ?? []),
      ),
    });
  });
}

function membersInJson(stdout: string): Member[] {
  const { members } = JSON.parse(stdout) as {
    members: {
      name: string;
      addr: string;
      status: string;
      tags: Record<string, string>;
    }[] | null;
  };
  return (members ?? []).map(({ name, addr, status, tags }) =>
    memberOf({ name, endpoint: addr, status, tags })
  );
}

function memberOf(
  given: {
    name: string;
    endpoint: string;
    status: string;
    tags: Record<string, string>;
  },
): Member {
  const { host, port } = splitHostPort(given.endpoint);
  assert.ok(parseIp(host) !== undefined);
  const status = given.status as MemberStatus;
  return member(given.name, { ip: host, port, status, tags: given.tags });
}

/** The sections of a captured output, in reverse, since order is ours to make. */
function statisticsIn(stdout: string): Map<string, Map<string, string>> {
  const sections = stdout.startsWith("{")
    ? Object.entries<Record<string, string>>(JSON.parse(stdout))
      .map(([name, entries]) => [name, Object.entries(entries)] as const)
    : stdout.trimEnd().split(/\n(?!\t)/).map((section) => {
      const [head = "", ...rows] = section.split("\n\t");
      const entries = rows.map((row) => /^(.*?) = (.*)$/.exec(row)?.slice(1));
      return [head.slice(0, -1), entries as [string, string][]] as const;
    });
  return new Map(
    sections.toReversed().map(([name, entries]) => [
      name,
      new Map(entries.toReversed()),
    ]),
  );
}

Deno.test("serf help and serf help COMMAND print on standard output and succeed", async () => {
  const overview = await replay(callNamed("help-word"));
  assert.deepEqual([overview.code, overview.stderr], [0, ""]);
  assert.match(overview.stdout, /^Usage: serf /);
  const members = await replay(callNamed("help-word-members"));
  const wantedMembers = await replay(callNamed("help-members"));
  assert.deepEqual([members.code, members.stdout], [0, wantedMembers.stderr]);
});

Deno.test("serf keygen prints 32 random bytes in base64, different each time", async () => {
  const keys = new Set<string>();
  for (const name of ["keygen", "keygen-extra-args"]) {
    const { code, stdout } = await replay(callNamed(name));
    assert.equal(code, 0);
    assert.match(stdout, /^[A-Za-z0-9+/]{43}=\n$/);
    keys.add(stdout);
  }
  assert.equal(keys.size, 2);
});

/** The captured monitors: their events, and what ended them. */
const MONITORS: Readonly<
  Record<string, readonly [SerfEvent, ending: string, exit: number]>
> = {
  "monitor-sigint": [
    {
      type: "member-update",
      members: [member("n1", {
        ip: "127.0.0.21",
        port: 0x6d2a,
        tags: { role: "lb", dc: "east" },
      })],
    },
    "",
    0,
  ],
  "monitor-remote-dies": [
    {
      type: "member-join",
      members: [member("mon", { ip: "127.0.0.41", port: 0x74fa })],
    },
    "\nRemote side ended the monitor! This usually means that the\n" +
    "remote side has exited or crashed.\n",
    1,
  ],
};

for (const [name, [event, ending, exit]] of Object.entries(MONITORS)) {
  Deno.test(`serf monitor shows log and events until it ends: ${name}`, async () => {
    const captured = callNamed(name).stdout;
    const text = captured.slice(0, captured.length - ending.length);
    const [before = "", rest = ""] = text.split("Event Info:\n");
    const after = rest.split("\n")
      .filter((line) => !line.startsWith("\t") && line !== "");
    const target = new FakeTarget({ backlog: before.trimEnd().split("\n") });
    await using agent = new FakeRpcPort(target);
    const terminal = new FakeTerminal();
    const shows = (text: string) =>
      until(`the screen shows ${text}`, () => terminal.stdout.includes(text));
    const ended = serf(["monitor"], { agent, terminal });
    await until("the monitor listens", () => terminal.isListening);
    await shows(target.backlog.at(-1) as string);
    target.emit(event);
    await shows("Members: ");
    for (const line of after) {
      target.say(line);
      await shows(line);
    }
    if (ending === "") terminal.interrupt();
    else await agent[Symbol.asyncDispose]();
    const { code, stdout } = await ended;
    assert.deepEqual([code, stdout], [exit, captured]);
  });
}
