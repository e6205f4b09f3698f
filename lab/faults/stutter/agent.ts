/** An agent of a run, through all its restarts. Its output and its end are watched. */

import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { question } from "../../../test/tools/dns/dns_packet.ts";
import { SerfProcess } from "../../../test/tools/process.ts";
import { findProcesses } from "../../../test/tools/process_tree.ts";
import { comesTrue, pause } from "../../../test/tools/until.ts";
import { childrenOf, markOf, procText } from "../children.ts";
import { INTERNAL_ERROR, type Run } from "./run.ts";
import { stopOnAnswer } from "./stop_on_answer.ts";

const AS_PROCESS_1 = ["unshare", "--pid", "--kill-child", "--mount-proc"];
/** Matches what an agent logs when a handler, a check or a plug-in runs out of time. */
const TIMED_OUT = /(timed out|killed) after/;
/** A failure shows so many lines from the end of the log. */
const SHOWN_LINES = 15;

/** The exit codes that `docs/reference/configuration.md` allows after each signal. */
const EXIT_CODES = { SIGINT: [0, 1], SIGTERM: [1], SIGSTKFLT: [0] };
type EndSignal = keyof typeof EXIT_CODES;
export const END_SIGNALS = Object.keys(EXIT_CODES) as readonly EndSignal[];

/** A question that every DNS port answers. */
export const DNS_QUESTION: Uint8Array = question("n1.node.serf", "A");

/** The ports for clients. They are on 127.0.0.1, for which the certificate is valid. */
export type Ports = Readonly<Record<"rpc" | "rpcTls" | "http" | "dns", number>>;

/** One process of an agent. */
interface Life {
  readonly process: SerfProcess;
  readonly isProcess1: boolean;
  phase: "starting" | "running" | "ending";
}

export class Agent {
  readonly name: string;
  /** Its address for gossip and bodies. */
  readonly ip: string;
  readonly ports: Ports;
  readonly hasHttps: boolean;
  readonly #run: Run;
  readonly #log: Deno.FsFile;
  readonly #lastLines: string[] = [];
  #life: Life | undefined;
  #starts = 0;
  #hasLoggedInternalError = false;

  /** @param number from 1 */
  constructor(run: Run, number: number) {
    this.#run = run;
    this.name = `n${number}`;
    this.ip = `127.0.0.${number}`;
    const base = 7_000 + 10 * number;
    this.ports = { rpc: base, rpcTls: base + 1, http: base + 2, dns: base + 3 };
    this.hasHttps = number % 2 === 0;
    Deno.mkdirSync(this.name);
    this.#log = Deno.createSync(`${this.name}.log`);
  }

  /** The agent's own process, in our namespace; `undefined` if there is none at the moment. */
  get pid(): number | undefined {
    if (this.#life === undefined) return undefined;
    const { process: { pid, status }, isProcess1 } = this.#life;
    if (status !== undefined) return undefined;
    return isProcess1 ? findProcesses({ pids: [pid] })[1] : pid;
  }

  /**
   * The processes that it has started, also through others, and its zombies. Those from before a
   * restart are left out, because an agent that exits does not kill running programs.
   */
  get children(): number[] {
    const { pid } = this;
    if (pid === undefined) throw new Error(`${this.name} does not run`);
    return childrenOf(`${this.name}/${this.#starts}`, pid);
  }

  /** The whole path of a file in its directory. */
  path(name: string): string {
    return `${this.#run.job.folder}/${this.name}/${name}`;
  }

  /** Replaces its configuration file at once, because a reload may be reading it. */
  configure(settings: object): void {
    Deno.writeTextFileSync(this.path("new"), JSON.stringify(settings));
    Deno.renameSync(this.path("new"), this.path("agent.json"));
  }

  /** @throws {Error} if it does not start */
  async start({ isProcess1 }: { readonly isProcess1: boolean }): Promise<void> {
    // `unshare` must not have the mark, or it would count as a child.
    const mark = Object.entries(markOf(`${this.name}/${++this.#starts}`))
      .map((variable) => variable.join("="));
    const args = ["agent", `-config-file=${this.path("agent.json")}`];
    const process = new SerfProcess(args, {
      program: this.#run.job.serf,
      through: [...isProcess1 ? AS_PROCESS_1 : [], "env", ...mark],
      onLine: (line) => this.#onLine(line),
    });
    const life: Life = this.#life = { process, isProcess1, phase: "starting" };
    this.#run.count(isProcess1 ? "starts as process 1" : "other starts");
    await process.ready();
    life.phase = "running";
    void process.exited.then(({ code, signal }) => {
      if (life.phase === "running") this.#fail(`ended with ${signal ?? code}`);
    });
  }

  /** Ends it, and checks its exit code. */
  async end(signal: EndSignal): Promise<void> {
    const life = this.#life as Life;
    life.phase = "ending";
    send(this.pid, signal);
    if (!await comesTrue(() => life.process.isOver, { everyMs: 50 })) {
      return this.#fail(`did not end after ${signal}`);
    }
    const { code } = await life.process.exited;
    if (!EXIT_CODES[signal].includes(code)) {
      this.#fail(`ended with ${code} after ${signal}`);
    }
  }

  /** Sends SIGHUP, except during a start or an end. The signal may kill a runtime that starts. */
  askToReload(): void {
    if (this.#life?.phase === "running") send(this.pid, "SIGHUP");
  }

  /** Stops it at once, wherever it is, for this time. */
  async freeze(ms: number): Promise<void> {
    const { pid } = this;
    send(pid, "SIGSTOP");
    await pause(ms);
    this.#continue(pid, "freezes of agents by a signal");
  }

  /** Stops it while it works, if that is possible; see `stop_on_answer.ts`. */
  async freezeAtWork(ms: number): Promise<void> {
    const { pid, ports: { dns: port } } = this;
    if (pid === undefined || this.#life?.isProcess1) return this.freeze(ms);
    {
      using _trap = stopOnAnswer(pid, { port, question: DNS_QUESTION });
      await pause(ms);
    }
    this.#continue(pid, "freezes of agents as they answer");
  }

  /** Counts the freeze only if the process has really stopped. */
  #continue(pid: number | undefined, counter: string): void {
    if (pid !== undefined && isStopped(pid)) this.#run.count(counter);
    send(pid, "SIGCONT");
  }

  #onLine(line: string): void {
    this.#log.writeSync(utf8Bytes(`${line}\n`));
    if (this.#lastLines.push(line) > SHOWN_LINES) this.#lastLines.shift();
    if (TIMED_OUT.test(line)) this.#run.count("logged timeouts");
    if (this.#hasLoggedInternalError || !INTERNAL_ERROR.test(line)) return;
    this.#hasLoggedInternalError = true;
    this.#run.fail(`${this.name} has logged an internal error:\n${line}`);
  }

  #fail(what: string): void {
    this.#run.fail([`${this.name} ${what}:`, ...this.#lastLines].join("\n"));
  }
}

/** The process may have ended. */
function send(pid: number | undefined, signal: Deno.Signal): void {
  try {
    if (pid !== undefined) Deno.kill(pid, signal);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

function isStopped(pid: number): boolean {
  return procText(pid, "status").includes("\nState:\tT");
}
