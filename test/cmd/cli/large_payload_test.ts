/** Payloads from files and standard input, with the permissions of the executable. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { FakeRpcPort, serf } from "../../tools/command.ts";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";

const BYTES_MAX = 16 * 1_024 * 1_024;

Deno.test("serf event and serf config push take standard input", async () => {
  const target = new FakeTarget();
  await using agent = new FakeRpcPort(target);
  const type = (args: readonly string[], stdin: Uint8Array) =>
    run([
      ...[Deno.execPath(), "run", "--quiet", "--no-prompt", "--unstable-net"],
      ...["--allow-read", "--allow-net", "--allow-env", "--allow-sys"],
      ...["main.ts", ...args],
    ], { env: { SERF_RPC_ADDR: agent.rpcAddress }, stdin });
  const input = crypto.getRandomValues(new Uint8Array(10_000));
  const digest = createHash("sha256").update(input).digest("hex");
  const [event, config, long] = await Promise.all([
    type(["event", "-file=/dev/stdin", "deploy"], input),
    type(["config", "push", "app", "-"], input),
    type(["event", "-file=-", "deploy"], new Uint8Array(BYTES_MAX + 1)),
  ]);
  assert.equal(event.code, 0, event.stdout);
  assert.equal(config.code, 0, config.stdout);
  for (const name of ["deploy config=false", "app config=true"]) {
    assert.ok(
      target.calls.some((call) =>
        call.startsWith(`eventPart ${name}`) && call.includes(digest) &&
        call.endsWith("/10000")
      ),
      name,
    );
  }
  assert.equal(long.code, 1);
  assert.equal(
    long.stdout,
    "Error: - has more than 16777216 bytes, which is the most that can be sent\n",
  );
});

Deno.test("only an event without a file is coalesced by default", async () => {
  using folder = tempFolder({ "a.pem": "a" });
  const file = `-file=${folder.at("a.pem")}`;
  const cases = [
    [[], true],
    [[file], false],
    [[file, "-coalesce"], true],
  ] as const;
  for (const [flags, expected] of cases) {
    const args = ["event", "-format=json", ...flags, "job"];
    const { stdout } = await serf(args, { agent: new FakeTarget() });
    assert.equal(JSON.parse(stdout).coalesce, expected, `${flags}`);
  }
});
