/**
 * `serf query -results` with real agents and scripts: each thing that can happen to a query is
 * told from the others, first among our agents and then beside HashiCorp's. Simulations with lost
 * packets have the engines of other releases.
 */

import assert from "node:assert/strict";
import type { MemberResultJson } from "../../lib/mod.ts";
import { SerfEngine } from "../../lib/serf/engine.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";
import {
  outputOf,
  prints,
  ResultCluster,
} from "../serf/query/result_cluster.ts";
import { hasRelease, LAST_RELEASE, ReleasedProgram } from "./releases.ts";

/** The last release without results. It answers as HashiCorp's agent does, which cannot be simulated. */
const RELEASE = "276e419";
const ignore = !await hasRelease(RELEASE);

const SEQUENCE = Array.from({ length: 12_000 }, (_, i) => `${i + 1}\n`).join(
  "",
);

/** @param runs a file that gets a line for each run of `restart` */
function handlers(runs: string): string[] {
  return [
    "query:version=echo 1.2",
    `query:restart=echo $SERF_SELF_NAME >> ${runs}; ` +
    "[ $SERF_SELF_NAME != b ] || { echo unit not found >&2; exit 5; }",
    "query:warn=echo old flag >&2; echo 7",
    "query:size=wc -c | tr -d ' '",
    "query:long=seq 12000",
    "query:endless=seq 20000",
    "query:slow=sleep 2; echo done",
    "query:missing=/no/such/script",
  ].map((handler) => `-event-handler=${handler}`);
}

async function ask(
  agent: Agent,
  ...args: string[]
): Promise<{ code: number; results: MemberResultJson[] }> {
  const { code, stdout } = await agent.command("ours", "query", [
    "-results",
    "-format=json",
    ...args,
  ]);
  return { code, results: JSON.parse(stdout).results };
}

/** Checks the exit code, and some fields of the result of each member. */
function expect(
  { code, results }: Awaited<ReturnType<typeof ask>>,
  wantedCode: number,
  wanted: Record<string, Partial<MemberResultJson>>,
): void {
  assert.deepEqual(
    results,
    Object.entries(wanted).map(([node, fields], i) => ({
      ...results[i],
      node,
      ...fields,
    })),
  );
  assert.equal(code, wantedCode);
}

testCluster(
  "serf query -results tells what has happened where",
  async (cluster, step) => {
    const runs = cluster.writeFile("runs", "");
    const common = { profile: "local", extraArgs: handlers(runs) } as const;
    const start = (kind: Agent["kind"], name: string, join: string[]) =>
      cluster.start({ ...common, kind, name, join, tags: { role: "web" } });
    const a = await start("ours", "a", []);
    const b = await start("ours", "b", [a.gossip.text]);
    const both = (fields: Partial<MemberResultJson>) => ({
      a: fields,
      b: fields,
    });
    const FAILED = {
      state: "failed",
      exit_code: 5,
      error: "exit status 5: unit not found",
      stderr: "unit not found\n",
    } as const;
    const SILENT = {
      state: "ok",
      exit_code: 0,
      output: "",
      error: "",
    } as const;

    await step("among our agents", async () => {
      expect(await ask(a, "version"), 0, both({ ...SILENT, output: "1.2\n" }));
      expect(await ask(a, "restart"), 1, { a: SILENT, b: FAILED });
      expect(await ask(a, "-node=a", "restart"), 0, { a: SILENT });
      expect(
        await ask(a, "missing"),
        1,
        both({ state: "failed", exit_code: 127 }),
      );
      expect(
        await ask(a, "typo"),
        1,
        both({ state: "no-handler", exit_code: null }),
      );
      expect(
        await ask(a, "warn"),
        0,
        both({ output: "7\n", stderr: "old flag\n" }),
      );
      expect(
        await ask(a, "long"),
        0,
        both({ output: SEQUENCE, truncated: false }),
      );
      const endless = await ask(a, "-tag=role=^w.b$", "endless");
      expect(endless, 0, both({ state: "ok", truncated: true }));
      assert.equal(endless.results[1]?.output.length, 65_536);
      assert.ok(endless.results[1]?.output.endsWith("\n20000\n"));
      // An ordinary query ends after 1.6 s in this profile.
      expect(await ask(a, "slow"), 0, both({ state: "ok", output: "done\n" }));
      expect(await ask(a, "-timeout=1s", "-node=a", "slow"), 1, {
        a: { state: "timeout", error: "still running after 1s, and goes on" },
      });
      expect(await ask(a, "-tag=role=wbe", "version"), 1, {});
      expect(await ask(a, "-node=n9", "version"), 1, {
        n9: { state: "no-answer", error: "there is no such member" },
      });
    });

    const go = await start("hashicorp", "go", [a.gossip.text]);
    await cluster.eventually(
      "all have joined",
      async () =>
        (await a.members()).size === 3 && (await go.members()).size === 3,
    );

    await step("beside HashiCorp's agent", async () => {
      const answered = {
        state: "ok",
        exit_code: null,
        output: "1.2\n",
      } as const;
      expect(await ask(a, "-timeout=30s", "version"), 0, {
        ...both({ state: "ok" }),
        go: answered,
      });
      Deno.writeTextFileSync(runs, "");
      const unknown = { state: "unknown", exit_code: null } as const;
      expect(await ask(a, "restart"), 1, {
        a: SILENT,
        b: FAILED,
        go: unknown,
      });
      await cluster.eventually(
        "each has run once",
        () =>
          Deno.readTextFileSync(runs).split("\n").sort().join(" ") ===
          " a b go",
      );
    });

    await step(
      "a file runs there only if it would arrive unchanged",
      async () => {
        const send = (text: string) =>
          ask(
            a,
            `-file=${cluster.writeFile("job", text)}`,
            "-timeout=5s",
            "size",
          );
        const text = SEQUENCE.slice(0, 40_000).replace(/.$/s, "x");
        const longer = { state: "ok", output: "40001\n" } as const;
        expect(await send(`${text}\n`), 0, { ...both(longer), go: longer });
        expect(await send(text), 1, {
          ...both({ state: "ok", output: "40000\n" }),
          go: { state: "no-answer", output: "" },
        });
      },
    );

    await step("its RPC port refuses it, and sends no query", async () => {
      const { code, stdout } = await go.command("ours", "query", [
        "-results",
        "refused",
      ]);
      assert.equal(code, 1);
      assert.match(stdout, /not HashiCorp's.*No query was sent/);
    });

    await step(
      "members that are silent, or have failed, are named",
      async () => {
        // The retransmission requests wait for it, so it gets them all.
        go.signal("SIGSTOP");
        const silent = await ask(a, "-node=go", "-timeout=500ms", "version");
        go.signal("SIGCONT");
        expect(silent, 1, { go: { state: "no-answer" } });
        await b.process.kill();
        await cluster.eventually(
          "b has failed",
          async () => (await a.members()).get("b")?.Status === "failed",
        );
        const { code, stdout } = await a.command("ours", "query", [
          "-results",
          "-node=a",
          "-node=b",
          "version",
        ]);
        assert.equal(code, 1);
        assert.match(
          stdout,
          /^a {2}ok +\S+s {2}1\.2\nb {2}no-answer +failed since \d\d:\d\d\n1 of 2 succeeded\n$/,
        );
      },
    );
    assert.doesNotMatch(
      go.output,
      /\[(WARN|ERR)\] serf|Received event: query: _serf/,
    );
    assert.doesNotMatch(a.output, /query: refused/);
  },
  { needs: ["serf"] },
);

Deno.test(
  "with a fifth of all packets lost, members without results run once and never seem to succeed",
  { ignore },
  async () => {
    await using release = await ReleasedProgram.of(RELEASE);
    const earlier = await import(release.moduleUrl("lib/engine.ts"));
    const isEarlier = (name: string) => name >= "n4";
    const seen = new Set<string>();
    for (let seed = 1; seed <= 10; seed++) {
      const cluster = new ResultCluster(8, {
        seed,
        link: { loss: 0.2 },
        makeEngine: (config, seeds) =>
          isEarlier(config.swim.name)
            ? new earlier.SerfEngine(config, seeds)
            : new SerfEngine(config, seeds),
      });
      const fails = (name: string) => Number(name.slice(1)) % 2 === 1;
      cluster.handlerOf = (name) =>
        fails(name) ? { outcome: { state: "failed" } } : prints(name);
      for (const { node, state } of cluster.ask().results) {
        const agent = isEarlier(node) ? "earlier" : "ours";
        seen.add(`${agent} ${fails(node) ? "fails" : "succeeds"}: ${state}`);
      }
      assert.equal(new Set(cluster.runs).size, cluster.runs.length);
      assert.deepEqual(
        cluster.complaints.filter((text) => /quer/i.test(text)),
        [],
      );
    }
    // They send each packet only once, so their answer may be missing. In a few runs, their
    // ack is lost as well.
    seen.delete("earlier succeeds: no-answer");
    seen.delete("earlier fails: no-answer");
    assert.deepEqual([...seen].sort(), [
      "earlier fails: unknown",
      "earlier succeeds: ok",
      "earlier succeeds: unknown",
      "ours fails: failed",
      "ours succeeds: ok",
    ]);
  },
);

Deno.test(
  "agents of the last release get and give long outputs, also when packets are lost",
  { ignore },
  async () => {
    await using release = await ReleasedProgram.of(LAST_RELEASE);
    const earlier = await import(release.moduleUrl("lib/engine.ts"));
    for (const names of [["n0", "n1"], ["n2", "n3"]]) {
      const cluster = new ResultCluster(4, {
        seed: 1,
        link: { loss: 0.1 },
        makeEngine: (config, seeds) =>
          names.includes(config.swim.name)
            ? new earlier.SerfEngine(config, seeds)
            : new SerfEngine(config, seeds),
      });
      cluster.handlerOf = (name) => prints(outputOf(name, 60_000));
      const { results } = cluster.ask();
      assert.deepEqual(
        results.map(({ state, output }) => [state, output]),
        cluster.runs.sort().map((name) => ["ok", outputOf(name, 60_000)]),
      );
      assert.equal(results.length, 4);
      const complaints = cluster.complaints.filter((text) =>
        /quer/i.test(text)
      );
      assert.deepEqual(complaints, []);
    }
  },
);
