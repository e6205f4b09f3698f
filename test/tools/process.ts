/**
 * Programs that stay: agents of any program, other commands, and the servers around them.
 *
 * A process that is still running is killed when this program ends, even after a failure.
 */

import { POD_VARIABLES } from "../../lib/agent/providers/kubernetes.ts";
import { SERVICE_VARIABLES } from "../../lib/agent/service_notify.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { untangled } from "./e2e/console_text.ts";
import { commandOf, type Program } from "./serf.ts";
import { until } from "./until.ts";
import { endProcess } from "./process_tree.ts";

/** The last line of an agent's start. It has joined by then, if it was asked to. */
export const READY = "Log data will now stream in as it occurs:\n\n";
/** Output and the end of a process wake a waiter at once. Its state in /proc does not. */
const LOOK_INTERVAL_MS = 50;
/** Of the output, this much of the end is shown in a failure. */
const SHOWN_CHARS = 20_000;
/** Variables of the person at the keyboard, or of a service or pod, which must not steer a test. */
export const HOST_VARIABLES: readonly string[] = [
  ...["SERF_RPC_ADDR", "SERF_RPC_AUTH", "SERF_RPC_AUTH_FILE", "SERF_RPC_CA"],
  "SERF_LOCAL_CONFIG",
  ...["RUNTIME_DIRECTORY", ...SERVICE_VARIABLES, ...POD_VARIABLES],
];
/**
 * Starts HashiCorp's agent with SIGHUP ignored, as nohup does. The agent changes that when
 * it begins to listen for signals, which is a moment after it says that it runs. Before,
 * it dies of them.
 */
const DEAF_TO_SIGHUP = ["/bin/sh", "-c", 'trap "" HUP; exec "$0" "$@"'];
const APPEND_OUTPUT_TO = ["/bin/sh", "-c", 'exec "$@" >> "$0" 2>&1'];

const running = new Set<Process>();

globalThis.addEventListener("unload", () => {
  for (const process of running) process.signal("SIGKILL");
});

export interface ProcessOptions {
  /** What starts the program, such as `enter` of a machine, or `unshare` with its flags. */
  readonly through?: readonly string[];
  /** Variables on top of ours. */
  readonly env?: Readonly<Record<string, string>>;
  /** By default that of the test. */
  readonly cwd?: string;
  /** Whether its standard output is read from the start; by default true. */
  readonly isRead?: boolean;
  /** Called for each whole line of its standard output and error. */
  readonly onLine?: (line: string) => void;
  /** A file to which it appends all output. This process then reads nothing. */
  readonly logFile?: string;
}

export class Process implements AsyncDisposable {
  /** Settles when it has ended. There is no deadline, and its output may still be underway. */
  readonly exited: Promise<Deno.CommandStatus>;
  stdout = "";
  stderr = "";
  readonly #child: Deno.ChildProcess;
  readonly #onLine: ProcessOptions["onLine"];
  readonly #reads: Promise<void>[] = [];
  #openStreams = 0;
  #isOutputTaken = false;
  #status: Deno.CommandStatus | undefined;
  #change = Promise.withResolvers<void>();

  /** @throws {Deno.errors.NotFound} if the first word of the command line is no program */
  constructor(command: readonly string[], options: ProcessOptions = {}) {
    const { through = [], isRead = true, logFile } = options;
    const logging = logFile === undefined ? [] : [...APPEND_OUTPUT_TO, logFile];
    const [program = "", ...args] = [...through, ...logging, ...command];
    const inherited = Deno.env.toObject();
    for (const name of HOST_VARIABLES) delete inherited[name];
    this.#child = new Deno.Command(program, {
      args,
      clearEnv: true,
      env: { ...inherited, NO_COLOR: "1", ...options.env },
      cwd: options.cwd ?? Deno.cwd(),
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    running.add(this);
    this.#onLine = options.onLine;
    this.exited = this.#child.status.then((status) => {
      running.delete(this);
      this.#status = status;
      this.#wakeWaiters();
      return status;
    });
    this.#reads.push(this.#read("stderr"));
    if (isRead) this.readOutput();
  }

  /** Starts to read its standard output. */
  readOutput(): void {
    this.#isOutputTaken = true;
    this.#reads.push(this.#read("stdout"));
  }

  /** Closes its standard output. Only if it is not being read. */
  async closeOutput(): Promise<void> {
    this.#isOutputTaken = true;
    await this.#child.stdout.cancel();
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** How it ended; `undefined` while it runs. */
  get status(): Deno.CommandStatus | undefined {
    return this.#status;
  }

  /** Whether it has ended, and `stdout` and `stderr` are complete. */
  get isOver(): boolean {
    return this.#status !== undefined && this.#openStreams === 0;
  }

  /** Sends a signal if it is still running. */
  signal(signal: Deno.Signal): void {
    if (this.#status !== undefined) return;
    try {
      this.#child.kill(signal);
    } catch {
      // It has just ended.
    }
  }

  /** Waits for a text on standard output. Throws if the process ends first. */
  says(text: string): Promise<void> {
    return this.reaches(`'${text}'`, () => this.stdout.includes(text));
  }

  /**
   * Waits for a state of this process, and returns as soon as its output shows it.
   *
   * @throws {Error} with its output if it ends first, or takes too long
   */
  protected async reaches(what: string, isSo: () => boolean): Promise<void> {
    try {
      await this.#until(what, () => {
        if (isSo()) return true;
        if (!this.isOver) return false;
        const { code, signal } = this.#status as Deno.CommandStatus;
        throw new Error(`It ended (${signal ?? code}) without ${what}`);
      });
    } catch (cause) {
      const output = (this.stdout + this.stderr).slice(-SHOWN_CHARS);
      throw new Error(`${(cause as Error).message}:\n${output}`, { cause });
    }
  }

  /** Waits until it has ended by itself, and its output is complete. */
  async ended(): Promise<Deno.CommandStatus> {
    await this.#until("its end", () => this.#status !== undefined);
    if (this.#isOutputTaken) await Promise.all(this.#reads);
    return this.exited;
  }

  /** Sends a signal, and waits for the end. SIGKILL follows if the signal has no effect. */
  async end(signal: Deno.Signal): Promise<Deno.CommandStatus> {
    await endProcess(this.#child, signal);
    return this.exited;
  }

  /** Ends it without warning, if it still runs, and waits until it is gone. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.exited;
    if (!this.#isOutputTaken) await this.closeOutput();
    await Promise.all(this.#reads);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  #until(what: string, isSo: () => boolean): Promise<void> {
    const wakeUp = () => this.#change.promise;
    return until(what, isSo, { everyMs: LOOK_INTERVAL_MS, wakeUp });
  }

  #wakeWaiters(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  async #read(stream: "stdout" | "stderr"): Promise<void> {
    this.#openStreams++;
    const decoder = new TextDecoder();
    let partialLine = "";
    for await (const bytes of this.#child[stream]) {
      const text = decoder.decode(bytes, { stream: true });
      this[stream] += text;
      this.#wakeWaiters();
      if (this.#onLine === undefined) continue;
      const lines = (partialLine + text).split("\n");
      partialLine = lines.pop() ?? "";
      for (const line of lines) this.#onLine(line);
    }
    this[stream] += decoder.decode();
    this.#openStreams--;
    this.#wakeWaiters();
  }
}

export interface SerfProcessOptions extends ProcessOptions {
  /** By default ours. */
  readonly program?: Program;
}

/** `serf` with these arguments and no others, so an agent starts as people start it. */
export class SerfProcess extends Process {
  readonly #isTheirAgent: boolean;

  constructor(args: readonly string[], options: SerfProcessOptions = {}) {
    const { program = "ours" } = options;
    const isTheirAgent = program === "hashicorp" && args[0] === "agent";
    const isDeaf = isTheirAgent && Deno.build.os === "linux";
    const wrapper = isDeaf ? DEAF_TO_SIGHUP : [];
    super([...wrapper, ...commandOf(program), ...args], options);
    this.#isTheirAgent = isTheirAgent;
  }

  /**
   * Waits until the agent has started, has joined if it was asked to, and listens for signals.
   *
   * @throws {Error} with its output if it ends first
   */
  ready(): Promise<void> {
    return this.reaches("a complete start", () => {
      if (!this.#isTheirAgent) return this.stdout.includes(READY);
      return untangled(this.stdout).includes(READY) && this.#catchesSighup();
    });
  }

  /** Only Linux tells; elsewhere always true. */
  #catchesSighup(): boolean {
    if (Deno.build.os !== "linux") return true;
    try {
      const status = Deno.readTextFileSync(`/proc/${this.pid}/status`);
      const caught = /^SigCgt:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? "0";
      return (BigInt(`0x${caught}`) & 1n) === 1n;
    } catch {
      // It has ended.
      return false;
    }
  }
}

/** Connects to an RPC port as soon as it answers. */
export async function connectTo(address: string): Promise<RpcClient> {
  let client: RpcClient | undefined;
  await until(`an answer at ${address}`, async () => {
    client = await RpcClient.connect({ address }).catch(() => undefined);
    return client !== undefined;
  });
  return client as RpcClient;
}
