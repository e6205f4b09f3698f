/** An agent that grows old: its process, its files, and what they cost. */

import { createHash } from "node:crypto";
import { cpSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { V8_FLAGS } from "../../../build/v8_flags.ts";
import type { RpcClient } from "../../../lib/api/rpc_client.ts";
import { STORED_FILES_MAX } from "../../../lib/parts/pushed_files/limits.ts";
import { type Folder, tempFolder } from "../../../test/tools/folder.ts";
import { connectTo, SerfProcess } from "../../../test/tools/process.ts";
import { ROOT } from "../../../test/tools/run.ts";
import { until, untilTrue } from "../../../test/tools/until.ts";
import { cpuSecondsOf } from "../../bench/footprint.ts";

/** It runs from source, because an executable cannot load the probe. */
const PROGRAM = [
  ...[Deno.execPath(), "run", "--quiet", "-A", `${V8_FLAGS},--expose-gc`],
  ...[`--config=${ROOT}/deno.json`],
  ...[`--preload=${import.meta.dirname}/heap_probe.ts`, `${ROOT}/main.ts`],
];
const IN_EMPTY_NETWORK = [
  ...["unshare", "--net", "sh", "-c"],
  ...['ip link set lo up && exec "$@"', "sh"],
];
/** The address of the first agent. */
const SEED = "127.0.0.1:7010";
/** The time of a restart is the lowest of so many, because other work only adds to it. */
const RESTARTS = 3;
/** On a fast machine, members come and go faster than gossip, so the queues may be full. */
const DRAIN_MS_MAX = 600_000;
/** The directory of all that the agent stores, and those in there. */
const STATE = "state";
const EVENT_LOG = "events";
const BODIES = "bodies";

export const EVENT_LOG_MIB = 1;
export const SMALL_FILE_BYTES = 600;

/** What is on an agent's disk. */
export interface Stored {
  /** Without the event log, which grows until it is full. */
  readonly files: number;
  readonly bytes: number;
  readonly eventLogBytes: number;
}

export class AgingAgent implements AsyncDisposable {
  readonly name: string;
  readonly gossip: Deno.NetAddr;
  readonly url: string;
  readonly rpcAddress: string;
  readonly #folder = tempFolder();
  readonly #heaps: number[] = [];
  #process: SerfProcess | undefined;
  #rpc: RpcClient | undefined;

  /** @param number from 1 */
  constructor(number: number) {
    const port = 7_000 + 10 * number;
    this.name = `agent${number}`;
    this.gossip = { transport: "tcp", hostname: "127.0.0.1", port };
    this.rpcAddress = `127.0.0.1:${port + 2}`;
    this.url = `http://127.0.0.1:${port + 3}`;
    Deno.mkdirSync(this.#folder.at(STATE));
  }

  /** Before the start, writes as many small files into `bodies_dir` as it may have. */
  fillStore(): void {
    for (let i = 0; i < STORED_FILES_MAX; i++) {
      const body = `earlier ${i}`.padStart(SMALL_FILE_BYTES);
      const sha256 = createHash("sha256").update(body).digest("hex");
      this.#folder.write(`${STATE}/${BODIES}/${sha256}`, body);
    }
  }

  /** @param plugins in addition to those that only write files into its own directory */
  async start(plugins: readonly object[] = []): Promise<void> {
    this.#process = this.#spawn(this.#folder.path, plugins);
    await this.#process.ready();
    this.#rpc = await connectTo(this.rpcAddress);
  }

  get rpc(): RpcClient {
    if (this.#rpc === undefined) throw new Error(`${this.name} does not run`);
    return this.#rpc;
  }

  /** The end of its output. */
  get lastOutput(): string {
    const { stdout = "", stderr = "" } = this.#process ?? {};
    return (stdout + stderr).slice(-2_000);
  }

  /** Waits until it has gossiped all intents, events and queries. */
  async sendsAll(): Promise<void> {
    await untilTrue(`the queues of ${this.name} are empty`, async () => {
      const serf = (await this.rpc.stats()).get("serf");
      const depths = ["intent_queue", "event_queue", "query_queue"]
        .map((name) => serf?.get(name));
      return depths.every((depth) => depth === "0") || depths;
    }, { everyMs: 50, withinMs: DRAIN_MS_MAX });
  }

  /** The size of its heap without garbage. */
  async heapBytes(): Promise<number> {
    this.#process?.signal("SIGWINCH");
    await until(`${this.name} prints its heap`, () => this.#heaps.length > 0);
    return this.#heaps.pop() as number;
  }

  stored(): Stored {
    const stored = { files: 0, bytes: 0, eventLogBytes: 0 };
    this.#forEachFile((path, size) => {
      if (path.startsWith(`${STATE}/${EVENT_LOG}/`)) {
        stored.eventLogBytes += size;
      } else {
        stored.files++;
        stored.bytes += size;
      }
    });
    return stored;
  }

  /** Copies the files that it has now. */
  copyFiles(): Folder {
    const copy = tempFolder();
    this.#forEachFile((path) => {
      Deno.mkdirSync(dirname(copy.at(path)), { recursive: true });
      Deno.copyFileSync(this.#folder.at(path), copy.at(path));
    });
    return copy;
  }

  /**
   * The processor time of a start with each set of files, ms. The sets take turns, so that they meet
   * the same load. A twin starts in a network of its own, so the agent itself keeps its heap.
   */
  async restartCpuMs(sets: readonly Folder[]): Promise<number[]> {
    const lowest = sets.map(() => Infinity);
    for (let round = 0; round < RESTARTS; round++) {
      for (const [i, files] of sets.entries()) {
        using copy = tempFolder();
        cpSync(files.path, copy.path, { recursive: true });
        await using twin = this.#spawn(copy.path, [], IN_EMPTY_NETWORK);
        await twin.ready();
        lowest[i] = Math.min(
          lowest[i] ?? Infinity,
          1_000 * cpuSecondsOf(twin.pid),
        );
      }
    }
    return lowest;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#rpc?.close();
    await this.#process?.kill();
    this.#folder[Symbol.dispose]();
  }

  /** Calls `visit` with each stored file. It skips a file that the agent deletes meanwhile. */
  #forEachFile(visit: (path: string, size: number) => void): void {
    const options = { recursive: true, encoding: "utf8" } as const;
    for (const name of readdirSync(this.#folder.at(STATE), options)) {
      const path = `${STATE}/${name}`;
      try {
        const { isFile, size } = Deno.statSync(this.#folder.at(path));
        if (isFile) visit(path, size);
      } catch (error) {
        if (!(error instanceof Deno.errors.NotFound)) throw error;
      }
    }
  }

  #spawn(
    folder: string,
    plugins: readonly object[],
    through: readonly string[] = [],
  ): SerfProcess {
    const config = `${folder}/agent.json`;
    const settings = this.#settings(`${folder}/${STATE}`, plugins);
    Deno.writeTextFileSync(config, JSON.stringify(settings));
    return new SerfProcess(["agent", `-config-file=${config}`], {
      program: PROGRAM,
      through,
      onLine: (line) => {
        const [, bytes] = /^heap bytes: (\d+)$/.exec(line) ?? [];
        if (bytes !== undefined) this.#heaps.push(Number(bytes));
      },
    });
  }

  #settings(state: string, plugins: readonly object[]): object {
    Deno.writeTextFileSync(`${state}/hosts`, "", { append: true });
    return {
      node_name: this.name,
      bind: `${this.gossip.hostname}:${this.gossip.port}`,
      rpc_addr: this.rpcAddress,
      http_addr: new URL(this.url).host,
      retry_join: [SEED],
      retry_interval: "1s",
      // What an agent remembers for a day or for minutes, it forgets within the run.
      reconnect_timeout: "2s",
      tombstone_timeout: "2s",
      views: { wait_min: "10ms", wait_max: "50ms", hold: "2s" },
      snapshot_path: `${state}/snapshot`,
      bodies_dir: `${state}/${BODIES}`,
      event_log: `${state}/${EVENT_LOG}`,
      event_log_mib: EVENT_LOG_MIB,
      event_handlers: [
        "member-failed,query=echo fine",
        { filter: "user", script: "cat > /dev/null", resume: "all" },
      ],
      checks: [{ name: "self", http: `${this.url}/healthz`, interval: "1s" }],
      plugins: [
        { use: "hosts", file: `${state}/hosts` },
        { use: "config-sync", config: "app", file: `${state}/app.conf` },
        ...plugins,
      ],
    };
  }
}
