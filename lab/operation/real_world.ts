/**
 * Real processes in network namespaces. Must run inside `test/tools/network/sandbox.ts`, whose end
 * removes everything.
 *
 * The program `site` is a script that hands its call to this process, so that a site has the same
 * handlers and checks in both worlds.
 */

import { dirname } from "node:path";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import { SmallDisk } from "../../test/tools/faults/small_disk.ts";
import type { Namespace } from "../../test/tools/network/namespace.ts";
import { Network } from "../../test/tools/network/network.ts";
import { Process } from "../../test/tools/process.ts";
import { mustRun } from "../../test/tools/run.ts";
import { pause } from "../../test/tools/until.ts";
import type { Program } from "../../test/tools/virtual/machine.ts";
import { hostOf, type Name, SUBNET } from "./names.ts";
import { REAL_FOLDER } from "./settings.ts";
import { watchStalls } from "./stalls.ts";
import type {
  Host,
  HostProcess,
  Server,
  StartOptions,
  Version,
  World,
} from "./world.ts";

const DISK_KIB = 512;
const PROGRAM_PORT = 7_999;
/** It sends its arguments and its input, and gets its exit code and its output. */
const PROGRAM_SCRIPT = `#!/bin/bash
exec 3<> /dev/tcp/127.0.0.1/${PROGRAM_PORT}
printf '%s\\n%s\\0' "$*" "$(cat)" >&3
read -r code <&3 || kill -KILL $$
cat <&3
exit "$code"
`;

export interface RealOptions {
  /** The command line of each version. */
  readonly programs: Readonly<Record<Version, readonly string[]>>;
  /** The machines whose clocks will be set. They need the program `faketime`. */
  readonly wrongClocks: readonly Name[];
  /** Gets the output of each agent and of HAProxy. It must exist. */
  readonly logFolder: string;
}

export class RealWorld implements World {
  readonly hasHaproxy = true;
  readonly sockets = Deno;
  readonly nowMs = Date.now;
  readonly pause = pause;
  readonly watchStalls = watchStalls;
  readonly #network = new Network({ subnet: SUBNET, hasObserver: true });

  constructor(private readonly options: RealOptions) {
    const bin = `${REAL_FOLDER}/bin`;
    Deno.mkdirSync(bin, { recursive: true });
    Deno.writeTextFileSync(`${bin}/site`, PROGRAM_SCRIPT, { mode: 0o755 });
    Deno.env.set("PATH", `${bin}:${Deno.env.get("PATH")}`);
    Deno.env.set("TMPDIR", REAL_FOLDER);
  }

  randomKey(): string {
    return crypto.getRandomValues(new Uint8Array(32)).toBase64();
  }

  /** Every release leaves on SIGINT, and we do not know which one the old program is. */
  restartSignalOf(version: Version): Deno.Signal {
    return version === "new" ? "SIGSTKFLT" : "SIGINT";
  }

  addHost(name: Name, program: Program): Host {
    const namespace = this.#network.add(name, { host: hostOf(name) });
    return new RealHost(name, namespace, program, this.options);
  }

  cut(side: readonly Name[], ports?: readonly number[]): () => void {
    const matches = ports &&
      ["sport", "dport"].map((end) =>
        `meta l4proto { tcp, udp } th ${end} { ${ports} }`
      );
    return this.#network.cut(side, matches);
  }
}

class RealHost implements Host {
  readonly #disk = SmallDisk.make(DISK_KIB);
  readonly disk = this.#disk.path;
  readonly folder: string;
  /** The variables of all programs here. */
  readonly #env: Readonly<Record<string, string>> = {};
  /** The connections of the runs of `site`. */
  readonly #calls = new Set<Deno.Conn>();

  constructor(
    name: Name,
    private readonly namespace: Namespace,
    program: Program,
    private readonly options: RealOptions,
  ) {
    this.folder = `${REAL_FOLDER}/${name}`;
    if (options.wrongClocks.includes(name)) {
      this.setClockError(0);
      const find = ["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"];
      this.#env = {
        LD_PRELOAD: mustRun(find).trim(),
        FAKETIME_TIMESTAMP_FILE: `${this.folder}/clock`,
        FAKETIME_CACHE_DURATION: "1",
        FAKETIME_DONT_FAKE_MONOTONIC: "1",
      };
    }
    this.#serveProgram(program).catch(reportError);
  }

  read(path: string): string | undefined {
    try {
      return Deno.readTextFileSync(path);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      throw error;
    }
  }

  write(path: string, text: string): void {
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeTextFileSync(`${path}.new`, text, { mode: 0o600 });
    Deno.renameSync(`${path}.new`, path);
  }

  emptyDirectory(path: string): void {
    Deno.mkdirSync(path, { recursive: true });
    for (const { name } of Deno.readDirSync(path)) {
      Deno.removeSync(`${path}/${name}`, { recursive: true });
    }
  }

  setDiskFull(isFull: boolean): void {
    if (isFull) this.#disk.fill();
    else this.#disk.free();
  }

  misread(): never {
    throw new Error("Cannot fail a single read, except in virtual time");
  }

  setClockError(seconds: number): void {
    this.write(`${this.folder}/clock`, `${seconds < 0 ? "" : "+"}${seconds}`);
  }

  startSerf(
    version: Version,
    args: readonly string[],
    options?: StartOptions,
  ): HostProcess {
    return this.#start([...this.options.programs[version], ...args], options);
  }

  startHaproxy(configPath: string): HostProcess {
    return this.#start(["haproxy", "-f", configPath], { log: "haproxy" });
  }

  #start(
    command: readonly string[],
    { env, log }: StartOptions = {},
  ): HostProcess {
    const process = new Process(command, {
      through: this.namespace.enter,
      env: { ...this.#env, ...env },
      ...(log && { logFile: `${this.options.logFolder}/${log}.log` }),
    });
    const end = async () => {
      const { code } = await process.exited;
      if (log === undefined) await process.ended();
      return { code, output: process.stdout + process.stderr };
    };
    return {
      ended: end(),
      printed: () => process.stdout,
      signal: (signal) => process.signal(signal),
      limit() {
        throw new Error("Cannot cause a shortage, except in virtual time");
      },
    };
  }

  killPrograms(): void {
    for (const call of this.#calls) this.#endCall(call);
  }

  serveHttp(port: number, statusOf: (path: string) => Promise<number>): Server {
    const abort = new AbortController();
    const server = this.namespace.listen(() =>
      Deno.serve(
        { port, signal: abort.signal, onListen() {} },
        async ({ url }) =>
          new Response(null, { status: await statusOf(new URL(url).pathname) }),
      )
    );
    return {
      async stop(isGraceful): Promise<void> {
        if (isGraceful) await server.shutdown();
        else abort.abort();
        await server.finished;
      },
    };
  }

  async #serveProgram(program: Program): Promise<void> {
    const at = { hostname: "127.0.0.1", port: PROGRAM_PORT };
    for await (const call of this.namespace.listen(() => Deno.listen(at))) {
      this.#calls.add(call);
      this.#answer(call, program).catch(reportError);
    }
  }

  async #answer(call: Deno.Conn, program: Program): Promise<void> {
    const buffer = new Uint8Array(4_096);
    const read = () => call.read(buffer).catch(() => null);
    let request = "";
    while (!request.endsWith("\0")) {
      const size = await read();
      if (size === null) return this.#endCall(call);
      request += utf8Text(buffer.subarray(0, size));
    }
    // The script sends nothing more, so this read ends when it is killed.
    read().then(() => this.#endCall(call)).catch(reportError);
    const [line = "", ...input] = request.slice(0, -1).split("\n");
    const { code, output = "" } = await program({
      args: line.split(" "),
      env: {},
      input: input.join("\n"),
      pause: (ms) =>
        new Promise((wake) =>
          setTimeout(() => this.#calls.has(call) && wake(), ms)
        ),
    });
    await call.write(utf8Bytes(`${code}\n${output}`)).catch(() => {});
    this.#endCall(call);
  }

  #endCall(call: Deno.Conn): void {
    if (this.#calls.delete(call)) call.close();
  }
}
