/** The self-extracting executable behaves like `main.ts`, for any user in any directory. */

import assert from "node:assert/strict";
import { commitOf } from "../../build/bundle.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { ROOT, run } from "../tools/run.ts";
import { FROM_SOURCE } from "../tools/serf.ts";
import { until } from "../tools/until.ts";
import { lacks, lacksAbility } from "../tools/programs.ts";
import {
  namesIn,
  NEEDS_ROOT,
  type StartOptions,
  unpackedIn,
  Workshop,
} from "./workshop.ts";

let shop: Workshop;
let env: Record<string, string>;
Deno.test.beforeAll(async () => {
  shop = await Workshop.open();
  env = { SERF_CACHE_DIR: shop.place() };
});
Deno.test.afterAll(() => shop[Symbol.dispose]());

/** An agent of the executable, and what it prints. */
class AgentRun implements AsyncDisposable {
  readonly child: Deno.ChildProcess;
  stdout = "";
  readonly #read: Promise<void>;

  constructor(flags: readonly string[], options: StartOptions = { env }) {
    const addresses = ["-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
    this.child = shop.start(["agent", ...addresses, ...flags], options);
    this.#read = this.#readAll();
  }

  async #readAll(): Promise<void> {
    const parts = this.child.stdout.pipeThrough(new TextDecoderStream());
    for await (const part of parts) this.stdout += part;
  }

  says(text: string): Promise<void> {
    return until(text, () => this.stdout.includes(text));
  }

  /** A value of the table that it prints at the start. */
  field(label: string): string {
    return new RegExp(`${label}: '(.*)'`).exec(this.stdout)?.[1] ?? "";
  }

  async end(signal: Deno.Signal): Promise<Deno.CommandStatus> {
    this.child.kill(signal);
    let status: Deno.CommandStatus | undefined;
    this.child.status.then((ended) => status = ended);
    await until("the end", () => status !== undefined);
    await this.#read;
    return await this.child.status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.child.kill("SIGKILL");
    } catch {
      // It has ended.
    }
    await this.child.status;
    await this.child.stderr.cancel();
  }
}

Deno.test("arguments, output and exit codes are the same as with main.ts", async () => {
  const rpc = `-rpc-addr=${freeAddress().text}`;
  const lines = [
    [],
    ["--help"],
    ["bogus"],
    ["members", "-h"],
    ["members", "-name"],
    ["members", rpc],
    ["event", rpc, "--", "-deploy"],
    ["version", "-format=a  b*$HOME\"'\n#"],
    ["join", rpc, "--", "--", ""],
  ];
  await Promise.all(lines.map(async (args) => {
    const built = await shop.run(args, { env });
    const source = await run([...FROM_SOURCE, ...args], {
      env: { NO_COLOR: "1" },
    });
    assert.deepEqual(built, source, args.join(" "));
  }));
});

Deno.test("a carriage return that Deno removes from an argument gets a warning", async () => {
  const { code, stderr } = await shop.run(["version", "-format=json\r"], {
    env,
  });
  assert.equal(code, 0);
  assert.match(
    stderr,
    /^Argument 2 ends with a carriage return, .*removed\.\n$/,
  );
});

Deno.test("serf version prints the version and the commit", {
  ignore: lacks("git"),
}, async () => {
  const { stdout } = await shop.run(["version"], { env });
  // Git trusts only some checkouts, depending on their owner.
  const commit = await commitOf(ROOT);
  assert.match(
    stdout,
    commit !== undefined
      ? /^\d+\.\d+\.\d+ \([0-9a-f]{7,}(\+CHANGES)?\)\nAgent Protocol: 5/
      : /^\d+\.\d+\.\d+\nAgent Protocol: 5/,
  );
});

Deno.test("serf version names the kind of file in JSON, and prints two lines for scripts", async () => {
  const json = await shop.run(["version", "-format=json"], { env });
  assert.equal(JSON.parse(json.stdout).executable, "self-extracting");
  const { stdout } = await shop.run(["version"], { env });
  assert.match(stdout, /^.*\nAgent Protocol: .*\n$/);
});

Deno.test("the executable does not consume standard input", async () => {
  const cache = shop.place();
  for (const _start of ["the first", "a later"]) {
    const { stdout } = await run([
      ...["/bin/sh", "-c", `"${shop.executable}" version >/dev/null; cat`],
    ], { env: { SERF_CACHE_DIR: cache }, stdin: "one\ntwo\n" });
    assert.equal(stdout, "one\ntwo\n");
  }
});

Deno.test("the started process becomes the agent and receives its signals", async () => {
  for (
    const [flags, signal, code] of [
      [[], "SIGINT", 0],
      [[], "SIGTERM", 1],
    ] as const
  ) {
    await using agent = new AgentRun(flags);
    await agent.says("Log data will now stream in");
    if (Deno.build.os === "linux") {
      const { pid } = agent.child;
      const program = Deno.readLinkSync(`/proc/${pid}/exe`);
      assert.ok(program.startsWith(env.SERF_CACHE_DIR as string), program);
      assert.equal(Deno.readTextFileSync(`/proc/${pid}/comm`), "serf\n");
    }
    const rpc = `-rpc-addr=${agent.field("RPC addr")}`;
    const members = await shop.run(["members", rpc], { env });
    assert.match(members.stdout, /alive/);
    assert.equal((await agent.end(signal)).code, code);
    assert.match(agent.stdout, /Caught signal/);
  }
});

Deno.test("a first start becomes the agent too", async () => {
  await using agent = new AgentRun([], {
    env: { SERF_CACHE_DIR: shop.place() },
  });
  await agent.says("Log data will now stream in");
  assert.equal((await agent.end("SIGINT")).code, 0);
});

Deno.test("the second start moves compiled code to where agents share it", async () => {
  const cache = shop.place();
  /** The database, or what stands in its log. */
  const bytesOf = (log = "") =>
    Deno.statSync(`${unpackedIn(cache)}/cache/agent/v8_code_cache_v2${log}`)
      .size;
  for (const isFirst of [true, false]) {
    await using agent = new AgentRun([], { env: { SERF_CACHE_DIR: cache } });
    await agent.says("Log data will now stream in");
    if (isFirst) await until("compiled code", () => bytesOf("-wal") > 1e6);
    assert.equal(bytesOf() > 1e6, !isFirst);
    await agent.end("SIGINT");
  }
});

Deno.test("agents of the executable join each other by name", async () => {
  await using first = new AgentRun(["-node=n1"]);
  await first.says("Log data will now stream in");
  await using second = new AgentRun(["-node=n2"]);
  await second.says("Log data will now stream in");
  const port = /:(\d+)$/.exec(first.field("Bind addr"))?.[1];
  const { code, stdout } = await shop.run([
    ...["join", `-rpc-addr=${second.field("RPC addr")}`, `localhost:${port}`],
  ], { env });
  assert.equal(stdout, "Successfully joined cluster by contacting 1 nodes.\n");
  assert.equal(code, 0);
});

Deno.test({
  name: "the built agent cannot read files that Deno reserves for --allow-all",
  ignore: Deno.build.os !== "linux",
  async fn() {
    // A way for somebody with a say in the flags to look at other programs.
    const path = "/proc/self/environ";
    const { code, stdout } = await shop.run(
      ["agent", `-config-file=${path}`],
      { env: { ...env, SECRET: "told to nobody" } },
    );
    assert.match(stdout, /Error reading '\/proc\/self\/environ': /);
    assert.ok(!stdout.includes("told to nobody"));
    assert.equal(code, 1);
  },
});

Deno.test("the executable needs neither HOME nor Deno nor the checkout", async () => {
  const tmp = shop.folder();
  const { code, stderr } = await shop.run(["version"], {
    env: { TMPDIR: tmp, PATH: "/usr/bin:/bin" },
    cwd: "/",
  });
  assert.equal(stderr, "");
  assert.equal(code, 0);
  assert.deepEqual(namesIn(tmp), [`serf-${Deno.uid()}`]);
});

Deno.test({
  name: "another user can start it from a read-only directory" +
    (NEEDS_ROOT ? ` (${NEEDS_ROOT})` : ""),
  ignore: lacksAbility("root on Linux", NEEDS_ROOT === undefined),
  async fn() {
    const tmp = shop.folder(0o1777);
    const options = {
      env: { TMPDIR: tmp, HOME: "/nonexistent" },
      asNobody: true,
      cwd: "/",
    };
    await using agent = new AgentRun([], options);
    await agent.says("Log data will now stream in");
    const rpc = `-rpc-addr=${agent.field("RPC addr")}`;
    const { code, stdout } = await shop.run(["info", rpc], options);
    assert.match(stdout, /runtime:/);
    assert.equal(code, 0);
    assert.equal((await agent.end("SIGINT")).code, 0);
  },
});

Deno.test("the executable starts in a directory that was removed", async () => {
  const folder = shop.folder();
  const { code, stdout } = await shop.run(["version"], {
    env,
    before: [
      ...["sh", "-c", 'cd "$0" && rmdir "$0" && exec "$@"', folder],
    ],
  });
  assert.match(stdout, /^Agent Protocol: 5/m);
  assert.equal(code, 0);
});

Deno.test("a relative path in a directory that was removed names no other file", async () => {
  // The root directory has this one.
  const { code, stdout } = await shop.run([
    "agent",
    "-check",
    "-config-dir=usr",
  ], {
    env,
    before: ["sh", "-c", 'cd "$0" && rmdir "$0" && exec "$@"', shop.folder()],
  });
  assert.match(stdout, /usr.*no such file or directory/i);
  assert.equal(code, 1);
});

Deno.test("the executable says that it needs more addresses", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const { code, stderr } = await shop.run(["version"], {
    env,
    before: ["sh", "-c", 'ulimit -v 8000000 && exec "$@"', "sh"],
  });
  assert.match(stderr, /^serf: the limit for addresses .* is 8000000 KB.*\n$/);
  assert.equal(code, 1);
});

/** Does as systemd with MemoryDenyWriteExecute=. Source: Linux, `include/uapi/linux/prctl.h`. */
const DENY_WRITE_EXECUTE = `
import ctypes, os, sys
if ctypes.CDLL(None).prctl(65, 1, 0, 0, 0) == 0: os.execvp(sys.argv[1], sys.argv[1:])
sys.exit(99)`;

Deno.test(
  "a service that may not execute what it writes runs an agent and its handlers",
  {
    ignore: Deno.build.os !== "linux" || lacks("python3"),
  },
  async () => {
    const before = ["python3", "-c", DENY_WRITE_EXECUTE];
    const options = { env: { ...env, INVOCATION_ID: "1" }, before };
    const { code, stdout } = await shop.run(["version"], options);
    // Older kernels cannot forbid it in this way.
    if (lacksAbility("PR_SET_MDWE", code !== 99)) return;
    assert.match(stdout, /^Agent Protocol: 5/m);
    const handler =
      `member-join=echo JIT: $SERF_JIT; ${shop.executable} version`;
    await using agent = new AgentRun(
      ["-log-level=debug", `-event-handler=${handler}`],
      options,
    );
    await agent.says("JIT: no\\n");
    await agent.says("\\nAgent Protocol: 5");
    assert.equal((await agent.end("SIGINT")).code, 0);
  },
);
