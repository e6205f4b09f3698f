/** Single runs of checks, against servers and programs. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { printableOutput, runCheck } from "../../../lib/parts/checks/run.ts";
import type { CheckResult } from "../../../lib/parts/checks/check.ts";
import { readCheck } from "../../../lib/parts/checks/entry.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { tempFolder } from "../../tools/folder.ts";
import { run as runTool } from "../../tools/run.ts";
import { until } from "../../tools/until.ts";
import { HeldTimers } from "../../agent/held_timers.ts";
import { rawCheck } from "./timeline.ts";
import "../../net/timeouts.ts";

function run(fields: Readonly<Record<string, unknown>>): Promise<CheckResult> {
  const spec = readCheck(rawCheck({ name: "web", ...fields }));
  return runCheck(spec, new AbortController().signal);
}

/** A server that sends the same bytes to everybody, and keeps what it was sent. */
function serve(...parts: readonly string[]) {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const requests: string[] = [];
  const conns: Deno.Conn[] = [];
  const isDone = (async () => {
    for await (const conn of listener) {
      const buffer = new Uint8Array(4_096);
      const count = await conn.read(buffer) ?? 0;
      requests.push(new TextDecoder().decode(buffer.subarray(0, count)));
      for (const part of parts) await conn.write(utf8Bytes(part));
      if (parts.at(-1) === "") conn.close();
      else conns.push(conn);
    }
  })();
  const { port } = listener.addr as Deno.NetAddr;
  return {
    requests,
    url: `http://127.0.0.1:${port}/health?full=1`,
    async [Symbol.asyncDispose]() {
      listener.close();
      await isDone;
      for (const conn of conns) conn.close();
    },
  };
}

const EMPTY = "Content-Length: 0\r\n\r\n";
const CHUNKED = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

type Options = Readonly<Record<string, unknown>>;

/** What a check says, and the parts of the answer. */
const ANSWERS: Readonly<
  Record<string, readonly (readonly [string, readonly string[], Options?])[]>
> = {
  passing: [
    ["200 OK: ok", ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"]],
    ["200: fine", ["HTTP/1.0 200\r\n\r\nfine", ""]],
    ["200 Up", ["HTTP/1.1 200 Up\r\nServer: nc\r\n", ""]],
    ["204 No Content", ["HTTP/1.1 204 No Content\r\n\r\n"]],
    ["200 OK", [
      `HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n${EMPTY}`,
    ]],
    ["404 Not Found", [`HTTP/1.1 404 Not Found\r\n${EMPTY}`], {
      status: "200,400-410",
    }],
    ["200 OK: all is well", [
      ...[CHUNKED, "3\r\nall\r", "\n6;x=y\r\n is we\r\n2\r\nll\r\n0\r\n\r\n"],
    ], { text: "is well" }],
  ],
  warning: [
    ["429 Too Many Requests", [`HTTP/1.1 429 Too Many Requests\r\n${EMPTY}`]],
  ],
  critical: [
    ["200 OK, but the response broke off: ok", [
      "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok",
      "",
    ], { text: "ok" }],
    ["200 OK, but the response broke off: all", [CHUNKED, "3\r\nall\r\n", ""]],
    ["200 O, but the response broke off", ["HTTP/1.1 200 O", ""]],
    ["429 Busy, but the response broke off", [
      "HTTP/1.1 429 Busy\r\nContent-Length: 9\r\n\r\n",
      "",
    ]],
    ["302 Found, but the response broke off", [
      "HTTP/1.1 302 Found\r\nLocation: /?token=a\r\nContent-Length: 99\r\n\r\n/?token=a",
      "",
    ], { status: 302 }],
    ["503 Service Unavailable: no\\x1b", [
      "HTTP/1.1 503 Service Unavailable\r\ncontent-length:3\r\n\r\n",
      "no\x1b",
    ]],
    ["302 Found, a redirect to /login; checks do not follow redirects", [
      "HTTP/1.1 302 Found\r\nLocation: /login?token=abc#top\r\n\r\nSee /login?token=abc",
      "",
    ]],
    ['200 OK, without the text "well": sick', [
      ...[CHUNKED, "4\r\nsick\r\n0\r\n\r\n"],
    ], { text: "well" }],
    ["The answer is not HTTP: HTTP/1.1 100 Continue", [
      "HTTP/1.1 100 Continue\r\n\r\n".repeat(9_999),
    ]],
    ["The answer is not HTTP: SSH-2.0-x", ["SSH-2.0-x\r\n", ""]],
    ["closed the connection without an answer", [""]],
  ],
};

Deno.test({
  name: "a long output keeps its beginning and its end, and marks the cut",
  ignore: Deno.build.os === "windows",
  async fn() {
    const outputOf = async (zeros: number) =>
      (await run({ exec: `printf 'first %0${zeros}d last' 0; exit 2` })).output;
    assert.match(await outputOf(4_085), /^first 0{4085} last$/);
    for (const zeros of [4_086, 6_000, 13_000]) {
      const output = await outputOf(zeros);
      assert.match(
        output,
        /^first 0{2000,}\n\[\.{3} cut \.{3}\]\n0{2000,} last$/,
      );
      assert.ok(output.length <= 4_096);
    }
    assert.match(await outputOf(2_000_000), /^\[\.{3} cut \.{3}\] 0.*0 last$/s);
  },
});

Deno.test("a cut divides no character, also in an output that grows when it is escaped", () => {
  for (const text of ["😀".repeat(5_000), `a${"😀".repeat(5_000)}a`]) {
    assert.ok(printableOutput(text).isWellFormed());
  }
  const output = printableOutput(`first${"\x01".repeat(9_000)}last`);
  assert.match(output, /^first[^\n]+\n\[\.{3} cut \.{3}\]\n[^\n]+last$/);
  assert.ok(output.length <= 4_096);
});

Deno.test("an HTTP check judges the answer", async () => {
  for (const [level, answers] of Object.entries(ANSWERS)) {
    for (const [output, parts, options] of answers) {
      await using server = serve(...parts);
      const result = await run({ http: server.url, ...options });
      assert.equal(result.level, level, result.output);
      assert.ok(result.output.endsWith(output), result.output);
    }
  }
});

Deno.test("an HTTP check sends the headers of its entry", async () => {
  await using server = serve("HTTP/1.1 204 x\r\n\r\n");
  const headers = new Map([["Host", "example.com"], ["Authorization", "me"]]);
  await run({ http: server.url, headers });
  const [request = ""] = server.requests;
  assert.match(
    request,
    /^GET \/health\?full=1 HTTP\/1\.1\r\nhost: example\.com\r\n/,
  );
  assert.match(request, /\r\nauthorization: me\r\nconnection: close\r\n\r\n$/);
});

Deno.test("an HTTP check passes a large or endless answer, and does not read all of it", async () => {
  const line = `${"x".repeat(1_023)}\n`;
  for (
    const [head, part] of [
      ["HTTP/1.1 200 OK\r\n\r\n", line],
      ["HTTP/1.1 200 OK\r\nContent-Length: 999999999\r\n\r\n", line],
      [CHUNKED, `400\r\n${line}\r\n`],
    ] as const
  ) {
    await using server = serve(head, part.repeat(32), part.repeat(33));
    const { level, output } = await run({ http: server.url });
    assert.equal(level, "passing", head);
    assert.equal(output.length, 4_096);
  }
});

Deno.test("a server that hangs or is gone is critical", async () => {
  const server = serve();
  // The query may have a token.
  const [url] = server.url.split("?");
  const hangs = await run({ http: server.url, timeout: "100ms" });
  assert.equal(hangs.level, "critical");
  assert.equal(hangs.output, `${url}: no answer within 100ms`);
  const tcp = new URL(server.url).host;
  const connected = { level: "passing", output: `Connected to ${tcp}` };
  assert.deepEqual(await run({ tcp }), connected);
  await server[Symbol.asyncDispose]();
  const gone = await run({ http: server.url });
  assert.equal(gone.output, `${url}: connection refused`);
  assert.equal((await run({ tcp })).output, `${tcp}: connection refused`);
});

Deno.test({
  name: "the exit status of a program is its result",
  ignore: Deno.build.os === "windows",
  async fn() {
    const results: Record<string, [string, string]> = {
      "echo fine": ["passing", "fine"],
      "exit 1": ["critical", "exit status 1"],
      "echo DISK WARNING - full >&2; exit 1": [
        "warning",
        "DISK WARNING - full",
      ],
      // `redis-cli -a` prints such a line, also while Redis is down.
      "echo Warning: unsafe; exit 1": ["critical", "Warning: unsafe"],
      "echo NO_WARNINGS; exit 1": ["critical", "NO_WARNINGS"],
      "echo WARNING": ["passing", "WARNING"],
      "echo WARNING; exit 2": ["critical", "WARNING"],
      "exit 2": ["critical", "exit status 2"],
      "exit 3": ["critical", "exit status 3"],
      "kill $$": ["critical", "signal: terminated"],
    };
    for (const [exec, [level, output]] of Object.entries(results)) {
      assert.deepEqual(await run({ exec }), { level, output });
    }
    const list = ["printf", "%s|", "a b", "$HOME", "'"];
    assert.equal((await run({ exec: list })).output, "a b|$HOME|'|");
    const long = await run({ exec: "printf 'ab%08190dc' 0" });
    assert.match(long.output, /^ab0+\n.* cut .*\n0+c$/);
    // With many mounts, check_disk prints more than is shown, and its verdict first.
    for (const word of ["DISK WARNING", "\\033[33mWARNING"]) {
      const exec = `printf '${word} %020000d' 0; exit 1`;
      assert.equal((await run({ exec })).level, "warning");
    }
    const none = await run({ exec: ["/none/program"] });
    assert.equal(none.level, "critical");
    assert.match(none.output, /\/none\/program: no such file or directory$/);
  },
});

Deno.test("a program that takes too long is killed, and its output is kept", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using folder = tempFolder({ state: "" });
  using timers = new HeldTimers(9_000);
  const script = 'echo begun; echo begun > "$0"; sleep 99';
  const exec = ["sh", "-c", script, folder.at("state")];
  const slow = run({ exec, timeout: "9s" });
  await until("its output", () => folder.read("state") !== "");
  timers.fire();
  assert.match(
    (await slow).output,
    /^timed out after 9s, .* killed: begun$/,
  );
});

Deno.test("certificates are verified unless the entry says otherwise", async () => {
  const read = (name: string) =>
    Deno.readTextFile(
      new URL(`../../access/certificates/${name}`, import.meta.url),
    );
  await using server = Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    cert: await read("one.pem"),
    key: await read("one.key"),
    onListen() {},
  }, () => new Response("secret"));
  const http = `https://127.0.0.1:${server.addr.port}/`;
  const strict = await run({ http });
  assert.equal(strict.level, "critical");
  assert.match(strict.output, /certificate/);
  const ca = new URL("../../access/certificates/ca.pem", import.meta.url);
  const known = await run({ http, tls_ca_file: fileURLToPath(ca) });
  assert.deepEqual(known, { level: "passing", output: "200 OK: secret" });
  const lax = await run({ http, tls_verify: false });
  assert.deepEqual(lax, { level: "passing", output: "200 OK: secret" });
});

Deno.test("a program that cannot start is named whole only if it exists", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using folder = tempFolder({ "health check": "" });
  const outputOf = async (name: string): Promise<string> =>
    (await run({ exec: [folder.at(name)] })).output;
  assert.match(
    await outputOf("health check"),
    /\/health check: permission denied$/,
  );
  assert.doesNotMatch(await outputOf("health -pk3y"), /k3y/);
});

Deno.test("a check without descriptors is critical, and names the shortage", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using server = serve(`HTTP/1.1 200 OK\r\n${EMPTY}`);
  await using silent = serve();
  const specs = [
    { exec: "true" },
    { exec: ["true"] },
    { http: server.url },
    { tcp: new URL(silent.url).host },
  ].map((fields) => readCheck(rawCheck({ name: "web", ...fields })));
  const module = import.meta.resolve("../../../lib/parts/checks/run.ts");
  const program = `
    import { runCheck } from ${JSON.stringify(module)};
    const runAll = () => Promise.all(${JSON.stringify(specs)}
      .map((spec) => runCheck(spec, new AbortController().signal)));
    const before = await runAll();
    const files = [];
    try {
      while (true) files.push(Deno.openSync("/dev/null"));
    } catch {}
    console.log(JSON.stringify([before, await runAll()]));
    Deno.exit();`;
  const { stdout } = await runTool([
    ...["sh", "-c", 'ulimit -n 256 && exec "$@"', "sh"],
    ...[Deno.execPath(), "eval", "--quiet", "--ext=ts", program],
  ]);
  const [before, after]: CheckResult[][] = JSON.parse(stdout);
  assert.deepEqual(
    before?.map(({ level }) => level),
    specs.map(() => "passing"),
  );
  assert.equal(after?.length, specs.length);
  for (const { level, output, isShortage } of after) {
    assert.deepEqual([level, isShortage], ["critical", true], output);
    assert.match(output, /^Not run, for lack of .*too many open files$/);
  }
});
