/**
 * Follows the advice about keys and tokens, and checks its effect, also after a restart.
 *
 * @slow it runs whole agents for many virtual minutes
 */

import assert from "node:assert/strict";
import {
  outcomeOf,
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";

const KEYRING = "/tmp/keyring";
const TOKENS = "/etc/serf/tokens";
const KEY = keyOf(1);
const NEW_KEY = keyOf(2);
const WITH_KEYRING: Settings = { keyring_file: KEYRING };
/** Enough for the others to notice that a member has failed, ms. */
const DETECTION_MS = 30_000;

type Pair = readonly [VirtualMember, VirtualMember];

function keyOf(byte: number): string {
  return new Uint8Array(32).fill(byte).toBase64();
}

/** Runs a command on a terminal that is too wide to wrap, and returns what a person sees. */
async function seen(
  cluster: VirtualCluster,
  { machine }: VirtualMember,
  ...args: string[]
): Promise<string> {
  const process = machine.startSerf(cluster.release, args, {}, 1_000);
  return (await outcomeOf(process)).stdout;
}

async function succeed(
  member: VirtualMember,
  ...args: string[]
): Promise<string> {
  const { code, stdout, stderr } = await member.serf(...args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

function copy(path: string, from: VirtualMember, to: VirtualMember): void {
  to.disk.writeText(path, from.disk.readText(path) as string, 0o600);
}

function giveKeyring(
  member: VirtualMember,
  keys: readonly string[] = [KEY],
): void {
  member.disk.writeText(KEYRING, JSON.stringify(keys), 0o600);
  member.configure({ ...WITH_KEYRING, encrypt_key: undefined });
}

async function startWithKeyrings(
  cluster: VirtualCluster,
  keys: readonly string[] = [KEY],
): Promise<Pair> {
  const pair = await cluster.start(["a", "b"], { encrypt_key: KEY });
  for (const member of pair) {
    giveKeyring(member, keys);
    await member.restart();
  }
  await cluster.spread();
  return pair;
}

/** Checks that both members have the same keys, also after a restart of each. */
async function assertUnited(
  cluster: VirtualCluster,
  pair: Pair,
): Promise<void> {
  for (const member of pair.toReversed()) await member.restart();
  await cluster.spread();
  const status = await succeed(pair[0], "keys", "-status");
  assert.equal(status.match(/ encrypted +encrypted\n/g)?.length, 2, status);
}

// --- Tokens -------------------------------------------------------------------------

testVirtual(
  "a token works on all machines, and on none, after what serf token advises",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b"]);
    const root = (await succeed(a, "token", "create", "root", "-allow=admin"))
      .trim();
    const copyAndReload = async (): Promise<void> => {
      copy(TOKENS, a, b);
      for (const member of [a, b]) {
        await succeed(member, "reload", `-rpc-auth=${root}`);
      }
    };
    copy(TOKENS, a, b);
    for (const member of [a, b]) await member.reload({ tokens_file: TOKENS });
    const created = await a.serf("token", "create", "ci", "-allow=read");
    const codes = (): Promise<number[]> =>
      Promise.all(
        [a, b].map(async (member) =>
          (await member.serf("members", `-rpc-auth=${created.stdout.trim()}`))
            .code
        ),
      );
    assert.match(
      created.stderr,
      /`serf reload` on each agent that has this "tokens_file", or a copy/,
    );
    await copyAndReload();
    assert.deepEqual(await codes(), [0, 0]);

    const revoked = await a.serf("token", "revoke", "ci");
    assert.match(
      revoked.stderr,
      /Copy this file to every other machine.* `serf reload` here and on each/,
    );
    assert.deepEqual(await codes(), [0, 0]);
    await copyAndReload();
    assert.deepEqual(await codes(), [1, 1]);
    await b.restart();
    assert.deepEqual(await codes(), [1, 1]);
  },
);

for (
  const command of [
    ["rollout", "deploy", "v1"],
    ["drain", "b"],
    ["event", "deploy"],
  ]
) {
  testVirtual(
    `serf ${command[0]} works with the token that its refusal advises`,
    async (cluster) => {
      cluster.install("deploy", () => 0);
      const [a] = await cluster.start(["a", "b"], {
        event_handlers: ["query:deploy=deploy"],
        allow_drain: true,
      });
      const [name = "", ...args] = command;
      const reader = await succeed(
        a,
        "token",
        "create",
        "reader",
        "-allow=read",
      );
      await a.reload({ tokens_file: TOKENS });
      const refusal = await seen(
        cluster,
        a,
        name,
        `-rpc-auth=${reader.trim()}`,
        ...args,
      );
      const [, create = ""] = /`serf (token create .*?)`/.exec(refusal) ??
        assert.fail(refusal);
      const token = await succeed(a, ...create.split(" "));
      a.agent.signal("SIGHUP");
      await cluster.spread();
      await succeed(a, name, `-rpc-auth=${token.trim()}`, ...args);
    },
  );
}

testVirtual("a client without a token gets one as advised", async (cluster) => {
  const [a] = await cluster.start(["a"]);
  await succeed(a, "token", "create", "lost", "-allow=admin");
  await a.reload({ tokens_file: TOKENS });
  const refusal = await seen(cluster, a, "members");
  const [, create = ""] = /`serf (token create .*?)`/.exec(refusal) ??
    assert.fail(refusal);
  const token = await succeed(a, ...create.replace("SCOPE", "read").split(" "));
  a.agent.signal("SIGHUP");
  await cluster.spread();
  await succeed(a, "members", `-rpc-auth=${token.trim()}`);
});

// --- Keys ---------------------------------------------------------------------------

testVirtual(
  "a key that is not base64 gets a hint, on a terminal only",
  async (cluster) => {
    const [a] = await startWithKeyrings(cluster);
    assert.match(
      await seen(cluster, a, "keys", "-install=abc"),
      /\n-install takes .*`serf keygen`/,
    );
    assert.equal((await a.serf("keys", "-install=abc")).stderr, "");
    await succeed(a, "keys", `-install=${(await succeed(a, "keygen")).trim()}`);
  },
);

testVirtual(
  "a member with an outdated encrypt_key beside its keyring returns as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster);
    const [a, b] = pair;
    await succeed(a, "keys", "-rotate");
    b.configure({ encrypt_key: KEY });
    await assert.rejects(b.restart());
    assert.match(b.log, /After a rotation, that is the file/);
    b.configure({ encrypt_key: undefined });
    await assertUnited(cluster, pair);
  },
);

testVirtual(
  "members without a keyring file keep a new key as advised",
  async (cluster) => {
    const pair = await cluster.start(["a", "b"], { encrypt_key: KEY });
    const [a] = pair;
    assert.match(
      (await a.serf("keys", "-rotate")).stdout,
      /Give the key with -new/,
    );
    assert.match(
      await succeed(a, "keys", "-rotate", `-new=${NEW_KEY}`),
      /unless you put it into their configuration:\na, b\n/,
    );
    for (const member of pair) member.configure({ encrypt_key: NEW_KEY });
    await assertUnited(cluster, pair);
  },
);

for (const line of ["force-leave NAME", "keys -rotate -resume -keep-old=0"]) {
  testVirtual(
    `serf ${line} ends the wait of a rotation, and the absent member returns as advised`,
    async (cluster) => {
      const pair = await startWithKeyrings(cluster);
      const [a, b] = pair;
      await b.stop("SIGKILL");
      await cluster.pause(DETECTION_MS);
      const rotation = a.spawn("keys", "-rotate");
      await cluster.until(
        "it waits",
        () => rotation.stdout.includes(`serf ${line}\n`),
      );
      await succeed(a, ...line.replace("NAME", "b").split(" "));
      const { code, stdout } = await outcomeOf(rotation);
      assert.equal(code, 0, stdout);
      assert.match(stdout, /the keyring file of another member:\nb\n/);
      copy(KEYRING, a, b);
      await assertUnited(cluster, pair);
    },
  );
}

for (const [flag, key] of [["-resume", NEW_KEY], ["-abort", KEY]] as const) {
  testVirtual(
    `an interrupted rotation ends with ${flag} on another member`,
    async (cluster) => {
      const pair = await startWithKeyrings(cluster);
      const [a, b] = pair;
      const rotation = a.spawn("keys", "-rotate", `-new=${NEW_KEY}`);
      await cluster.until(
        "all have the key",
        () => rotation.stdout.includes("Waiting 10s"),
      );
      rotation.signal("SIGKILL");
      assert.match(
        (await b.serf("keys", "-status")).stdout,
        /`serf keys -rotate -resume` continues it/,
      );
      await succeed(b, "keys", "-rotate", flag);
      await assertUnited(cluster, pair);
      assert.deepEqual(JSON.parse(a.disk.readText(KEYRING) as string), [key]);
    },
  );
}

for (const [flag, key] of [["-resume", NEW_KEY], ["-abort", KEY]] as const) {
  testVirtual(
    `a rotation that a full disk has stopped ends with ${flag}, as advised`,
    async (cluster) => {
      const pair = await startWithKeyrings(cluster);
      const [a, b] = pair;
      b.disk.fullDirectory = "/tmp";
      const stuck = await a.serf("keys", "-rotate", `-new=${NEW_KEY}`);
      assert.match(stuck.stdout, new RegExp(`did not install .* ${flag}`));
      b.disk.fullDirectory = undefined;
      const second = await a.serf("keys", "-rotate");
      assert.match(second.stdout, new RegExp(`is under way.* ${flag}`));
      await succeed(a, "keys", "-rotate", flag);
      await assertUnited(cluster, pair);
      assert.deepEqual(JSON.parse(b.disk.readText(KEYRING) as string), [key]);
    },
  );
}

testVirtual(
  "a rotation for which a member lists no keys is continued as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster);
    const [a, b] = pair;
    const rotation = a.spawn("keys", "-rotate", `-new=${NEW_KEY}`);
    await cluster.until(
      "all have the key",
      () => rotation.stdout.includes("Waiting 10s"),
    );
    rotation.signal("SIGKILL");
    // No answer fits into this limit, but the member stays alive.
    await a.reload({ query_response_size_limit: 10 });
    for (const member of pair) {
      assert.match(
        (await member.serf("keys", "-rotate", "-resume")).stdout,
        /failed: +a .* on another member .* repair the members that it lists/s,
      );
    }
    await a.reload({ query_response_size_limit: 1_024 });
    await succeed(b, "keys", "-rotate", "-resume");
    await assertUnited(cluster, pair);
    assert.deepEqual(JSON.parse(a.disk.readText(KEYRING) as string), [NEW_KEY]);
  },
);

testVirtual(
  "a rotation that has replaced another one is continued as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster);
    const [a, b] = pair;
    const first = a.spawn("keys", "-rotate");
    await cluster.until("it waits", () => first.stdout.includes("Waiting 10s"));
    first.signal("SIGSTOP");
    const second = b.spawn("keys", "-rotate", `-new=${NEW_KEY}`);
    await cluster.until(
      "the second waits",
      () => second.stdout.includes("Waiting 10s"),
    );
    second.signal("SIGKILL");
    first.signal("SIGCONT");
    assert.match(
      (await outcomeOf(first)).stdout,
      /has replaced this one.* continue it with -rotate -resume/,
    );
    await succeed(a, "keys", "-rotate", "-resume");
    await assertUnited(cluster, pair);
    assert.deepEqual(JSON.parse(a.disk.readText(KEYRING) as string), [NEW_KEY]);
  },
);

testVirtual(
  "a rotation whose key has reached no member is begun again as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster);
    const [a] = pair;
    const lost = a.spawn("keys", "-rotate");
    // The first key request follows this line within a few milliseconds.
    while (!lost.stdout.includes("Changing the key")) await cluster.pause(0.1);
    lost.signal("SIGKILL");
    assert.match(
      (await a.serf("keys", "-rotate", "-resume")).stdout,
      /Begin again with -rotate/,
    );
    // No key counts as removed.
    for (const agent of pair) await succeed(agent, "reload");
    await succeed(a, "keys", "-rotate", `-new=${NEW_KEY}`);
    await assertUnited(cluster, pair);
    assert.deepEqual(JSON.parse(a.disk.readText(KEYRING) as string), [NEW_KEY]);
  },
);

testVirtual(
  "members whose keys differ get the same one as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster);
    const [a, b] = pair;
    giveKeyring(b, [KEY, NEW_KEY]);
    await b.restart();
    assert.match(
      (await a.serf("keys", "-status")).stdout,
      /differ: `serf keys -rotate`/,
    );
    await succeed(a, "keys", "-rotate");
    await assertUnited(cluster, pair);
  },
);

testVirtual(
  "a key that was deleted from the file is withdrawn as advised",
  async (cluster) => {
    const pair = await startWithKeyrings(cluster, [KEY, NEW_KEY]);
    const [a] = pair;
    giveKeyring(a);
    await a.serf("reload");
    assert.match(a.log, /To withdraw a key, use `serf keys` with -remove/);
    await succeed(a, "keys", `-remove=${NEW_KEY}`);
    await assertUnited(cluster, pair);
    assert.ok(!(await succeed(a, "keys", "-list")).includes(NEW_KEY));
  },
);

testVirtual(
  "key lists are complete after the advised change of the limit",
  async (cluster) => {
    const keys = Array.from({ length: 24 }, (_, i) => keyOf(i + 1));
    const pair = await startWithKeyrings(cluster, keys);
    const [a] = pair;
    for (const flag of ["-list", "-status"]) {
      assert.match(
        (await a.serf("keys", flag)).stderr,
        /Raise their query_response_size_limit, and run `serf reload` there/,
      );
    }
    for (const member of pair) {
      member.configure({ query_response_size_limit: 2_048 });
      await succeed(member, "reload");
    }
    await cluster.spread();
    for (const flag of ["-list", "-status"]) {
      assert.equal(
        (await a.serf("keys", flag)).stderr,
        "",
      );
    }
  },
);

// --- Turning on encryption ----------------------------------------------------------

testVirtual("a cluster turns on encryption as advised", async (cluster) => {
  const pair = await cluster.start(["a", "b"]);
  const [a, b] = pair;
  assert.match(
    (await a.serf("keys", "-rotate")).stdout,
    /`serf keys -encrypt` turns it on/,
  );
  assert.match(
    await succeed(a, "keys", "-status"),
    /Name a keyring_file with the same key/,
  );
  giveKeyring(a);
  b.configure({ ...WITH_KEYRING, encrypt_verify_incoming: false });
  assert.match(
    (await a.serf("keys", "-encrypt")).stdout,
    /`serf agent -check` there, with the agent's flags/,
  );
  const check = await b.serf(
    "agent",
    "-check",
    "-config-file=/etc/serf/agent.json",
  );
  assert.match(
    check.stdout,
    /must name an existing file; copy it from a member/,
  );
  copy(KEYRING, a, b);
  assert.match(
    await succeed(a, "keys", "-encrypt"),
    /Delete "encrypt_verify_incoming" from the files of b/,
  );
  b.configure({ encrypt_verify_incoming: undefined });
  await assertUnited(cluster, pair);
});

for (const signal of ["SIGKILL", "SIGINT"] as const) {
  testVirtual(
    `encryption is completed as advised after a member has ended by ${signal}`,
    async (cluster) => {
      const [a, b, gone] = await cluster.start(["a", "b", "gone"]);
      for (const member of [a, b]) giveKeyring(member);
      await gone.stop(signal);
      await cluster.pause(DETECTION_MS);
      const { stdout } = await a.serf("keys", "-encrypt");
      const [, line = ""] = /run 'serf (.*)'/.exec(stdout) ??
        assert.fail(stdout);
      assert.match(
        (await a.serf("keys", "-status")).stdout,
        /`serf keys -encrypt` performs the next step/,
      );
      await succeed(a, ...line.split(" "));
      await succeed(a, "keys", "-encrypt");
      await assertUnited(cluster, [a, b]);
    },
  );
}

testVirtual(
  "a first keyring file takes effect as serf reload advises",
  async (cluster) => {
    const pair = await cluster.start(["a", "b"]);
    const [a] = pair;
    for (const member of pair) giveKeyring(member);
    assert.match(
      (await a.serf("reload")).stdout,
      /run `serf keys -encrypt` instead/,
    );
    await succeed(a, "keys", "-encrypt");
    await succeed(a, "reload");
    await assertUnited(cluster, pair);
  },
);

for (
  const [verb, encrypt_verify_outgoing, command, advice] of [
    ["send", false, `-install=${NEW_KEY}`, /`serf keys -encrypt` ends that/],
    ["send", false, "-rotate", /Run `serf keys -encrypt` first/],
    ["accept", true, `-install=${NEW_KEY}`, /`serf keys -encrypt` sees to/],
  ] as const
) {
  const [flag] = command.split("=");
  testVirtual(
    `keys ${flag} works after its advice to members that ${verb} plaintext`,
    async (cluster) => {
      const pair = await startWithKeyrings(cluster);
      const [a] = pair;
      for (const member of pair) {
        await member.restart({ encrypt_verify_incoming: false });
      }
      for (const member of pair) {
        await member.restart({ encrypt_verify_outgoing });
      }
      await cluster.spread();
      assert.match((await a.serf("keys", command)).stdout, advice);
      await succeed(a, "keys", "-encrypt");
      await succeed(a, "keys", command);
    },
  );
}
