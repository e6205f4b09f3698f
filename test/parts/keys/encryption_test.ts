/** `serf keys -encrypt` among whole agents, in virtual time. */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";
import { CARRIER } from "../pushed_files/fleet.ts";

const KEYRING = "/tmp/keyring";
const ENCRYPT = ["keys", "-encrypt", "-format=json"];
const keyOf = (byte: number) => new Uint8Array(16).fill(byte).toBase64();

/** Changes the files of a member without a reload. */
function giveKey({ disk }: VirtualMember, byte: number, more?: Settings): void {
  disk.writeText(KEYRING, JSON.stringify([keyOf(byte)]), 0o600);
  const settings = { ...CARRIER, keyring_file: KEYRING, ...more };
  disk.writeText("/etc/serf/agent.json", JSON.stringify(settings));
}

/** Asks a member for one step, and returns its stage and its reason to refuse. */
async function ask(from: VirtualMember, to: string, stage: string) {
  const query = [`-node=${to}`, "serf-encrypt", JSON.stringify({ stage })];
  const { stdout } = await from.serf("query", "-format=json", ...query);
  const answer = JSON.parse(JSON.parse(stdout).Responses[to]);
  return `${answer.stage}: ${answer.problem ?? "ok"}`;
}

testVirtual(
  "a member takes only the next step, and only for a sender with its key",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b"], CARRIER);
    giveKey(a, 1);
    const refused = JSON.parse((await a.serf(...ENCRYPT)).stdout);
    assert.deepEqual(Object.keys(refused.to_do), ["b"]);
    assert.match(refused.to_do.b, /no keyring_file/);
    assert.match(await ask(b, "a", "prepared"), /^plain: .*not proven/);
    giveKey(b, 2);
    assert.match((await b.serf(...ENCRYPT)).stdout, /"b": ?"has key/);
    assert.match(await ask(b, "a", "prepared"), /^plain: .*not proven/);
    assert.match(await ask(a, "a", "sending"), /^plain: .*previous stage/);
    for (const stage of ["prepared", "sending"]) {
      assert.equal(await ask(a, "a", stage), `${stage}: ok`);
    }
    // It never goes back, keeps the key in use, and needs no proof to stay where it is.
    giveKey(a, 2);
    for (const stage of ["plain", "prepared", "sending"]) {
      assert.equal(await ask(b, "a", stage), "sending: ok");
    }
    assert.match(await ask(b, "a", "encrypted"), /^sending: .*not proven/);
  },
);

testVirtual(
  "plaintext is refused only when all members can follow",
  async (cluster) => {
    const [a, b, c] = await cluster.start(["a", "b", "c"], CARRIER);
    giveKey(a, 1);
    giveKey(b, 1);
    await c.stop("SIGKILL");
    await cluster.until("c fails", () => a.log.includes("EventMemberFailed"));
    const encrypt = async (...flags: string[]) => {
      const { code, stdout } = await a.serf(...ENCRYPT, ...flags);
      const { members, to_do = {} } = JSON.parse(stdout);
      const stages = members.map((each: Settings) =>
        `${each.stage} ${each.leftovers}`.trim()
      );
      return [code, stages, Object.keys(to_do)];
    };
    assert.deepEqual(await encrypt(), [1, ["sending", "sending"], ["c"]]);
    await a.serf("force-leave", "c");
    await cluster.spread();

    // The configuration of b breaks while the command waits for old push/pulls.
    const command = a.spawn("keys", "-encrypt");
    await cluster.pause(9_000);
    b.disk.writeText("/etc/serf/agent.json", "{");
    const { code, stdout } = await outcomeOf(command);
    assert.equal(code, 1);
    assert.equal(stdout.match(/Refusing plaintext/g)?.length, 1);
    assert.match(stdout, /to do: +b +its configuration cannot be used/);

    giveKey(b, 1, { encrypt_verify_incoming: false });
    const done = [0, ["encrypted", "encrypted encrypt_verify_incoming"], []];
    assert.deepEqual(await encrypt(), done);
    await b.serf("reload");
    assert.deepEqual(await encrypt("-dry-run"), done);

    // The key is now used as if the agents had started with it.
    giveKey(c, 1);
    await c.restart({ keyring_file: KEYRING });
    await cluster.spread();
    const sent = await a.serf("event", `-file=${KEYRING}`, "large");
    assert.match(sent.stdout, /2 other members have it/);
    assert.equal((await a.serf("keys", `-install=${keyOf(2)}`)).code, 0);
    assert.ok(b.disk.readText(KEYRING)?.includes(keyOf(2)));
  },
);
