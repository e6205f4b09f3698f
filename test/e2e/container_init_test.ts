/**
 * An agent that is process 1 of a process namespace, as in a container.
 *
 * Needs Linux and the right to create namespaces; skipped elsewhere.
 */

import assert from "node:assert/strict";
import { lacks, lacksAbility } from "../tools/programs.ts";
import { tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { SERF, SERF_FILE } from "../tools/serf.ts";
import { lacksSingleFile, unpacksItself } from "../tools/single_file.ts";
import { until } from "../tools/until.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { runCli } from "../tools/e2e/programs.ts";

const UNSHARE = ["--pid", "--fork", "--kill-child", "--mount-proc"];

function canMakeProcessNamespaces(): boolean {
  try {
    return new Deno.Command("unshare", {
      args: [...UNSHARE, "true"],
      stdout: "null",
      stderr: "null",
    }).outputSync().success;
  } catch {
    return false;
  }
}

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly state: string;
}

/** All processes of this machine. */
function processes(): Process[] {
  return [...Deno.readDirSync("/proc")].flatMap(({ name }) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const stat = Deno.readTextFileSync(`/proc/${name}/stat`);
      const [state = "", parent] = stat.slice(stat.lastIndexOf(")") + 2)
        .split(" ");
      return [{ pid: Number(name), parent: Number(parent), state }];
    } catch {
      return []; // It has ended in the meantime.
    }
  });
}

const ignore = Deno.build.os !== "linux" || lacks("unshare") ||
  lacksAbility(
    "the right to make process namespaces",
    canMakeProcessNamespaces(),
  );

Deno.test({
  name:
    "an agent as process 1 reaps orphans and lets other processes end gracefully",
  ignore,
  async fn(t) {
    using folder = tempFolder();
    const { path } = folder;
    const [gossip, rpc] = [freeAddress(), freeAddress()];
    await using init = new SerfProcess([
      ...["agent", "-node=one", `-bind=${gossip.text}`],
      `-rpc-addr=${rpc.text}`,
      // The shell ends before its jobs, which become children of process 1.
      "-event-handler=user:orphans=" +
      `for i in 1 2 3 4 5; do (until [ -e ${path}/seen ]; do sleep 0.1; ` +
      "done) >/dev/null 2>&1 & done",
      "-event-handler=query:ask=sleep 0.1; echo answered",
      `-event-handler=user:worker=(trap 'echo bye > ${path}/bye; exit' ` +
      `TERM; echo up > ${path}/up; while :; do sleep 0.1; done) ` +
      ">/dev/null 2>&1 &",
    ], { program: ["unshare", ...UNSHARE, ...SERF] });
    const cli = (command: string, ...args: string[]) =>
      runCli("ours", [command, `-rpc-addr=${rpc.text}`, ...args]);
    await init.says("Log data will now stream");
    const agent = processes().find(({ parent }) => parent === init.pid)?.pid;
    assert.ok(agent !== undefined);
    const children = () => processes().filter(({ parent }) => parent === agent);

    await t.step("orphans leave nothing behind", async () => {
      assert.equal((await cli("event", "orphans")).code, 0);
      await until("orphans came", () => children().length >= 5);
      folder.write("seen", "");
      await until("orphans are gone", () => children().length === 0);
    });
    await t.step("scripts still have their exit status", async () => {
      for (let i = 0; i < 3; i++) {
        const said = await cli("query", "-timeout=60s", "ask");
        assert.match(said.stdout, /Response from 'one': answered/);
      }
      assert.doesNotMatch(init.stdout, /Error invoking/);
    });
    await t.step("at its end the others are asked to end", async () => {
      assert.equal((await cli("event", "worker")).code, 0);
      await until("the worker works", () => exists(folder.at("up")));
      Deno.kill(agent, "SIGINT");
      assert.equal((await init.ended()).code, 0);
      assert.equal(folder.read("bye"), "bye\n");
    });
  },
});

Deno.test({
  name: "SIGTERM ends an agent that is still starting as process 1",
  ignore: ignore || lacksSingleFile(),
  async fn() {
    using cache = tempFolder();
    // It never answers, so the agent keeps starting.
    using seed = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const moments: Record<string, (pid: number, output: string) => boolean> = {
      ...unpacksItself() && {
        "while it unpacks": () => [...Deno.readDirSync(cache.path)].length > 0,
        "when the runtime begins": (pid: number) =>
          Deno.readLinkSync(`/proc/${pid}/exe`).startsWith(cache.path),
      },
      "while it joins": (_, output) => output.includes("Joining cluster"),
    };
    for (const [moment, hasCome] of Object.entries(moments)) {
      await using init = new SerfProcess([
        ...["agent", `-bind=${freeAddress().text}`],
        `-rpc-addr=${freeAddress().text}`,
        `-join=127.0.0.1:${seed.addr.port}`,
      ], {
        program: ["unshare", ...UNSHARE, ...SERF_FILE],
        env: { SERF_CACHE_DIR: cache.path },
      });
      const find = () =>
        processes().find(({ parent }) => parent === init.pid)?.pid;
      await until("process 1", () => find() !== undefined);
      const pid = find() as number;
      await until(moment, () => hasCome(pid, init.stdout));
      Deno.kill(pid, "SIGTERM");
      assert.equal((await init.ended()).code, 143, moment);
    }
  },
});

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch {
    return false;
  }
}
