/** `serf reload`: what it prints, and what it does if the agent cannot be asked. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { RpcErrorText, type RpcReloadReport } from "../../lib/rpc/protocol.ts";
import { NOBODY, serf } from "../tools/command.ts";
import { until } from "../tools/until.ts";
import { FakeTarget } from "../tools/fake_agent.ts";

async function reload(
  onReload: () => Promise<RpcReloadReport>,
  args: readonly string[] = [],
  authKey = "",
): Promise<{ code: number; stdout: string }> {
  const agent = new FakeTarget({ onReload });
  const options = { agent, authKey };
  const { code, stdout } = await serf(["reload", ...args], options);
  return { code, stdout };
}

/** A shell that looks like another program, and counts its signals. */
class NamedShell implements AsyncDisposable {
  readonly #folder: string;
  readonly #shell: Deno.ChildProcess;

  private constructor(folder: string, shell: Deno.ChildProcess) {
    this.#folder = folder;
    this.#shell = shell;
  }

  /** @param script is its first argument */
  static async start(name: string, script: string): Promise<NamedShell> {
    const folder = await Deno.makeTempDir({ prefix: "serf_reload_" });
    await Deno.symlink("/bin/sh", `${folder}/${name}`);
    await Deno.writeTextFile(
      `${folder}/${script}`,
      "trap 'echo >> signals' HUP; : > signals; while :; do sleep 0.05; done\n",
    );
    const shell = new Deno.Command(`${folder}/${name}`, {
      args: [script],
      cwd: folder,
    }).spawn();
    const named = new NamedShell(folder, shell);
    await until("the trap", () => existsSync(`${folder}/signals`));
    return named;
  }

  get pid(): number {
    return this.#shell.pid;
  }

  signals(): number {
    return Deno.readTextFileSync(`${this.#folder}/signals`).length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#shell.kill("SIGKILL");
    await this.#shell.status;
    await Deno.remove(this.#folder, { recursive: true });
  }
}

const CHECK_ADVICE =
  "Before the restart, run 'serf agent -check' with the agent's flags. As root, add -user=USER with the agent's user\n";
const ACCESS = "Restart the agent: rpc_addr affects access to this agent";
const NOTHING: RpcReloadReport = { changed: [], needRestart: [], problems: [] };

Deno.test("serf reload says what has changed, what needs a restart, and what failed", async () => {
  for (
    const [report, code, text] of [
      [{}, 0, "Reloaded. Nothing has changed\n"],
      [
        { changed: ["tags", "tokens_file"], needRestart: ["profile"] },
        0,
        "Reloaded. Changed: tags, tokens_file\nUsed only after a restart: profile\n" +
        CHECK_ADVICE,
      ],
      [
        { warnings: ["'x' is ignored"] },
        0,
        "Reloaded. Nothing has changed\nWarning: 'x' is ignored\n",
      ],
      [
        { needRestart: ["profile", "rpc_addr"], problems: [ACCESS] },
        1,
        `Error reloading: ${ACCESS}\nUsed only after a restart: profile\n${CHECK_ADVICE}`,
      ],
    ] as const
  ) {
    const answer = () => Promise.resolve({ ...NOTHING, ...report });
    assert.deepEqual(await reload(answer), { code, stdout: text });
    const { stdout } = await reload(answer, ["-format=json"]);
    const { changed, needRestart, problems, warnings }: RpcReloadReport = {
      ...NOTHING,
      ...report,
    };
    assert.deepEqual(JSON.parse(stdout), {
      changed,
      need_restart: needRestart,
      ...(warnings !== undefined && { warnings }),
      ...(problems.length > 0 && { error: problems.join(". ") }),
    });
  }
  const broken = () => Promise.reject(new Error("Error decoding 'x': EOF"));
  assert.deepEqual(await reload(broken, ["-pid=999999999"]), {
    code: 1,
    stdout: "Error reloading: Error decoding 'x': EOF\n",
  });
});

Deno.test("serf reload -pid sends a signal if the agent cannot be asked", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using agent = await NamedShell.start("serf", "agent");
  await using other = await NamedShell.start("serf", "monitor");
  const hasSignals = (count: number) =>
    until(`signal ${count}`, () => agent.signals() === count);
  const answer = () => Promise.resolve(NOTHING);
  const pid = `-pid=${agent.pid}`;
  const told = await reload(answer, [pid], "secret");
  assert.equal(told.code, 0, told.stdout);
  assert.match(told.stdout, /^The agent cannot be asked: Authentication req/);
  await hasSignals(1);
  assert.equal((await serf(["reload", pid], { agent: NOBODY })).code, 0);
  await hasSignals(2);
  const joins = () => Promise.reject(new Error(RpcErrorText.stillJoining));
  assert.equal((await reload(joins, [pid])).code, 0);
  await hasSignals(3);
  assert.equal(
    (await reload(answer, [pid])).stdout.split(".")[0],
    "Reloaded",
  );
  assert.equal((await reload(answer, ["-pid=-1"])).code, 1);
  for (
    const [wrongPid, why] of [
      [999999999, "No such process"],
      [other.pid, "It is 'serf', not an agent"],
      [Deno.pid, "It is 'deno', not an agent"],
    ] as const
  ) {
    assert.deepEqual(await reload(answer, [`-pid=${wrongPid}`], "secret"), {
      code: 1,
      stdout:
        `Error reloading: Authentication required; SIGHUP to ${wrongPid}: ${why}\n`,
    });
  }
  assert.deepEqual([agent.signals(), other.signals()], [3, 0]);
});
