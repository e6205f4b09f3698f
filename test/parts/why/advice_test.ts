/** Follows the advice of `serf why` and `serf doctor` with whole agents, and checks its effect. */

import assert from "node:assert/strict";
import { shellWords } from "../../../lib/kit/shell_words.ts";
import type { Check, DoctorReport } from "../../../lib/parts/why/check.ts";
import type { WhyReport } from "../../../lib/parts/why/report.ts";
import type { Cause } from "../../../lib/parts/why/words.ts";
import { FORCE_LEAVE_ADVICE } from "../../../lib/views/traffic_text.ts";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../tools/virtual/cluster.ts";

const TAGS = { role: "web", port: "8080" };
const SNAPSHOT = { snapshot_path: "/tmp/snapshot" };
const CHECKED = { checks: [{ name: "web", exec: ["health"] }] };
const BALANCER = {
  plugins: [{
    use: "servers-file",
    name: "web",
    where: { role: "web" },
    file: "/tmp/web.json",
  }],
};
const KEYRING = "/tmp/keyring";
const KEY = "cg8StVXbQJ0gPvMd9o7yrg==";
const OTHER_KEY = "T9jncgl9mbLus+baTTa7qw==";
/** Long enough for the server lists to follow a change, ms. */
const SETTLE_MS = 30_000;

/** Starts `lb` and two web servers. */
async function startSite(
  cluster: VirtualCluster,
  server: (name: string) => Settings = () => ({}),
): Promise<readonly [VirtualMember, VirtualMember, VirtualMember]> {
  const site = await cluster.start(["lb", "web1", "web2"], (name) => ({
    ...SNAPSHOT,
    ...(name === "lb" ? BALANCER : { tags: TAGS, ...server(name) }),
  }));
  await cluster.pause(SETTLE_MS);
  return site;
}

/** Gives each member a keyring file with `KEY`. */
async function startEncrypted(
  cluster: VirtualCluster,
): Promise<readonly [VirtualMember, VirtualMember, VirtualMember]> {
  const members = await cluster.start(["a", "b", "c"], { encrypt_key: KEY });
  for (const member of members) {
    member.disk.writeText(KEYRING, JSON.stringify([KEY]), 0o600);
    await member.restart({ encrypt_key: "", keyring_file: KEYRING });
  }
  await cluster.pause(SETTLE_MS);
  return members;
}

async function why(at: VirtualMember, node: string): Promise<WhyReport> {
  return JSON.parse((await at.serf("why", "-format=json", node)).stdout);
}

/** Waits for a cause, and returns its advice. */
async function adviceFor(
  cluster: VirtualCluster,
  node: string,
  cause: Cause,
): Promise<string> {
  const [at] = cluster.members as [VirtualMember];
  let advice = "";
  await cluster.until(`${node}: ${cause}`, async () => {
    const report = await why(at, node);
    advice = report.advice;
    return report.cause === cause;
  });
  return advice;
}

async function doctor(at: VirtualMember, name: string): Promise<Check> {
  const { stdout } = await at.serf("doctor", "-format=json");
  const { checks }: DoctorReport = JSON.parse(stdout);
  return checks.find((check) => check.name === name) ?? assert.fail(name);
}

/** Runs the command in the advice that begins with `serf START`, and returns its output. */
async function follow(
  at: VirtualMember,
  advice: string,
  start: string,
): Promise<string> {
  const [, line = ""] = new RegExp(`\`serf (${start}[^\`]*)\``).exec(advice) ??
    assert.fail(advice);
  const { code, stdout, stderr } = await at.serf(...shellWords(line).words);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** The servers that get traffic from `lb`, once its list has settled. */
async function serving(cluster: VirtualCluster): Promise<string[]> {
  await cluster.pause(SETTLE_MS);
  const names: string[] = [];
  for (const { name } of cluster.members.slice(1)) {
    const { work } = await why(cluster.at("lb"), name);
    if (work?.lists.includes("web")) names.push(name);
  }
  return names;
}

testVirtual(
  "a port that is added as advised survives a restart",
  async (cluster) => {
    const [, web1] = await startSite(
      cluster,
      (name) => name === "web1" ? { tags: { role: "web" } } : {},
    );
    const advice = await adviceFor(cluster, "web1", "noPort");
    assert.match(advice, /to `tags` in its settings/);
    web1.configure({ tags: TAGS });
    await follow(web1, advice, "reload");
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
    await web1.restart();
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
  },
);

testVirtual(
  "so does the port of a member with a tags file",
  async (cluster) => {
    const [, web1] = await startSite(
      cluster,
      (name) => name === "web1" ? { tags: {}, tags_file: "/tmp/tags" } : {},
    );
    await web1.serf("tags", "-set", "role=web");
    const advice = await adviceFor(cluster, "web1", "noPort");
    await follow(web1, advice.replace("PORT", "8080"), "tags");
    await web1.restart();
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
  },
);

testVirtual(
  "a drain ends as advised, with or without allow_drain",
  async (cluster) => {
    const [lb, web1, web2] = await startSite(
      cluster,
      (name) => ({ allow_drain: name === "web1" }),
    );
    for (const [server, at] of [[web1, lb], [web2, web2]] as const) {
      await server.serf("drain");
      const advice = await adviceFor(cluster, server.name, "drained");
      assert.match(await follow(server, advice, "timeline"), /drain.*, by /);
      const roles = await doctor(lb, "roles");
      assert.match(await follow(lb, roles.advice, "why"), /gets no traffic/);
      await follow(at, advice, "drain -undo");
      await server.restart();
      assert.deepEqual(await serving(cluster), ["web1", "web2"]);
    }
  },
);

testVirtual("a retained server is drained as advised", async (cluster) => {
  cluster.install("health", () => 0);
  const [, web1] = await startSite(cluster, () => CHECKED);
  cluster.install("health", () => 2);
  const advice = await adviceFor(cluster, "web1", "held");
  await follow(web1, advice, "drain");
  assert.deepEqual(await serving(cluster), ["web2"]);
  await web1.restart();
  assert.deepEqual(await serving(cluster), ["web2"]);
});

testVirtual("a flapping server returns as advised", async (cluster) => {
  const [lb, web1] = await startSite(cluster);
  for (let round = 0; round < 4; round++) {
    await web1.stop("SIGKILL");
    await cluster.pause(SETTLE_MS);
    await web1.restart();
    await cluster.pause(SETTLE_MS / 3);
  }
  const advice = await adviceFor(cluster, "web1", "flaps");
  await follow(lb, advice.replace("NAME", "web"), "plugin release");
  await cluster.spread();
  assert.deepEqual((await why(lb, "web1")).work?.lists, ["web"]);
});

testVirtual("a failed deploy's drain ends as advised", async (cluster) => {
  cluster.install("deploy", ({ input }) => input.includes("bad") ? 1 : 0);
  const [lb] = await startSite(cluster, () => ({
    allow_drain: true,
    event_handlers: ["query:deploy=deploy"],
  }));
  const deploy = (release: string): Promise<unknown> =>
    lb.serf(
      "rollout",
      "-drain",
      "-unverified",
      "-where",
      "role=web",
      "deploy",
      release,
    );
  for (const isRepaired of [true, false]) {
    await deploy("bad");
    const advice = await adviceFor(cluster, "web1", "drained");
    assert.match(advice, /`serf rollout -status` shows why/);
    assert.match((await lb.serf("rollout", "-status")).stdout, /exit status 1/);
    if (isRepaired) await follow(lb, advice, "drain -undo");
    else await deploy("good");
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
  }
});

testVirtual("a member with other keys returns as advised", async (cluster) => {
  const [a, b] = await startEncrypted(cluster);
  b.disk.writeText(KEYRING, JSON.stringify([OTHER_KEY]), 0o600);
  await b.restart({ start_join: [], retry_join: [a.machine.ip] });
  assert.match(
    await adviceFor(cluster, "b", "keyDiffers"),
    /the keyring file/,
  );
  assert.match((await doctor(a, "keys")).advice, /give it the same keys/);
  b.disk.writeText(KEYRING, a.disk.readText(KEYRING) ?? "", 0o600);
  await b.restart();
  await cluster.pause(SETTLE_MS);
  assert.equal((await doctor(a, "members")).level, "ok");
  assert.equal((await doctor(a, "keys")).level, "ok");
});

testVirtual(
  "a member that refuses to list its keys does not count as one with other keys",
  async (cluster) => {
    // Halfway to encryption, b has the key, but still sends plaintext, so it does not reveal it.
    const [a] = await cluster.start(["a", "b"], (name) => ({
      encrypt_key: KEY,
      encrypt_verify_incoming: false,
      encrypt_verify_outgoing: name === "a",
    }));
    const { level, text } = await doctor(a, "keys");
    assert.deepEqual(
      [level, text],
      ["warn", "1 member has not reported any keys"],
    );
  },
);

testVirtual("a lost keyring file is restored as advised", async (cluster) => {
  const [a, b] = await startEncrypted(cluster);
  for (const isCopied of [true, false]) {
    a.disk.remove(KEYRING);
    const { advice } = await doctor(a, "keys");
    if (isCopied) {
      assert.match((await a.serf("keys", "-status")).stdout, /^b .* yes/m);
      a.disk.writeText(KEYRING, b.disk.readText(KEYRING) ?? "", 0o600);
    } else await follow(a, advice, "keys -rotate");
    assert.equal((await doctor(a, "keys")).level, "ok");
    await a.restart();
    await cluster.pause(SETTLE_MS);
    assert.equal((await doctor(a, "members")).level, "ok");
  }
});

testVirtual(
  "keys -status names a member that reports no keys",
  async (cluster) => {
    const [a, b] = await startEncrypted(cluster);
    await b.stop("SIGKILL");
    assert.match((await doctor(a, "keys")).advice, /`serf keys -status` names/);
    const { stdout, stderr } = await a.serf("keys", "-status");
    assert.match(stdout + stderr, /^Failed: b$/m);
  },
);

testVirtual("missing members are added as advised", async (cluster) => {
  const [a, b] = await cluster.start(["a", "b"], { expect: 3 });
  const { advice } = await doctor(a, "members");
  const [, seed] = /with (\S+) in `retry_join`/.exec(advice) ??
    assert.fail(advice);
  await cluster.start(["c"], { start_join: [], retry_join: [seed] });
  assert.equal((await doctor(a, "members")).level, "ok");
  await b.stop("SIGINT");
  await cluster.pause(SETTLE_MS);
  assert.match(
    (await doctor(a, "members")).advice,
    /have left: b\. .*`expect`/,
  );
  await a.restart({ expect: 2 });
  await cluster.pause(SETTLE_MS);
  assert.equal((await doctor(a, "members")).level, "ok");
});

testVirtual(
  "a retained member that is gone is forced out as advised",
  async (cluster) => {
    const [lb, web1, web2] = await startSite(cluster);
    for (const server of [web1, web2]) await server.stop("SIGKILL");
    await cluster.start(["other"]);
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
    await web2.restart();
    await follow(lb, FORCE_LEAVE_ADVICE.replace("NAME", "web1"), "force-leave");
    assert.deepEqual(await serving(cluster), ["web2"]);
    await lb.restart();
    assert.deepEqual(await serving(cluster), ["web2"]);
  },
);

testVirtual("a remembered member is removed as advised", async (cluster) => {
  const [lb, web1, web2] = await startSite(cluster);
  await cluster.start(["other"]);
  for (const server of [web1, web2]) await server.stop("SIGKILL");
  await cluster.pause(SETTLE_MS);
  await lb.restart();
  const advice = await adviceFor(cluster, "web1", "remembered");
  assert.match(await follow(lb, advice, "why -all"), /web1/);
  await follow(lb, advice, "force-leave");
  await cluster.pause(SETTLE_MS);
  await lb.restart();
  await cluster.pause(SETTLE_MS);
  assert.doesNotMatch(
    lb.disk.readText("/tmp/web.json") ?? assert.fail(),
    /web1/,
  );
});

testVirtual(
  "a member that announces a wrong address gets traffic again as advised",
  async (cluster) => {
    const [, , web2] = await startSite(cluster);
    await web2.stop("SIGINT");
    await web2.restart({ advertise: "10.0.0.99" });
    assert.match(
      (await doctor(web2, "reachable")).advice,
      /Correct -advertise or -bind and restart the agent/,
    );
    await web2.restart({ advertise: web2.machine.ip });
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
    assert.equal((await doctor(web2, "reachable")).level, "ok");
  },
);

testVirtual(
  "a member with another label returns as advised",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b", "c"], { label: "one" });
    await b.restart({
      label: "two",
      start_join: [],
      retry_join: [a.machine.ip],
    });
    assert.match(await adviceFor(cluster, "b", "labelDiffers"), /restart it/);
    assert.match((await doctor(a, "label")).advice, /restart them/);
    await b.restart({ label: "one" });
    await cluster.pause(SETTLE_MS);
    assert.equal((await doctor(a, "members")).level, "ok");
    assert.equal((await doctor(a, "label")).level, "ok");
  },
);

testVirtual(
  "the commands for a broken service work as printed",
  async (cluster) => {
    cluster.install("health", () => 0);
    const [, web1] = await startSite(cluster, () => CHECKED);
    web1.install("health", () => ({
      code: 1,
      output: "WARNING: slow\nsecond line",
    }));
    const warning = await doctor(web1, "services");
    assert.match(
      await follow(web1, warning.advice, "check list"),
      /second line/,
    );
    web1.install("health", () => 2);
    await adviceFor(cluster, "web1", "checkFails");
    const { advice } = await doctor(web1, "services");
    web1.install("health", () => 0);
    await follow(web1, advice, "check run");
    assert.deepEqual(await serving(cluster), ["web1", "web2"]);
  },
);

testVirtual("an unfinished change of keys ends as advised", async (cluster) => {
  const [a, b] = await startEncrypted(cluster);
  b.disk.writeText(KEYRING, JSON.stringify([KEY, OTHER_KEY]), 0o600);
  await b.restart();
  await cluster.pause(SETTLE_MS);
  assert.match((await doctor(a, "keys")).advice, /^`serf keys -status` shows/);
  const { stdout, stderr } = await a.serf("keys", "-status");
  assert.match(stdout + stderr, /keys -rotate/);
  assert.equal((await a.serf("keys", "-rotate")).code, 0);
  assert.equal((await doctor(a, "keys")).level, "ok");
});

testVirtual(
  "a name that DNS cannot show is replaced as advised",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b_b"]);
    const { advice } = await doctor(a, "names");
    await b.stop("SIGINT");
    await b.restart({ node_name: "b-b" });
    await follow(a, advice, "force-leave");
    await cluster.pause(SETTLE_MS);
    assert.equal((await doctor(a, "names")).level, "ok");
  },
);

for (const signal of ["SIGKILL", "SIGINT"] as const) {
  testVirtual(
    `a load balancer whose agent got ${signal} is named, until the advice is followed`,
    async (cluster) => {
      cluster.install("nginx", () => 1);
      const [web1] = await cluster.start(["web1", "web2"], { tags: TAGS });
      const [lb] = await cluster.start(["lb"], {
        plugins: [{ use: "nginx", file: "/tmp/web", where: { role: "web" } }],
      });
      await web1.serf("drain");
      const remedies = [
        () => lb.restart(),
        (advice: string) => follow(web1, advice, "force-leave"),
      ];
      for (const remedy of remedies) {
        await lb.stop(signal);
        await cluster.pause(SETTLE_MS);
        const report = await why(web1, "web1");
        const { cause, blamed, also, advice } = report;
        assert.deepEqual(
          [cause, blamed, also?.[0]?.cause],
          ["balancerAbsent", ["lb"], "drained"],
        );
        assert.match(advice, /^Start the agent on lb\./);
        const roles = await doctor(web1, "roles");
        assert.deepEqual([roles.level, roles.advice], ["warn", advice]);
        assert.doesNotMatch(
          JSON.stringify([report, roles]),
          /gets (no )?traffic/,
        );
        assert.equal((await why(web1, "web2")).cause, "healthy");

        await remedy(advice);
        await cluster.pause(SETTLE_MS);
        assert.equal((await why(web1, "web1")).cause, "drained");
        assert.equal((await doctor(web1, "roles")).level, "ok");
      }
    },
  );
}
