/** What `serf keys -status` and `serf doctor` say of an agent's keyring. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";

const KEYRING = "/var/lib/serf/keyring";

/** Writes a keyring file with one key for each letter. */
function writeKeys({ disk }: VirtualMember, letters: string): void {
  const keys = [...letters].map((letter) => btoa(letter.repeat(32)));
  disk.writeText(KEYRING, JSON.stringify(keys), 0o600);
}

async function start(
  cluster: VirtualCluster,
  letters: string,
): Promise<VirtualMember> {
  const [member] = await cluster.start(["n1"]);
  writeKeys(member, letters);
  await member.restart({ keyring_file: KEYRING });
  return member;
}

testVirtual("keys -status warns of a truncated list", async (cluster) => {
  const member = await start(cluster, "abcdefghijklmnopqrstuvwxy");
  const warnings = async () => (await member.serf("keys", "-status")).stderr;
  assert.match(await warnings(), /key lists of n1 are incomplete/);
  await member.restart({ query_response_size_limit: 4096 });
  assert.equal(await warnings(), "");
});

testVirtual(
  "doctor warns of a keyring file that would lock the member out",
  async (cluster) => {
    const member = await start(cluster, "abc");
    const verdict = async () => {
      const { stdout } = await member.serf("doctor", "-format=json");
      const checks: { name: string }[] = JSON.parse(stdout).checks;
      return JSON.stringify(checks.find(({ name }) => name === "keys"));
    };
    for (const letters of ["abc", "acb", "abcd", "a", "ba"]) {
      writeKeys(member, letters);
      assert.match(await verdict(), /"ok"/, letters);
    }
    for (const letters of ["d", "bc", "dabc"]) {
      writeKeys(member, letters);
      assert.match(await verdict(), /"warn".*keyring differs from/, letters);
    }
    member.disk.writeText(KEYRING, "[");
    assert.match(await verdict(), /"warn".*missing or unreadable/);
    member.disk.remove(KEYRING);
    assert.match(await verdict(), /"warn".*missing or unreadable/);
  },
);

testVirtual(
  "doctor reads the file that keys -encrypt has adopted",
  async (cluster) => {
    const [member] = await cluster.start(["n1"]);
    writeKeys(member, "a");
    member.configure({ keyring_file: KEYRING });
    assert.equal((await member.serf("keys", "-encrypt")).code, 0);
    assert.doesNotMatch((await member.serf("doctor")).stdout, /differs/);
    writeKeys(member, "b");
    assert.match((await member.serf("doctor")).stdout, /keyring differs/);
  },
);
