/**
 * Advice on standard error about words that are taken otherwise than meant. HashiCorp's Serf
 * gives none. Scripts get it, too, since nobody may have watched when they were written.
 */

import assert from "node:assert/strict";
import { explainRefusal } from "../../cmd/cli/refusals.ts";
import { pushedFiles } from "../../lib/parts/pushed_files/part.ts";
import { joinErrorText } from "../../lib/serf/member/join.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

const IGNORES = "This command takes only flags and ignores argument";
const OBEYED = "follows an argument. It is applied, but HashiCorp's serf " +
  "reads flags only before the arguments.\n";
const DASH =
  "The payload is a dash, not standard input. To send a file's text, " +
  'write "$(cat FILE)".\n';

const CASES: readonly (readonly [args: readonly string[], hint: string])[] = [
  [
    ["members", "web1", "-detaild"],
    `${IGNORES} 2 and, after it, -detaild.\nFor one member: -name=NAME.\n`,
  ],
  [
    ["members", "web1", "-token=secret"],
    `${IGNORES} 2 and, after it, -token.\nFor one member: -name=NAME.\n`,
  ],
  [
    ["members", "-detailed", "true", "-status=failed"],
    `Warning: -status ${OBEYED}${IGNORES} 3 (after -detailed); ` +
    "write -detailed=true.\nFor one member: -name=NAME.\n",
  ],
  [
    ["info", ""],
    `${IGNORES} 2; this argument is empty, perhaps a variable that is not set.\n`,
  ],
  [["reachability", "x"], `${IGNORES} 2.\n`],
  [
    ["members", "-name=web-*"],
    "'web-*' is an expression, in which * repeats the character before it. " +
    "For any text: 'web-.*'\n",
  ],
  [["members", "-name=web-.*", "-tag=role=(a|b)*"], ""],
  [
    ["tags", "-set", "a=1", "b=2"],
    `${IGNORES} 4; for several, repeat -set.\nFor a tag: -set KEY=VALUE.\n`,
  ],
  [["keys", "list"], `${IGNORES} 2; write -list.\n`],
  [
    ["event", "deploy", "v1\r"],
    "Argument 3 ends with a carriage return, as in a script saved with CRLF.\n",
  ],
  [
    ["event", "“deploy”", "v1"],
    "Argument 2 begins with U+201C, a typographic quote, which the shell does not remove.\n",
  ],
  [
    ["event", "-coalesce=false", "deploy\u00a0v1"],
    "Argument 3 has U+00A0, a space that does not separate arguments.\n",
  ],
  [["event", "note", "10\u00a0% of “web”"], ""],
  [["rtt", "a", "-v"], "With -v, each command only prints the version.\n"],
  [["-v"], ""],
  [
    ["event", ""],
    "Argument 2 is empty, perhaps a variable that is not set.\n",
  ],
  [["keys", "-list", "x"], `${IGNORES} 3 (after -list).\n`],
  [
    ["members", "-tag=role=web, dc=east"],
    '-tag "role=web, dc=east" is one pair: "role" with the value ' +
    '"web, dc=east"; for several, repeat -tag.\n',
  ],
  [
    ["tags", "-set", "role=“web”"],
    '-set "role=“web”" has U+201C in its value, a typographic quote, ' +
    "which the shell does not remove.\n",
  ],
  [["tags", "-set", "a=x=1,y=2", "-set", "b=1, 2"], ""],
  [
    ["tags", "-delete", "role,dc", "-delete=role"],
    'The agent had no tag "role,dc"; for several tags, repeat -delete.\n',
  ],
  [
    ["members", "-status=bogus"],
    "There is no status 'bogus', only alive, leaving, left, failed.\n",
  ],
  [
    ["members", "-status=faild"],
    "There is no status 'faild', only alive, leaving, left, failed. " +
    "Did you mean 'failed'?\n",
  ],
  [
    ["members", "-status=left,failed"],
    "For several statuses: -status='left|failed'\n",
  ],
  [["members", "-status=alive"], ""],
  // A script that alerts on failed members must be quiet while all is well.
  [["members", "-where=status=failed"], ""],
  [["members", "-where=role=web", "-where=status=failed|left"], ""],
  [
    ["members", "-where=role=db", "-where=status=failed"],
    "No member has 'role=db'. The whole value must match, and the values are: web.\n",
  ],
  [["members", "-status=alive|f.*"], ""],
  [["members", "-status="], ""],
  [
    ["force-leave", "web2"],
    "The agent knows no member 'web2'. Did you mean 'web1'?\n",
  ],
  [["force-leave", "web1"], "'web1' is alive, so it will come back.\n"],
  [
    ["force-leave", "web1", "-prune"],
    `Warning: -prune ${OBEYED}'web1' is alive, so it will come back.\n`,
  ],
  [["event", "deploy", "-x"], ""],
  [["event", "deploy", "-"], DASH],
  [["query", "load", "-"], DASH],
  [["event", "--", "deploy", "-"], ""],
  [["event", "-"], ""],
  [["event", "restart", "--", "-node=web2"], ""],
  [["event", "--", "restart", "-node=web2"], ""],
  [["event", "note", "-node web2 is slow"], ""],
  [["event", "note", "-5"], ""],
  [["event", "note", "node=web2"], ""],
  [["event", "--", "deploy", "-coalesce"], ""],
  [
    ["join", "10.0.0.1", "tcp://10.0.0.2:7946"],
    "An address is HOST, HOST:PORT or [IPV6]:PORT; " +
    '"tcp://10.0.0.2:7946" is a URL.\n',
  ],
  [
    ["join", "10.0.0.1,10.0.0.2"],
    "An address is HOST, HOST:PORT or [IPV6]:PORT; " +
    '"10.0.0.1,10.0.0.2" is several; put a space between them.\n',
  ],
  [
    ["join", "10.0.0.1:7946:7946"],
    "An address is HOST, HOST:PORT or [IPV6]:PORT; " +
    '"10.0.0.1:7946:7946" is none of them.\n',
  ],
  [["join", "10.0.0.1:7946", "::1", "[::1]:7946", "web1/::1", "host"], ""],
];

Deno.test(
  "a command line that says something in vain is advised, at a terminal and in a script",
  {
    // There, the advice has double quotes.
    ignore: Deno.build.os === "windows",
  },
  async () => {
    const agent = new FakeTarget({
      memberList: [member("web1", { tags: { role: "web" } })],
      stats: () => new Map([["agent", new Map([["name", "web1"]])]]),
      onJoin: () => Promise.reject(new Error(joinErrorText(["no"]))),
    });
    for (const [args, hint] of CASES) {
      const terminal = new FakeTerminal();
      terminal.isTerminal = true;
      const seen = await serf(args, { agent, terminal });
      assert.equal(
        seen.stderr.replace(/No member (matches\.|has responded,).*\n/, ""),
        hint,
      );
      const read = await serf(args, { agent });
      assert.equal(read.stderr, hint, args.join(" "));
      // `reachability` and the version have more lines at a terminal.
      if (args[0] === "reachability" || args.includes("-v")) continue;
      // A terminal gets the further lines of an error with an indent of its own.
      assert.equal(
        read.stdout.replace("\t* no\n\n\n", "  * no\n"),
        seen.stdout,
      );
    }
  },
);

Deno.test("serf leave with a name changes nothing", async () => {
  const agent = new FakeTarget();
  const { code, stdout } = await serf(["leave", "web2"], { agent });
  assert.equal(code, 1);
  assert.match(
    stdout,
    /^This command stops the agent that it connects to.*force-leave/,
  );
  assert.deepEqual(agent.calls, []);
});

Deno.test("a refused request names the next step, but only at a terminal", async () => {
  const denied = "Permission denied: the token does not allow 'event:a'";
  const otherKey = joinErrorText([
    "Failed to join 10.0.0.1: No installed keys could decrypt the message",
  ]);
  const cases: readonly (readonly [string, error: string, hint: RegExp])[] = [
    ["event", denied, /serf token create/],
    [
      "event",
      "user event exceeds configured limit of 512 bytes before encoding",
      /serf event -file=/,
    ],
    [
      "query",
      "query exceeds limit of 1024 bytes",
      /serf query -results -file=FILE/,
    ],
    [
      "query",
      "query exceeds limit of 1394 bytes, the size of a gossip packet",
      /serf query -results -file=FILE/,
    ],
    ["join", otherKey, /the same encryption key/],
    ["join", joinErrorText(["encrypt.example: connection refused"]), /^$/],
  ];
  for (const [command, error, hint] of cases) {
    const agent = new FakeTarget({
      eventError: error,
      queryError: error,
      onJoin: () => Promise.reject(new Error(error)),
    });
    const terminal = new FakeTerminal();
    terminal.isTerminal = true;
    const seen = await serf([command, "a"], { agent, terminal });
    assert.match(seen.stderr, hint);
    assert.equal((await serf([command, "a"], { agent })).stderr, "");
  }
});

Deno.test("the hint for a query without a response knows that HashiCorp's agent lacks -results", async () => {
  const agent = new FakeTarget({ memberList: [member("web1")] });
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const { stderr } = await serf(["query", "load"], { agent, terminal });
  assert.match(stderr, /-results shows why, unless this agent is HashiCorp's/);
});

Deno.test("help shows the action that follows a command", async () => {
  const { stdout } = await serf(["help", "config", "push"]);
  assert.equal(stdout, (await serf(["config", "push", "-help"])).stderr);
});

Deno.test("a refused push learns that files of any size need bodies_dir", () => {
  const terminal = Object.assign(new FakeTerminal(), { isTerminal: true });
  const refusal = pushedFiles.refusal("eventPart");
  assert.match(refusal, /accept files, .* bodies_dir$/);
  explainRefusal(refusal, terminal);
  assert.match(terminal.stderr, /^Set it on each member that sends/);
});
