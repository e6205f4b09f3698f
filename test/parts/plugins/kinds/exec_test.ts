import assert from "node:assert/strict";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";

async function script(
  text: string,
): Promise<{ folder: string; command: string[] }> {
  const folder = await Deno.makeTempDir();
  await Deno.writeTextFile(`${folder}/run.sh`, text);
  return { folder, command: ["/bin/sh", `${folder}/run.sh`, folder] };
}

function namesIn(line: string): string[] {
  return JSON.parse(line).members.map(({ name }: { name: string }) => name);
}

Deno.test("exec runs a program for each change, with all members", async () => {
  const { folder, command } = await script('cat > "$1/got"');
  await using plugin = await PluginBench.start(
    { use: "exec", command },
    [viewMember("a")],
  );
  await plugin.inStep();
  assert.deepEqual(namesIn(await Deno.readTextFile(`${folder}/got`)), ["a"]);
  plugin.set([viewMember("a"), viewMember("b")]);
  await plugin.inStep();
  assert.deepEqual(namesIn(await Deno.readTextFile(`${folder}/got`)), [
    "a",
    "b",
  ]);
});

Deno.test("exec tells the words of a program that fails, and tries again", async () => {
  const { folder, command } = await script(
    'test -e "$1/ready" || { echo "no tunnel" >&2; exit 3; }',
  );
  await using plugin = await PluginBench.start({ use: "exec", command });
  assert.match(await plugin.failure(), /exit status 3: no tunnel$/);
  await Deno.writeTextFile(`${folder}/ready`, "");
  await plugin.inStep();
});

Deno.test("exec keeps a program that stays, and starts it again", async () => {
  const { folder, command } = await script(
    'echo $$ >> "$1/pids"\n' +
      'while read -r line; do echo "$line" > "$1/got"; echo \'{"ok":true}\'; done',
  );
  const pids = async () =>
    (await Deno.readTextFile(`${folder}/pids`)).trim().split("\n");
  await using plugin = await PluginBench.start(
    { use: "exec", command, stays: true },
    [viewMember("a")],
  );
  await plugin.inStep();
  plugin.set([viewMember("b")]);
  await plugin.inStep();
  assert.deepEqual(namesIn(await Deno.readTextFile(`${folder}/got`)), ["b"]);
  const [pid] = await pids();
  assert.equal((await pids()).length, 1);

  await Deno.remove(`${folder}/got`);
  Deno.kill(Number(pid), "SIGKILL");
  await until("another process", async () => (await pids()).length === 2);
  await until("the members", async () => {
    const line = await Deno.readTextFile(`${folder}/got`).catch(() => "");
    return line.endsWith("\n") && namesIn(line)[0] === "b";
  });
});

Deno.test("exec ends a program that stays and does not answer as agreed", async () => {
  const refusing = await script(
    'read -r line; echo \'{"ok":false,"error":"no route"}\'; read -r line',
  );
  const silent = await script("read -r line; read -r line");
  const strange = await script("echo hello; read -r line; read -r line");
  for (
    const [{ command }, timeout, reason] of [
      [refusing, "1m", /: no route$/],
      [silent, "50ms", /: No answer within 50ms$/],
      [strange, "1m", /: The answer is not .*: hello$/],
    ] as const
  ) {
    await using plugin = await PluginBench.start(
      { use: "exec", command, stays: true, timeout },
    );
    await until(
      String(reason),
      () => plugin.log.some((line) => reason.test(line)),
    );
  }
});

Deno.test("exec logs only the beginning of a flood on standard error", async () => {
  const { command } = await script(
    "yes flood | head -n 1000000 >&2\n" +
      "while read -r line; do echo '{\"ok\":true}'; done",
  );
  await using plugin = await PluginBench.start({
    use: "exec",
    command,
    stays: true,
  });
  await plugin.inStep();
  const count = (end: string) =>
    plugin.log.filter((line) => line.endsWith(end)).length;
  assert.ok(count("flood") >= 10_000 && count("flood") < 50_000);
  assert.equal(count("the rest is not logged"), 1);
});
