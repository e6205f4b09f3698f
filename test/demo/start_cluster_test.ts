/**
 * The demo as a user runs it. What matters most is that it leaves nothing
 * behind, however it ends.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { DemoCluster, serfCommand, type Slot } from "../../demo/cluster.ts";
import { isCalm, pause } from "../../demo/chaos.ts";
import { NOBODY } from "../tools/command.ts";
import { SerfProcess } from "../tools/process.ts";
import { ROOT, run } from "../tools/run.ts";
import { until } from "../tools/until.ts";

const DEMO = [
  ...[Deno.execPath(), "run", "--quiet", "-A", `${ROOT}/demo/start_cluster.ts`],
];

function isRunning(pid: number): boolean {
  try {
    // Continues a process that is not stopped, which does nothing.
    Deno.kill(pid, "SIGCONT");
    return true;
  } catch {
    return false;
  }
}

function pidsIn(output: string): number[] {
  return [...output.matchAll(/ pid (\d+)/g)].map((match) => Number(match[1]));
}

Deno.test("the demo ends by itself", async () => {
  const { code, stdout, stderr } = await run([
    ...[...DEMO, "--nodes=3", "--seconds=1"],
  ]);
  assert.deepEqual([code, stderr], [0, ""]);
  assert.match(stdout, /\n2 of 3 agents are up\n3 of 3 agents are up\n/);
  assert.ok(stdout.endsWith("All agents ended.\n"));
  const pids = pidsIn(stdout);
  assert.equal(pids.length, 3);
  assert.deepEqual(pids.filter(isRunning), []);
});

Deno.test(
  "the demo shows what each agent sees, and measures its chaos, and Ctrl-C ends everything",
  {
    ignore: Deno.build.os === "windows",
  },
  async () => {
    await using demo = new SerfProcess(
      ["--nodes", "3", "--chaos", "--encrypt"],
      {
        program: DEMO,
      },
    );
    const shows = (text: RegExp) =>
      until(`${text}`, () => text.test(demo.stdout));
    for (const name of ["n1", "n2", "n3"]) {
      await shows(new RegExp(` {2}${name} sees .*n[123] alive\n`));
    }
    await shows(/n\d killed\n/);
    await shows(/n\d called failed by n\d after \d+\.\d s, by all after/);
    await shows(/n\d restarted, up after \d+\.\d s, alive for all after/);
    demo.signal("SIGINT");
    assert.equal((await demo.ended()).code, 0);
    assert.equal(demo.stderr, "");
    assert.deepEqual(pidsIn(demo.stdout).filter(isRunning), []);
  },
);

Deno.test(
  "the demo runs as a program, and its commands work as they stand",
  { ignore: Deno.build.os === "windows" },
  async () => {
    const env = {
      PATH: `${dirname(Deno.execPath())}:${Deno.env.get("PATH")}`,
      // The commands must not go to the agent that the user's variable names.
      SERF_RPC_ADDR: NOBODY.rpcAddress,
    };
    await using demo = new SerfProcess(["--nodes=2"], {
      program: [`${ROOT}/demo/start_cluster.ts`],
      env,
    });
    await using cleanUp = new AsyncDisposableStack();
    // A demo that is killed cannot end its agents.
    cleanUp.defer(async () => {
      demo.signal("SIGINT");
      await demo.ended();
    });
    await until("the table", () => / n1 sees n1, n2 alive/.test(demo.stdout));
    const commands = [
      ...demo.stdout.matchAll(/^ {2}(kill .*|\D\S* .*-rpc-addr.*)/gm),
    ]
      .map(([command]) => command);
    const type = async (command = ""): Promise<string> => {
      const { code, stdout, stderr } = await run(["sh", "-c", command], {
        cwd: ROOT,
        env,
      });
      assert.deepEqual([code, stderr], [0, ""], stdout);
      return stdout;
    };
    const members = commands.shift();
    // A member has the tag `check` until the first result of its check.
    await until(
      "the members",
      async () => /^(n[12] .* alive +role=web\n){2}$/.test(await type(members)),
    );
    const query = await type(commands.shift());
    const event = await type(commands.shift());
    assert.match(query, /^n1 +ok .*\d\nn2 +ok .*\d\n2 of 2 succeeded\n$/);
    assert.match(event, /^Event 'deploy' dispatched/);
    for (const name of ["n1", "n2"]) {
      const report = new RegExp(`deploy v1.2 handled by .*${name}`);
      await until(`the event at ${name}`, () => report.test(demo.stdout));
    }
    const rollout = await type(commands.shift());
    assert.match(rollout, /^Done: 2 ok$/m);
    assert.doesNotMatch(rollout, /not verified/i);
    await until(
      "the release",
      () => /deploy v2 handled by n2/.test(demo.stdout),
    );

    const dashboard = /Dashboard: (.*)/.exec(demo.stdout)?.[1] ?? "";
    assert.match(await (await fetch(dashboard)).text(), /<html/);
    const token = new URLSearchParams(new URL(dashboard).hash.slice(1)).get(
      "token",
    );
    const press = async (action: string): Promise<void> => {
      const response = await fetch(
        new URL("/v1/members/n2/actions", dashboard),
        {
          method: "POST",
          headers: {
            "Content-Type": "application/json",
            Authorization: `Bearer ${token}`,
          },
          body: JSON.stringify({ action }),
        },
      );
      assert.equal(response.status, 200, await response.text());
    };
    await press("drain");
    await press("undo");

    await type(commands.shift());
    await until("the failure", () => / n1 sees n2 failed/.test(demo.stdout));
    const why = await run(["sh", "-c", commands.shift() ?? ""], { env });
    assert.match(why.stdout, /The agent of n2 has crashed/);
    await press("forget");
    assert.deepEqual(commands, []);
  },
);

Deno.test("the demo refuses a word that it does not know", async () => {
  const { code, stdout, stderr } = await run([...DEMO, "3", "-seconds", "1"]);
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /^Unknown argument "3"\nDid you mean --nodes 3\?\n/);
});

Deno.test("the demo explains its flags", async () => {
  const { code, stderr } = await run([...DEMO, "--nodes=0"]);
  assert.equal(code, 1);
  assert.match(
    stderr,
    /^The number of nodes must be 1 to 100\nUsage: deno task demo \[options\]\n/,
  );
});

Deno.test("serfCommand() is the executable when there is one, else the source", () => {
  const file = Deno.makeTempFileSync();
  try {
    assert.deepEqual(serfCommand(file), [file]);
  } finally {
    Deno.removeSync(file);
  }
  assert.deepEqual(serfCommand(file).slice(0, 2), [Deno.execPath(), "run"]);
  assert.equal(serfCommand("/")[0], Deno.execPath(), "a directory is none");
});

Deno.test({
  name: "DemoCluster.poll() goes on while an agent hangs",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using cluster = new DemoCluster({ count: 2 });
    await cluster.start();
    const [working, hung] = cluster.slots as [Slot, Slot];
    hung.process?.kill("SIGSTOP");
    await cluster.poll();
    assert.equal(hung.view, undefined);
    hung.process?.kill("SIGCONT");
    await until("both answer", async () => {
      await cluster.poll();
      return working.view !== undefined && hung.view !== undefined;
    });
  },
});

Deno.test("DemoCluster.stop() ends the others when one does not start", async () => {
  const cluster = new DemoCluster({
    count: 3,
    extraFlags: (name) => name === "n3" ? ["-profile=moon"] : [],
  });
  let pids: number[] = [];
  try {
    await assert.rejects(cluster.start(), {
      message: /^An agent did not start:\n==> Unknown profile: moon/,
    });
    pids = cluster.pids;
    assert.ok(pids.length > 0);
  } finally {
    await cluster.stop();
  }
  assert.deepEqual(pids.filter(isRunning), []);
  assert.deepEqual(cluster.pids, []);
});

Deno.test(
  "DemoCluster.launch() starts an agent again that has joined too late",
  {
    ignore: Deno.build.os === "windows",
  },
  async () => {
    const cluster = new DemoCluster({ count: 2 });
    try {
      const [first, second] = cluster.slots as [Slot, Slot];
      await cluster.launch(first);
      first.process?.kill("SIGSTOP");
      const launching = cluster.launch(second);
      const [, late] = cluster.pids;
      assert.ok(late !== undefined);
      await until("another start", () => {
        const [, pid] = cluster.pids;
        return pid !== undefined && pid !== late;
      });
      first.process?.kill("SIGCONT");
      await launching;
      await until("calm", async () => {
        await cluster.poll();
        return isCalm(cluster);
      });
    } finally {
      await cluster.stop();
    }
  },
);

Deno.test("DemoCluster.launch() starts an agent again whose contact has closed the connection", async () => {
  await using cluster = new DemoCluster({ count: 2 });
  const [first, second] = cluster.slots as [Slot, Slot];
  await cluster.launch(first);
  const { gossipAddress } = first;
  using contact = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  first.gossipAddress = `127.0.0.1:${contact.addr.port}`;
  const launching = cluster.launch(second);
  first.gossipAddress = gossipAddress;
  using connection = await contact.accept();
  await connection.closeWrite();
  await launching;
  assert.notEqual(second.process, undefined);
});

Deno.test("pause() does not outlast the signal", async () => {
  const stop = new AbortController();
  const waiting = pause(1e9, stop.signal);
  stop.abort();
  await waiting;
  await pause(1e9, stop.signal);
});
