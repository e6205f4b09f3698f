/**
 * An upgrade from each release and the way back, with data. One agent lives on in the same
 * files, as the release, as the program under test, and as the release again; each is
 * killed, so that nothing is tidied up for the next. The paths are relative, and those of
 * directories lead through a link.
 */

import assert from "node:assert/strict";
import { SerfProcess } from "../tools/process.ts";
import { until } from "../tools/until.ts";
import { lacksAbility } from "../tools/programs.ts";
import { PortSource } from "../tools/e2e/ports.ts";
import { SERF } from "../tools/serf.ts";
import {
  hasRelease,
  type Program,
  ReleasedProgram,
  RELEASES,
} from "./releases.ts";

/** The files that an agent lives in, and the calls that a life consists of. */
class Home implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "serf_upgrade_" });
  readonly #ports = new PortSource();
  readonly #rpc = this.#ports.take("127.0.0.1").text;
  readonly #config = `${this.folder}/agent.json`;
  #command: Program = SERF;
  #agent: SerfProcess | undefined;

  /** @param isFirst whether it is the first release, which has no event log and no pushed files */
  constructor(isFirst: boolean) {
    const { folder } = this;
    const key = crypto.getRandomValues(new Uint8Array(32)).toBase64();
    Deno.writeTextFileSync(`${folder}/keyring`, JSON.stringify([key]));
    Deno.writeTextFileSync(`${folder}/heard`, "");
    Deno.symlinkSync(".", `${folder}/link`);
    const script = `echo $SERF_USER_EVENT >> ${folder}/heard`;
    const settings = {
      node_name: "a",
      bind: this.#ports.take("127.0.0.1").text,
      rpc_addr: this.#rpc,
      snapshot_path: "snapshot",
      tags_file: "tags",
      keyring_file: "keyring",
      ...(isFirst ? { event_handlers: [`user=${script}`] } : {
        event_log: "link/events",
        bodies_dir: "link/bodies",
        bodies_port: this.#ports.take("127.0.0.1").port,
        event_handlers: [{ filter: "user", script, resume: "heard" }],
      }),
    };
    Deno.writeTextFileSync(this.#config, JSON.stringify(settings));
  }

  /** Kills the agent, if one runs, and starts the next. */
  async start(command: Program): Promise<void> {
    await this.#kill();
    this.#command = command;
    this.#agent = new SerfProcess(["agent", `-config-file=${this.#config}`], {
      program: command,
      cwd: this.folder,
    });
    await until("the agent answers", async () => {
      const { success } = await this.#run("info");
      return success;
    });
  }

  async #run(...args: readonly string[]): Promise<Deno.CommandOutput> {
    const [program, ...before] = this.#command;
    return await new Deno.Command(program, {
      args: [...before, ...args],
      env: { SERF_RPC_ADDR: this.#rpc, NO_COLOR: "1" },
    }).output();
  }

  /** Runs a command of the program that the agent is, and returns what it prints. */
  async call(...args: readonly string[]): Promise<string> {
    const { success, stdout, stderr } = await this.#run(...args);
    const [out, err] = [stdout, stderr].map((bytes) =>
      new TextDecoder().decode(bytes)
    );
    assert.ok(success, `${args.join(" ")}: ${out}${err}`);
    return out ?? "";
  }

  /**
   * The events that scripts were run for, without those of pushed files. An event may come
   * again if the agent was killed right after its script.
   */
  heard(): string[] {
    const text = Deno.readTextFileSync(`${this.folder}/heard`);
    const events = text.split("\n").filter((name) => /^e\d$/.test(name));
    return [...new Set(events)];
  }

  async #kill(): Promise<void> {
    await this.#agent?.kill();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kill();
    this.#ports[Symbol.dispose]();
    Deno.removeSync(this.folder, { recursive: true });
  }
}

for (const release of RELEASES) {
  const isFirst = release === RELEASES[0];
  const isKnown = await hasRelease(release);
  Deno.test({
    name: `an upgrade from ${release}, and the way back`,
    ignore: lacksAbility("the history of the repository", isKnown),
    async fn() {
      await using released = await ReleasedProgram.of(release);
      const old = released.program;
      await using home = new Home(isFirst);
      const keys: string[] = [];
      for (const [life, command] of [old, SERF, old].entries()) {
        await home.start(command);
        // What the lives before have left.
        const tags = await home.call("members", "-detailed");
        for (let n = 0; n < life; n++) assert.match(tags, RegExp(`t${n}=x`));
        const list = await home.call("keys", "-list");
        for (const key of keys) assert.ok(list.includes(key));
        const events = Array.from({ length: life }, (_, n) => `e${n}`);
        assert.deepEqual(home.heard(), events);
        if (!isFirst) {
          const log = await home.call("events", "-since=1h");
          for (const name of events) assert.match(log, RegExp(name));
        }
        if (!isFirst && life > 0) {
          const status = await home.call("config", "status");
          assert.match(status, /app/);
        }
        // What this life adds.
        const key = crypto.getRandomValues(new Uint8Array(16)).toBase64();
        await home.call("keys", `-install=${key}`);
        await home.call("keys", `-use=${key}`);
        keys.push(key);
        await home.call("tags", `-set=t${life}=x`);
        // 0.2.1 refuses a second change of a tags file that it has created.
        if (life > 0) await home.call("tags", `-set=again=${life}`);
        if (!isFirst) {
          Deno.writeTextFileSync(`${home.folder}/app.conf`, `life ${life}`);
          await home.call("config", "push", "app", `${home.folder}/app.conf`);
        }
        await home.call("event", "-coalesce=false", `e${life}`);
        await until("the event", () => home.heard().length > life);
      }
    },
  });
}
