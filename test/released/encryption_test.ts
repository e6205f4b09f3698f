/**
 * Agents of the first release with `serf keys -encrypt`, and of this one, turn on encryption
 * together.
 *
 * The old agent cannot prove the steps that its command asks for. Goal: the command says so and
 * harms nobody, and the one at the new agent finishes the work. A still older agent gets the key as
 * the command advises.
 */

import assert from "node:assert/strict";
import { randomKey } from "../tools/e2e/harness.ts";
import { PortSource } from "../tools/e2e/ports.ts";
import { SerfProcess } from "../tools/process.ts";
import { lacksAbility } from "../tools/programs.ts";
import { SERF } from "../tools/serf.ts";
import { until } from "../tools/until.ts";
import { hasRelease, type Program, ReleasedProgram } from "./releases.ts";

const RELEASE = "ea336f8";
/** A release that reports its keys, but cannot turn on encryption while it runs. */
const RELEASE_WITHOUT_STAGES = "4d971d7";

const isKnown = await hasRelease(RELEASE);
Deno.test({
  name: `agents of ${RELEASE} and new ones turn on encryption together`,
  ignore: lacksAbility("the history of the repository", isKnown),
  async fn() {
    await using released = await ReleasedProgram.of(RELEASE);
    using ports = new PortSource();
    const folder = Deno.makeTempDirSync({ prefix: "serf_encryption_" });
    const keyring_file = `${folder}/keyring`;
    Deno.writeTextFileSync(keyring_file, JSON.stringify([randomKey(32)]));
    const start = (name: string, program: Program, join: string[]) => {
      const config = `${folder}/${name}.json`;
      Deno.writeTextFileSync(config, "{}");
      const [gossip, rpc] = [ports, ports].map((each) =>
        each.take("127.0.0.1").text
      );
      const agent = new SerfProcess([
        ...["agent", `-node=${name}`, `-bind=${gossip}`, `-rpc-addr=${rpc}`],
        ...[`-config-file=${config}`, ...join.map((to) => `-join=${to}`)],
      ], { program });
      const encrypt = async () => {
        await using command = new SerfProcess(
          ["keys", "-encrypt", `-rpc-addr=${rpc}`],
          { program },
        );
        const { code } = await command.ended();
        return { code, text: command.stdout };
      };
      const nameKeys = () =>
        Deno.writeTextFileSync(config, JSON.stringify({ keyring_file }));
      return { agent, gossip: gossip ?? "", encrypt, nameKeys };
    };

    const older = start("older", released.program, []);
    await using _older = older.agent;
    await older.agent.says("EventMemberJoin: older");
    const newer = start("newer", SERF, [older.gossip]);
    await using _newer = newer.agent;
    await older.agent.says("EventMemberJoin: newer");
    for (const { nameKeys } of [older, newer]) nameKeys();

    const first = await older.encrypt();
    assert.equal(first.code, 1, first.text);
    assert.match(first.text, /to do: {2}newer {2}"older" has not proven/);
    assert.match(first.text, /No member was cut off/);
    const second = await newer.encrypt();
    assert.equal(second.code, 0, second.text);
    assert.match(second.text, /All members encrypt, and refuse plaintext/);
    assert.doesNotMatch(older.agent.stdout, /EventMemberFailed/);
    Deno.removeSync(folder, { recursive: true });
  },
});

Deno.test({
  name: `an agent of ${RELEASE_WITHOUT_STAGES} gets the key as advised`,
  ignore: lacksAbility("the history of the repository", isKnown),
  async fn() {
    await using released = await ReleasedProgram.of(RELEASE_WITHOUT_STAGES);
    using ports = new PortSource();
    await using agents = new AsyncDisposableStack();
    const folder = Deno.makeTempDirSync({ prefix: "serf_encryption_" });
    const key = randomKey(32);
    const take = () => ports.take("127.0.0.1").text;
    const [seed, rpc, olderAddress] = [take(), take(), take()];
    const start = (program: Program, ...args: string[]) =>
      agents.use(new SerfProcess(["agent", ...args], { program }));
    const startOlder = (program: Program, ...args: string[]) =>
      start(
        program,
        ...["-node=older", `-bind=${olderAddress}`, `-rpc-addr=${take()}`],
        ...[`-join=${seed}`, ...args],
      );
    const encrypt = async () => {
      await using command = new SerfProcess(
        ["keys", "-encrypt", `-rpc-addr=${rpc}`],
      );
      const { code } = await command.ended();
      return { code, text: command.stdout };
    };

    const [config, keyring_file] = [`${folder}/newer.json`, `${folder}/keys`];
    Deno.writeTextFileSync(config, "{}");
    const newer = start(
      SERF,
      ...["-node=newer", `-bind=${seed}`, `-rpc-addr=${rpc}`],
      `-config-file=${config}`,
    );
    await newer.says("EventMemberJoin: newer");
    const older = startOlder(released.program);
    await newer.says("EventMemberJoin: older");
    await older.says("EventMemberJoin: newer");
    Deno.writeTextFileSync(keyring_file, JSON.stringify([key]));
    Deno.writeTextFileSync(config, JSON.stringify({ keyring_file }));

    const first = await encrypt();
    assert.equal(first.code, 1, first.text);
    assert.match(
      first.text,
      /older {2}has an earlier release: upgrade it, put the key into its configuration, and restart it/,
    );
    await older.kill();
    const upgraded = startOlder(SERF, `-encrypt=${key}`);
    await upgraded.says("EventMemberJoin: newer");
    // The other member may have declared it failed, and learns only by gossip that it is back.
    await until("it is back", async () => {
      await using members = new SerfProcess(["members", `-rpc-addr=${rpc}`]);
      await members.ended();
      return /^older .* alive/m.test(members.stdout);
    });
    const second = await encrypt();
    assert.equal(second.code, 0, second.text);
    assert.match(second.text, /older +\w{16} +encrypted/);
    await agents.disposeAsync();
    Deno.removeSync(folder, { recursive: true });
  },
});
