/**
 * What people type, or paste from a web page, is what runs, or a message says why not.
 */

import assert from "node:assert/strict";
import { FakeRpcPort, NOBODY, serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";

const KEY = "cg8StVXbQJ0gPvMd9o7yrg==";

/** All that a command prints. */
async function said(args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await serf(args, { agent: NOBODY });
  return stderr + stdout;
}

/** Flags of an agent that would run without its key, and what it says instead. */
const LOST: readonly (readonly [args: readonly string[], message: RegExp])[] = [
  [["web1", `-encrypt=${KEY}`], /argument 3 .*-encrypt is lost/],
  [["web1", "-encrypt", KEY], /-encrypt is lost/],
  [["web1", `–encrypt=${KEY}`], /-encrypt is lost/],
  [["web1", `-encrpyt=${KEY}`], /-encrpyt is lost/],
  [["--", `-encrypt=${KEY}`], /-encrypt is lost/],
  [["x", "-config-file=/etc/serf.json"], /-config-file is lost/],
  [["x", "-event-handler=a.sh"], /-event-handler is lost/],
  [["-tag", "role=web", ",", `-encrypt=${KEY}`], /-encrypt is lost/],
  [
    [`encrypt=${KEY}`],
    /argument 3 \(after -check\) .*-encrypt is lost\n {4}write -encrypt=VALUE/,
  ],
  [[`/encrypt:${KEY}`], /-encrypt is lost\n {4}write -encrypt=VALUE/],
  [["–", `encrypt=${KEY}`], /-encrypt is lost/],
  [["-", `encrypt=${KEY}`], /-encrypt is lost/],
  [[`– encrypt=${KEY}`], /-encrypt is lost\n {4}write -encrypt=VALUE/],
  [[`encrpyt=${KEY}`], /-encrypt is lost/],
  [["encrypt", KEY], /-encrypt is lost\n {4}write -encrypt\n/],
  [["discover=web", "-config-dir=/etc/serf"], /\n {4}write -discover=VALUE/],
  [["-encrypt=", KEY], /-encrypt is lost\n {4}write -encrypt=VALUE without/],
  [["-encrypt", "=", KEY], /\n {4}Write -encrypt=VALUE without spaces/],
  [["-rpc-auth", `=${KEY}`], /\n {4}Write -rpc-auth=VALUE without spaces/],
  [["-node", `-encrypt=${KEY}`], /-encrypt follows it; is a variable empty/],
  [["-retry-max", `-encrypt=${KEY}`], /-encrypt follows it/],
  [[`–encrypt=${KEY}`], /U\+2013 .*\n {4}Type -encrypt yourself/],
  [[`—encrypt=${KEY}`], /U\+2014 /],
  [[`−encrypt=${KEY}`], /U\+2212 /],
  [[`-–encrypt=${KEY}`], /U\+2013 /],
  [[`\u00a0-encrypt=${KEY}`], /U\+00A0 /],
  [[`-encrypt\u00a0${KEY}`], /U\+00A0 .*\n {4}Type -encrypt yourself/],
  [[`-encrypt:${KEY}`], /not defined: -encrypt\n {4}Write -encrypt=VALUE/],
  [[`---encrypt=${KEY}`], /bad flag syntax: ---encrypt\n/],
  [
    [`-encrypt=“${KEY}”`],
    /-encrypt: it begins with U\+201C\n {4}That is a typographic quote/,
  ],
];

Deno.test("an agent does not start when a stray word or character hides its key", async () => {
  for (const [args, message] of LOST) {
    const { code, stdout, stderr } = await serf(["agent", "-check", ...args]);
    assert.equal(code, 1, args.join(" "));
    assert.match(stderr + stdout, message);
    assert.doesNotMatch(stderr + stdout, /cg8St/, "the key stays secret");
  }
});

Deno.test("an agent starts without a harmless flag, and says that it is ignored", async () => {
  const cases: readonly (readonly [readonly string[], string])[] = [
    [[KEY], "Ignoring argument 3 (after -check): only flags belong here"],
    [["role=web"], "Ignoring argument 3 (after -check): write -role=VALUE"],
    [["web1"], "Ignoring argument 3 (after -check): only flags belong here"],
    [
      ["-rejoin", "true", "-tag", "role=web"],
      "Ignoring argument 4 (after -rejoin) and, after it, -tag: write -rejoin=true",
    ],
    [
      ["-tag", "a=1,b=2"],
      '-tag "a=1,b=2" is one pair: "a" with the value "1,b=2"',
    ],
  ];
  for (const [args, warning] of cases) {
    const { code, stdout } = await serf(["agent", "-check", ...args]);
    assert.equal(code, 0);
    assert.ok(stdout.includes(`==> Warning: ${warning}`), stdout);
  }
});

Deno.test("a dash or quote of a word processor is only an error around a flag", async () => {
  const tag = "motto=a–b “c”";
  const { code, stdout } = await serf(["agent", "-check", "-tag", tag]);
  assert.equal(code, 0);
  assert.ok(stdout.includes(tag));
  assert.match(await said(["members", "–status=failed"]), /U\+2013/);
  assert.match(await said(["plugin", "status", "web", "–watch"]), /U\+2013/);
  assert.match(await said(["event", "–deploy"]), /connection refused/);
});

/** A value that a flag refuses, and what the message tells to write. */
const VALUES: readonly (readonly [args: readonly string[], advice: string])[] =
  [
    [["query", "-timeout=5 sec", "x"], "such as 5s"],
    [["query", "-timeout=10M", "x"], "such as 10m"],
    [["query", "-timeout=soon", "x"], "such as 30s"],
    [["force-leave", "-older-than=2days"], "such as 48h"],
    [
      ["query", "-relay-factor=3.0", "x"],
      "-relay-factor takes a whole number, such as 3",
    ],
    [["members", "-detailed\r"], "as in a script saved with CRLF"],
    [["members", "-detailed=yes"], "-detailed takes true or false"],
  ];

Deno.test("a refused value is followed by the form that is wanted, and by two lines", async () => {
  for (const [args, advice] of VALUES) {
    const text = await said(args);
    assert.ok(text.includes(advice), text);
    assert.equal(text.split("\n").length, 5, text);
  }
});

Deno.test("a flag that an action would ignore is refused", async () => {
  const cases: readonly (readonly [readonly string[], string])[] = [
    [["keys", `-use=${KEY}`, "-dry-run"], "-dry-run does not apply to -use"],
    [
      ["plugin", "remove", "web", "-dry-run"],
      "-dry-run does not apply to serf plugin remove",
    ],
    [
      ["token", "revoke", "ci", "-allow=read"],
      "-allow does not apply to serf token revoke",
    ],
  ];
  for (const [args, complaint] of cases) {
    assert.ok((await said(args)).startsWith(`${complaint}\n`), complaint);
  }
});

Deno.test("variables may end with white space, and are named when they are wrong", async () => {
  await using port = new FakeRpcPort(
    new FakeTarget({ memberList: [member("web1")] }),
    "secret",
  );
  const address = port.rpcAddress;
  const token = "This token comes from the variable SERF_RPC_AUTH";
  /** Whether the command works, and what it says otherwise. */
  const cases: readonly (readonly [string, string, string])[] = [
    [`${address}\r`, "secret\r", ""],
    [` ${address} `, "secret\n", ""],
    [
      `"${address}"`,
      "secret",
      "This address comes from the variable SERF_RPC_ADDR, with quotes in it.\n",
    ],
    [address, "'secret'", `${token}, with quotes in it.\n`],
    [address, "wrong", `${token}.\n`],
    [address, "wrong\r", `${token}, without the white space at its ends.\n`],
  ];
  for (const [SERF_RPC_ADDR, SERF_RPC_AUTH, advice] of cases) {
    const terminal = new FakeTerminal({ SERF_RPC_ADDR, SERF_RPC_AUTH });
    const { code, stderr } = await serf(["members"], { terminal });
    assert.deepEqual([code, stderr], [advice === "" ? 0 : 1, advice]);
  }
});

Deno.test("an expression that does not compile is refused before anything is sent", async () => {
  for (
    const args of [
      ["members", "-tag", "role=[web"],
      ["members", "-name=(?=web)"],
      ["query", "-tag", "role=web(", "deploy"],
    ]
  ) {
    const text = await said(args);
    assert.match(
      text,
      /^Error: Invalid expression '.*': error parsing regexp: /m,
    );
    assert.doesNotMatch(text, /connect/);
  }
});
