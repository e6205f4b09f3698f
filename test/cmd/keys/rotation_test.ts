/**
 * `serf keys -rotate` in a cluster whose members come and go, in virtual time.
 *
 * @slow it runs whole agents for many virtual minutes
 */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualCluster,
  VirtualMember,
} from "../../tools/virtual/cluster.ts";
import { VirtualMachine } from "../../tools/virtual/machine.ts";

const MINUTE_MS = 60_000;
const KEYRING = "/var/lib/serf/keyring";
const OLD_KEYS = '["qf27hOROlYKW2yYE5FgCIPVpNZRxcjtBbSb6qbEBC5s="]';

async function start(
  cluster: VirtualCluster,
  number: number,
  keys: string,
): Promise<VirtualMember> {
  const machine = new VirtualMachine(
    cluster.system,
    `n${number}`,
    `10.0.0.${number}`,
  );
  machine.disk.writeText(KEYRING, keys, 0o600);
  const member = new VirtualMember(cluster, machine, {
    keyring_file: KEYRING,
    start_join: number === 1 ? [] : ["10.0.0.1"],
  });
  await member.ready();
  return member;
}

/** Starts a rotation at n1 that waits for n2, which has left. */
async function waitingRotation(cluster: VirtualCluster, ...flags: string[]) {
  const first = await start(cluster, 1, OLD_KEYS);
  const second = await start(cluster, 2, OLD_KEYS);
  await second.stop("SIGINT");
  const command = first.spawn("keys", "-rotate", ...flags);
  const output = () => command.stdout + command.stderr;
  const deadlines = () =>
    output().match(/(?<=Keeping the old key until )\S+/g) ?? [];
  await cluster.until("it waits", () => deadlines().length > 0);
  const keys = first.disk.readText(KEYRING) as string;
  return { first, command, output, deadlines, keys };
}

for (const signal of ["SIGINT", "SIGKILL"] as const) {
  testVirtual(
    `a rotation removes the old key from a member that restarts by ${signal} after it has got the new key`,
    async (cluster) => {
      const first = await start(cluster, 1, OLD_KEYS);
      await start(cluster, 2, OLD_KEYS);
      const third = await start(cluster, 3, OLD_KEYS);
      const command = first.spawn("keys", "-rotate");
      await cluster.until(
        "all use the new key",
        () => (command.stdout + command.stderr).includes("Waiting 10s"),
      );
      await third.stop(signal);
      await cluster.pause(MINUTE_MS);
      await third.restart({ start_join: [first.machine.ip] });
      assert.equal((await command.exited).code, 0);
      assert.equal(third.disk.readText(KEYRING), first.disk.readText(KEYRING));
    },
  );
}

testVirtual(
  "a rotation whose wait is ended says which absent members have both keys",
  async (cluster) => {
    const { first, command, output, keys } = await waitingRotation(cluster);
    const third = await start(cluster, 3, keys);
    await cluster.pause(MINUTE_MS / 2);
    await third.stop("SIGINT");
    for (const name of ["n2", "n3"]) await first.serf("force-leave", name);
    assert.equal((await command.exited).code, 0);
    assert.match(output(), /were not reached.*:\nn2\n/);
    assert.match(output(), /with both keys.*:\nn3\n/);
  },
);

testVirtual(
  "a rotation names the member that the cluster forgets meanwhile",
  async (cluster) => {
    const { first, command, output } = await waitingRotation(cluster);
    assert.match(output(), /also ends when the cluster forgets them/);
    await first.reload({ tombstone_timeout: "30s" });
    await cluster.until("it ends", () => command.status !== undefined);
    assert.match(output(), /were not reached.*:\nn2\n/);
  },
);

testVirtual(
  "a rotation waits quietly, and ends at its deadline",
  async (cluster) => {
    const { first, command, deadlines } = await waitingRotation(
      cluster,
      "-keep-old=10m",
    );
    const { length } = first.log;
    await cluster.pause(9 * MINUTE_MS);
    assert.equal(first.log.slice(length).match(/list-keys/g)?.length, 1);
    const exitCode = () => command.status?.code;
    assert.equal(exitCode(), undefined);
    await cluster.pause(1.5 * MINUTE_MS);
    assert.deepEqual([exitCode(), deadlines().length], [0, 1]);
  },
);

testVirtual(
  "a rotation waits for a member that cannot save the new key, and prints the new deadline",
  async (cluster) => {
    const { first, deadlines, keys, output } = await waitingRotation(cluster);
    const machine = new VirtualMachine(cluster.system, "n3", "10.0.0.3");
    const third = new VirtualMember(cluster, machine, {
      encrypt_key: JSON.parse(keys)[0],
      start_join: ["10.0.0.1"],
    });
    await third.ready();
    await cluster.pause(MINUTE_MS / 2);
    await third.stop("SIGINT");
    await cluster.pause(MINUTE_MS);
    assert.equal(new Set(deadlines()).size, 2);
    assert.match(output(), /are back: n2, n3\n/);
    await first.serf("force-leave", "n3");
    await cluster.pause(MINUTE_MS);
    assert.equal(deadlines().at(-1), deadlines()[0]);
  },
);

for (
  const [what, flags, code] of [
    ["exits with 3", [], 3],
    ["exits with 0 if -keep-old was given", ["-keep-old=10m"], 0],
  ] as const
) {
  testVirtual(
    `a rotation that locks out a member ${what}, also after -resume`,
    async (cluster) => {
      const { first, command } = await waitingRotation(cluster, ...flags);
      command.signal("SIGKILL");
      await cluster.pause(61 * MINUTE_MS);
      const end = await first.serf("keys", "-rotate", "-resume");
      assert.equal(end.code, code, end.stdout);
      assert.equal(/locked out: n2/.test(end.stderr), code === 3);
    },
  );
}

testVirtual(
  "an aborted rotation locks out no member that left before it",
  async (cluster) => {
    const { first, command } = await waitingRotation(cluster);
    command.signal("SIGKILL");
    await cluster.pause(61 * MINUTE_MS);
    const { code, stdout } = await first.serf("keys", "-rotate", "-abort");
    assert.equal(code, 0, stdout);
    assert.equal(first.disk.readText(KEYRING)?.replace(/\s/g, ""), OLD_KEYS);
  },
);
