/** The output of a real process, at a terminal or for a reader that is slow or goes away. */

import assert from "node:assert/strict";
import { RpcServer } from "../../lib/rpc/port/server.ts";
import { lacks } from "../tools/programs.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";
import { run } from "../tools/run.ts";
import { IS_COMPILED, SERF } from "../tools/serf.ts";

/** A fake agent at a port. */
function serve(target: FakeTarget): RpcServer {
  const at = { host: "127.0.0.1", port: 0 };
  return new RpcServer({ target, at });
}

/** Starts `serf members` with an agent of many members; its output is some 5 MB. */
async function startMembers(
  test: (child: Deno.ChildProcess) => Promise<void>,
): Promise<void> {
  const target = new FakeTarget();
  const tags = { padding: "x".repeat(200) };
  target.memberList = Array.from(
    { length: 20_000 },
    (_, i) => member(`node-${i}`, { tags }),
  );
  const server = serve(target);
  const [program, ...args] = SERF;
  const child = new Deno.Command(program, {
    args: [...args, "members", `-rpc-addr=127.0.0.1:${server.port}`],
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  try {
    await test(child);
  } finally {
    await server.shutdown();
  }
}

Deno.test("a command's output is complete even if its reader is slow", () =>
  startMembers(async (child) => {
    const reader = child.stdout.getReader();
    const decoder = new TextDecoder();
    let text = "";
    for (let chunk; !(chunk = await reader.read()).done;) {
      text += decoder.decode(chunk.value, { stream: true });
      // The pipe is full by now; let the writer wait for a few turns.
      for (let i = 0; i < 3; i++) {
        await new Promise((done) => setTimeout(done, 0));
      }
    }
    const lines = text.split("\n");
    assert.equal(lines.length, 20_001);
    assert.match(
      lines.at(-2) ?? "",
      /^node-9999 +127\.0\.0\.1:7946 +alive +padding=x+$/,
    );
    assert.equal(await new Response(child.stderr).text(), "");
    assert.equal((await child.status).code, 0);
  }));

Deno.test("a command ends silently when its reader goes away", () =>
  startMembers(async (child) => {
    const reader = child.stdout.getReader();
    await reader.read();
    await reader.cancel();
    assert.equal(await new Response(child.stderr).text(), "");
    // What a shell reports for a process that died of SIGPIPE.
    assert.equal((await child.status).code, 141);
  }));

Deno.test("a command can show its help after it has given up the environment", async () => {
  const server = serve(new FakeTarget());
  const address = `127.0.0.1:${server.port}`;
  try {
    const env = { SERF_RPC_ADDR: address };
    const { code, stdout } = await run([...SERF, "rtt"], { env });
    assert.match(stdout, /^One or two node names must be specified\n\nUsage: /);
    assert.equal(code, 1);
  } finally {
    await server.shutdown();
  }
});

Deno.test({
  name: "text that is not UTF-8 is refused instead of being changed",
  ignore: Deno.build.os === "windows",
  async fn() {
    const target = new FakeTarget();
    const server = serve(target);
    const rpc = `-rpc-addr=127.0.0.1:${server.port}`;
    const runScript = async (script: string) => {
      // Only a shell can pass on bytes that are no text.
      const shell = ["/bin/sh", "-c", script, ...SERF];
      const { code, stdout, stderr } = await run(shell);
      return [code, stdout + stderr];
    };
    const rule = "must be text in UTF-8, without U+FFFD\n";
    const serf = '"$0" "$@"';
    try {
      // The runtime of `deno compile` aborts at such an argument, before the program runs.
      if (!IS_COMPILED) {
        const advice = {
          event: "",
          query:
            "    To send a payload of any bytes, use 'serf query -results -file=FILE NAME'\n",
        };
        for (const command of ["event", "query"] as const) {
          assert.deepEqual(
            await runScript(
              `${serf} ${command} ${rpc} deploy "$(printf 'v1\\377')"`,
            ),
            [1, `Argument 4 ("v1\ufffd") ${rule}${advice[command]}`],
          );
        }
        assert.deepEqual(
          await runScript(`${serf} tags ${rpc} -set "$(printf 'a=\\377')"`),
          [1, `Argument 4 (after -set) ${rule}`],
        );
      }
      assert.deepEqual(
        await runScript(
          `SERF_RPC_AUTH="$(printf 'x\\377')" ${serf} members ${rpc}`,
        ),
        [1, "The variable SERF_RPC_AUTH must be text in UTF-8\n"],
      );
      assert.deepEqual(target.calls, []);
      const [code] = await runScript(
        `${serf} event ${rpc} deploy "$(printf '\\303\\274')"`,
      );
      assert.equal(code, 0);
      assert.deepEqual(target.calls, ["userEvent deploy ü coalesce=true"]);
    } finally {
      await server.shutdown();
    }
  },
});

Deno.test("the next output replaces the countdown", {
  ignore: Deno.build.os !== "linux" || lacks("script"),
}, async () => {
  const target = new FakeTarget();
  const gate = Promise.withResolvers<void>();
  target.onLeave = () => gate.promise;
  const server = serve(target);
  const leave = [...SERF, "leave", `-rpc-addr=127.0.0.1:${server.port}`];
  // Runs the command at a terminal, and copies what it prints.
  const child = new Deno.Command("script", {
    args: [
      ...["--quiet", "--return", "--command"],
      leave.map((word) => `'${word}'`).join(" "),
      "/dev/null",
    ],
    stdin: "null",
    stdout: "piped",
  }).spawn();
  let shown = "";
  for await (
    const text of child.stdout.pipeThrough(new TextDecoderStream())
  ) {
    shown += text;
    if (shown.includes("Telling")) gate.resolve();
  }
  await server.shutdown();
  assert.equal((await child.status).code, 0);
  assert.match(
    shown,
    // deno-lint-ignore no-control-regex -- these are what is looked for
    /^((Connecting to \S+|Telling the cluster), (about \d+ s left|still waiting)\r\x1b\[K)+Graceful leave complete\r\n$/,
  );
});
