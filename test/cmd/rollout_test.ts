/** `serf rollout` in virtual time. More of its rules are in `test/parts/rollout/client/`. */

import assert from "node:assert/strict";
import { outputsText } from "../../cmd/rollout/output.ts";
import {
  BALANCER,
  CHECKED,
  Fleet,
  servers,
  WARNS,
} from "../parts/rollout/fleet.ts";
import { testVirtual } from "../tools/virtual/cluster.ts";

/** What a rollout printed last as JSON: its error, and the state of each member. */
function reportOf(stdout: string): [string | null, Record<string, string>] {
  const { error, members } = JSON.parse(stdout) as {
    error: string | null;
    members: { name: string; state: string }[];
  };
  return [
    error,
    Object.fromEntries(members.map(({ name, state }) => [name, state])),
  ];
}

testVirtual(
  "serf rollout goes in waves, stops, and is resumed elsewhere",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      n1: {},
      n2: {},
      n3: {},
      n4: {},
    });
    fleet.broken.add("n1");
    const options = [
      "-where",
      "role=web",
      "-batch=1",
      "-canary=n4",
      "-unverified",
      "-settle=0s",
    ];
    const first = await fleet.rollout("n1", "deploy", "v42", ...options);
    assert.equal(
      first.stdout.replace(/[\da-f]{8}/, "ID").replaceAll(
        /[\d.]+(ms|s):/g,
        "T:",
      ),
      "Rollout ID of deploy at 4 members\n" +
        "Wave 1: n4\n" +
        "  n4 ok after T: v42 runs\n" +
        "Wave 2: n1\n" +
        "  n1 failed after T: exit status 1: v42 runs\n" +
        "n4: not verified, because no health check has tested the release\n" +
        "Stopped, because n1 failed: 1 failed, 2 waiting, 1 ok\n" +
        "Failed, but not drained (traffic continues while checks pass): n1\n" +
        "'serf rollout -resume -retry -where role=web deploy PAYLOAD' also runs it again where it has failed\n" +
        "To go back, roll out the previous release to the same members\n",
    );
    assert.equal(first.code, 1);
    const status = await fleet.rollout("n2", "-status", "-format=json");
    assert.deepEqual(reportOf(status.stdout), [null, {
      n1: "failed",
      n2: "waiting",
      n3: "waiting",
      n4: "ok",
    }]);

    const second = await fleet.rollout(
      "n3",
      "-resume",
      "deploy",
      "v42",
      "-format=json",
    );
    assert.equal(second.code, 1);
    assert.deepEqual(reportOf(second.stdout), ["Stopped, because 1 failed", {
      n1: "failed",
      n2: "waiting",
      n3: "waiting",
      n4: "ok",
    }]);
    const { results, sent } = JSON.parse(second.stdout);
    assert.equal(sent, false);
    assert.deepEqual(
      results.map((
        { node, state, output, stderr, error }: Record<string, string>,
      ) => [node, state, output, stderr, error]),
      [
        ["n1", "failed", "v42 runs\n", "", "exit status 1: v42 runs"],
        ["n2", "not-started", "", "", "its turn has not come"],
        ["n3", "not-started", "", "", "its turn has not come"],
        ["n4", "ok", "v42 runs", "", ""],
      ],
    );
    fleet.broken.clear();
    const retry = (...args: string[]) =>
      fleet.rollout("n2", "-resume", "-retry", "deploy", ...args);
    for (const other of [["v43"], ["v42", "-where=name=n2"]]) {
      const { code, stdout } = await retry(...other, "-format=json");
      const { error, sent } = JSON.parse(stdout);
      assert.deepEqual([code, sent], [1, false]);
      assert.match(error, /^The last rollout of deploy, \w+, has .*, not /);
    }
    // The deployed canary no longer matches, as when a handler changes a tag.
    await cluster.at("n4").serf("tags", "-set=role=done");
    await cluster.spread();
    const third = await retry("v42", ...options);
    assert.equal(third.code, 0, third.stdout);
    assert.match(
      third.stdout,
      /^Rollout .* 1 ok \(payload "v42", begun \w+ ago\)\n/,
    );
    const text = (await fleet.rollout("n4", "-status", "deploy")).stdout;
    assert.match(
      text,
      /^Rollout [\da-f]{8} of deploy: 4 ok \(payload "v42", begun \w+ ago\)\nn1 {2}ok {2}v42 runs\n/,
    );
    assert.deepEqual(fleet.log, [
      "n4 v42",
      "n1 v42",
      "n1 v42",
      "n2 v42",
      "n3 v42",
    ]);
  },
);

testVirtual(
  "a member with a long plan and a long output still answers",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: {} });
    const { code } = await fleet.rollout("n1", "deploy", "ü".repeat(300));
    assert.equal(code, 0);
    const { stdout } = await fleet.rollout("n1", "-status");
    assert.match(stdout, /^Rollout [\da-f]{8} of deploy: 1 ok .*\nn1 {2}ok/);
  },
);

testVirtual(
  "serf rollout -drain deploys a member when a slow load balancer has its drain",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: {}, n2: BALANCER });
    const flags = ["-drain", "-drain-wait=0s"];
    const { code, stdout } = await fleet.rollout("n1", "deploy", ...flags);
    assert.equal(code, 0, stdout);
    assert.deepEqual(fleet.runs, [1, 1]);
    assert.deepEqual(fleet.drainedAtDeploys, [["n1"], ["n2"]]);
  },
);

testVirtual(
  "serf rollout -drain keeps an operator's drain, a server, and a failed member drained",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: CHECKED, n2: {} });
    fleet.isHealthy = (name) => fleet.deployed.get(name)?.release !== "bad";
    const drains = () =>
      Promise.all(
        cluster.members.map(async (member) =>
          (await member.tags())["drain.reason"]
        ),
      );
    await cluster.at("n2").serf("drain", "-reason=disk");
    await cluster.at("n1").serf("tags", "-set=port=80");
    await cluster.spread();
    const flags = ["-drain", "-drain-wait=0s", "-force"];

    // The handler succeeds, and the release is broken until the test repairs it.
    const work = fleet.rollout("n1", "deploy", "bad", "-settle=0s", ...flags);
    await cluster.until("n1 is deployed", () => fleet.deployed.has("n1"));
    await cluster.pause(1_000);
    assert.deepEqual(await drains(), ["rollout deploy", "disk"]);
    await fleet.rollout("n2", "-abort", "deploy");
    const { code, stdout, stderr } = await work;
    assert.equal(code, 1);
    assert.match(stdout, /Wave 1: n2\n {2}n2 ok .*\n {2}n2 stays drained\n/);
    assert.match(stdout, /n1 is not healthy yet: its check web/);
    assert.doesNotMatch(stdout, /-resume/);
    assert.match(stderr, /no server of role web gets traffic while n1 is drai/);
    assert.deepEqual(await drains(), [
      "rollout deploy did not succeed",
      "disk",
    ]);

    // Going back needs no drain to end that of the failed deploy.
    assert.equal((await fleet.rollout("n1", "deploy", "good")).code, 0);
    assert.deepEqual(await drains(), [undefined, "disk"]);
  },
);

testVirtual(
  "serf rollout may stop the service only if all selected members are drained",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: CHECKED, n2: {} });
    fleet.isHealthy = (name) => fleet.deployed.get(name)?.release !== "stop";
    const n1 = cluster.at("n1");
    await n1.serf("drain");
    const only = "-where=name=n1";
    const stop = await fleet.rollout("n1", "deploy", "stop", only);
    assert.equal(stop.code, 0, stop.stdout);
    assert.match(stop.stderr, /all selected members are drained/);
    await fleet.rollout("n1", "deploy", "start", only, "-canary=n1");
    await cluster.until("web passes", async () => !(await n1.tags()).check);

    // The drain excuses n1, but the release must be seen working somewhere.
    const { code, stdout } = await fleet.rollout("n1", "deploy", "stop");
    assert.equal(code, 1);
    assert.match(stdout, /\nNo deployed member passes all its checks: /);
    assert.deepEqual(fleet.runs, [3, 1]);
  },
);

testVirtual(
  "serf rollout warns if a member is drained during its deploy",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: CHECKED });
    const work = fleet.rollout("n1", "deploy");
    await cluster.until("the handler", () => fleet.log.length > 0);
    await cluster.at("n1").serf("drain");
    const { code, stderr } = await work;
    assert.equal(code, 0);
    assert.match(stderr, /n1 was drained during its deploy, so its checks are/);
  },
);

testVirtual(
  "serf rollout keeps a server in the list of a plug-in, and names who is away",
  async (cluster) => {
    const east = { tags: { role: "web", dc: "east" } };
    const plugins = [{
      use: "servers-file",
      file: "/tmp/servers",
      where: { "tag.dc": "east" },
    }];
    const fleet = await Fleet.start(cluster, {
      n1: { ...east, plugins },
      n2: east,
      n3: {},
      n4: {},
    });
    const n1 = cluster.at("n1");
    await cluster.at("n4").serf("leave");
    await cluster.spread();
    const flags = ["-drain", "-drain-wait=0s", "-batch=2"];
    const { code, stdout } = await fleet.rollout("n1", "deploy", ...flags);
    assert.equal(code, 3, stdout);
    assert.match(stdout, /Wave 1: n1, n3\n[^]*Wave 2: n2\n/);
    assert.match(stdout, /\nDone, but not at n4: 3 ok\n.*: n4 \(left\)\n/);
    // An operator has given it up.
    const status = () => fleet.rollout("n1", "-status");
    assert.match((await status()).stdout, /\nAway: n4 \(left\)\n$/);
    await n1.serf("force-leave", "n4");
    assert.doesNotMatch((await status()).stdout, /n4/);

    // A member that is named counts, also in a resume, however long it has been away.
    const named = ["deploy", "-where=name=n1|n4"];
    for (const args of [named, ["-resume", "-retry", "deploy"]]) {
      const { code, stdout } = await fleet.rollout(
        "n1",
        ...args,
        "-format=json",
      );
      const { error, results } = JSON.parse(stdout);
      assert.deepEqual(
        [code, error],
        [1, "Not done at n4, which -where names"],
      );
      assert.deepEqual(results.map(({ state }: { state: string }) => state), [
        "ok",
        "no-answer",
      ]);
    }
    assert.equal(
      (await fleet.rollout("n1", ...named, "-where=status=alive")).code,
      0,
    );

    await n1.serf("tags", "-set=status=canary");
    const plain = await fleet.rollout("n1", "deploy", "-where=status=canary");
    assert.match(plain.stdout, /There is no status 'canary'/);
    const tagged = await fleet.rollout(
      "n1",
      "deploy",
      "-where=tag.status=canary",
    );
    assert.match(tagged.stdout, /\nWave 1: n1\n.*\n.*\nDone: 1 ok\n$/);
    const negated = await fleet.rollout("n1", "deploy", "-where=status!=alive");
    assert.match(negated.stdout, /^No live member matches\n/);
  },
);

testVirtual(
  "serf rollout begins only if all members can take part",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      n1: {},
      n2: { allow_drain: false },
    });
    const cases: [string[], RegExp][] = [
      [
        ["other"],
        /^Not all members can take part:\nn\d: it has no handler for query:other\n/,
      ],
      [
        ["deploy", "-drain"],
        /\nn2: its agent does not allow a drain\. Add "allow_drain": true to/,
      ],
      [["deploy", "-where", "role=db"], /^No live member matches\n/],
      [
        ["deploy", "-canary=n9"],
        /^The canary n9 is not among the selected members\n/,
      ],
      [["deploy", "-canary="], /^Error: -canary has no value/],
      [["deploy", "-where", "dc="], /^Error: -where dc= has no value/],
      [["deploy", "-where", "status=new"], /^Error: There is no status 'new'/],
      [["deploy", "-batch=1/0"], /^Error: -batch takes .*, not '1\/0'/],
      [["deploy", "-batch=0"], /^Error: -batch takes .*, not '0'/],
      [["deploy", "-batch=3/2"], /^Error: -batch takes .*, not '3\/2'/],
      [["deploy", "-max-failed=-1"], /^Error: -max-failed cannot be negative/],
      [["-resume", "deploy"], /^No member remembers a rollout of deploy\n/],
      [["-status"], /^No member remembers a rollout\n/],
      [["deploy", "-retry"], /^-retry is for -resume/],
      [[], /^The name of a query must be specified/],
      [
        ["deploy", "x".repeat(1_000)],
        /exceeds limit of 1024 bytes\. Send a version/,
      ],
    ];
    for (const [args, complaint] of cases) {
      const { code, stdout } = await fleet.rollout("n1", ...args);
      assert.equal(code, 1, args.join(" "));
      assert.match(stdout, complaint);
    }
    assert.deepEqual(fleet.log, []);
    assert.equal((await fleet.rollout("n1", "deploy", "-batch=2")).code, 0);
  },
);

testVirtual(
  "a drained canary whose release fails late stops the rollout, and remembers that",
  async (cluster) => {
    const checks = [{ name: "web", exec: ["health"], interval: "1h" }];
    const fleet = await Fleet.start(cluster, { n1: { checks }, n2: {} });
    // After the deploy, the check passes only once.
    let passes = 0;
    fleet.isHealthy = (name) => !fleet.deployed.has(name) || passes++ === 0;
    await cluster.at("n1").serf("check", "run", "web");
    await cluster.at("n1").serf("drain");
    const { code, stdout } = await fleet.rollout(
      "n2",
      "deploy",
      "late",
      "-canary=n1",
      "-unverified",
    );
    assert.equal(code, 1, stdout);
    assert.match(
      stdout,
      /n1 ok after [^]*\nStopped, because the canary failed/,
    );
    assert.match(
      (await fleet.rollout("n2", "-status")).stdout,
      /\nn1 +failed +was healthy at first, but its check web fails/,
    );
    assert.deepEqual(fleet.log, ["n1 late"]);
  },
);

testVirtual(
  "a rollout onto a broken site succeeds only with a fix that works",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: CHECKED, n2: CHECKED });
    fleet.isHealthy = (name) => fleet.deployed.get(name)?.release === "good";
    await cluster.pause(60_000);
    const bad = await fleet.rollout("n1", "deploy", "bad", "-batch=2");
    assert.equal(bad.code, 1);
    assert.match(
      bad.stdout,
      /\nNo deployed member passes all its checks: 2 unknown\nFailed, but not drained .*: n1, n2\n.*repeats the checks/,
    );
    assert.match((await fleet.rollout("n2", "-status")).stdout, /: 2 unknown /);
    const good = await fleet.rollout("n1", "deploy", "good", "-batch=2");
    assert.equal(good.code, 0, good.stdout);
    assert.doesNotMatch(good.stderr, /may be down/);
  },
);

testVirtual(
  "serf rollout reports after SIGTERM, and makes way for the next rollout",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n1: {}, n2: {} });
    const command = cluster.at("n1").spawn(
      "rollout",
      "deploy",
      "v1",
      "-settle=1h",
    );
    await cluster.until(
      "the first wave",
      () => command.stdout.includes("next wave in"),
    );
    command.signal("SIGTERM");
    assert.equal((await command.exited).code, 1);
    assert.match(command.stdout, /\nInterrupted.*: 1 ok, 1 waiting\n/);
    assert.equal((await fleet.rollout("n2", "deploy", "v2")).code, 0);
  },
);

testVirtual(
  "serf rollout -status shows the newest rollout, also if a clock was wrong",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(6));
    cluster.at("n1").machine.clockErrorMs = 3_600_000;
    cluster.at("n4").machine.clockErrorMs = -3_600_000;
    await fleet.rollout(
      "n0",
      "deploy",
      "old",
      "-batch=3",
      "-where=name=n[012]",
    );
    await fleet.rollout(
      "n0",
      "deploy",
      "new",
      "-batch=3",
      "-where=name=n[345]",
    );
    const { stdout } = await fleet.rollout("n0", "-status");
    assert.match(stdout, /: 3 ok \(payload "new", /);
  },
);

testVirtual(
  "serf rollout says how to go on if its agent ends",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(2));
    const work = fleet.rollout("n0", "deploy", "v1");
    await cluster.until("the first wave", () => fleet.log.length > 0);
    await cluster.at("n0").stop("SIGKILL");
    const { code, stdout } = await work;
    assert.equal(code, 1);
    assert.match(
      stdout,
      /'serf rollout -resume deploy PAYLOAD' continues, from any/,
    );
  },
);

testVirtual(
  "a release after which a check only warns stops at the canary, also at the next attempt",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(2, CHECKED));
    cluster.install(
      "health",
      (_, { name }) => fleet.deployed.get(name)?.release === "bad" ? WARNS : 0,
    );
    for (const args of [["bad", "-canary=n0"], ["-resume", "-retry", "bad"]]) {
      const { code, stdout } = await fleet.rollout("n1", "deploy", ...args);
      assert.equal(code, 1);
      assert.match(stdout, /n0 failed after \S+: its check web warns/);
    }
    assert.deepEqual(fleet.log, ["n0 bad", "n0 bad"]);
  },
);

testVirtual(
  "a member gets traffic again, and is not deployed, if the command ends during its drain",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n0: {}, n1: BALANCER });
    // A killed command says nothing, so the member ends the drain after a timeout.
    const ends = [["SIGINT", 0, 2_000], ["SIGKILL", Infinity, 35_000]] as const;
    for (const [signal, balanceMs, endMs] of ends) {
      fleet.balanceMs = balanceMs;
      const command = cluster.at("n1").spawn(
        "rollout",
        "deploy",
        "-drain",
        "-drain-wait=50s",
      );
      await cluster.pause(45_000);
      assert.deepEqual(await fleet.drainsAt("n1"), ["n0"]);
      command.signal(signal);
      await cluster.pause(endMs);
      assert.deepEqual([fleet.log, await fleet.drainsAt("n1")], [[], []]);
      if (signal === "SIGINT") assert.equal((await command.exited).code, 1);
      await cluster.pause(10_000);
      const { stdout } = await fleet.rollout("n1", "-status");
      assert.match(stdout, /: 2 waiting /);
    }
  },
);

testVirtual(
  "serf rollout shows the end of a long output, and -abort kills a handler",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(1));
    fleet.hung.add("n0");
    await fleet.rollout("n0", "deploy", "-timeout=1s");
    const { stdout } = await fleet.rollout(
      "n0",
      "-abort",
      "deploy",
      "-format=json",
    );
    assert.deepEqual(reportOf(stdout)[1], { n0: "failed" });
    cluster.install(
      "deploy",
      () => ({ code: 1, output: `${'"'.repeat(20_000)}end` }),
    );
    const failed = await fleet.rollout("n0", "deploy", "-format=json");
    assert.match(
      JSON.parse(failed.stdout).results[0].output,
      /^"{7000,8192}end$/,
    );
  },
);

testVirtual(
  "a member whose deploy has begun stays drained unless it succeeds",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      n0: { snapshot_path: "/tmp/snapshot" },
    });
    const n0 = cluster.at("n0");
    const mishaps = [
      () => fleet.broken.add("n0"),
      () => n0.serf("rollout", "-abort", "deploy"),
      () => n0.restart(),
    ];
    for (const mishap of mishaps) {
      fleet.log.length = 0;
      const work = fleet.rollout("n0", "deploy", "-drain", "-drain-wait=0s");
      await cluster.until("the handler", () => fleet.log.length > 0);
      assert.match((await n0.serf("rollout", "-status")).stdout, /1 running/);
      await mishap();
      assert.equal((await work).code, 1);
      assert.deepEqual(await fleet.drainsAt("n0"), ["n0"], `${mishap}`);
      fleet.broken.clear();
      await fleet.rollout("n0", "deploy");
      assert.deepEqual(await fleet.drainsAt("n0"), []);
    }
    // The tags of a drain do not fit.
    await n0.serf("tags", `-set=long=${"x".repeat(490)}`);
    fleet.log.length = 0;
    const { code } = await fleet.rollout("n0", "deploy", "-drain");
    assert.deepEqual([code, fleet.log], [1, []]);
  },
);

testVirtual(
  "suggested commands quote the name of a rollout",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      n1: { event_handlers: ["query:new app=deploy"] },
    });
    fleet.hung.add("n1");
    const begin = ["new app", "v42", "-where=name=n1", "-timeout=1m"];
    const late = await fleet.rollout("n1", ...begin);
    assert.match(
      late.stdout,
      /serf rollout -resume -where name=n1 ['"]new app['"]/,
    );
    const refused = await fleet.rollout("n1", ...begin);
    assert.match(refused.stdout, /`serf rollout -abort 'new app'` ends that/);
    assert.equal((await fleet.rollout("n1", "-abort", "new app")).code, 0);
  },
);

Deno.test("the report has a handler's output, unless the result ends with all of it", () => {
  const members = new Map([[
    "n1",
    { state: "failed", text: "exit status 1: b" } as const,
  ]]);
  const shown = (output: string): string =>
    outputsText(new Map([["n1", { output, stderr: "" }]]), members);
  assert.equal(shown("b\n"), "");
  assert.equal(shown("a\nb\n"), "Output of n1:\n    a\n    b\n");
  assert.equal(shown("c\n"), "Output of n1:\n    c\n");
});
