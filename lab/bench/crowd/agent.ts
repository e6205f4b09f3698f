/** The measured agent: its process, its ports and its costs. */

import { RpcClient } from "../../../lib/api/rpc_client.ts";
import { SerfProcess } from "../../../test/tools/process.ts";
import { until } from "../../../test/tools/until.ts";
import { cpuSecondsOf } from "../footprint.ts";
import { launcherOf } from "./subprocess.ts";

export const GOSSIP = "127.0.0.1:7000";
const RPC = "127.0.0.1:7001";
export const HTTP = { hostname: "127.0.0.1", port: 7_002 } as const;
export const DNS = { hostname: "127.0.0.1", port: 7_003 } as const;
/** The event that has a handler. */
export const HANDLED = "bench";

const TEMPLATE =
  "{% for s in servers %}server {{ s.name }} {{ s.addr }}:{{ s.port }}\n{% endfor %}";

export interface AgentOptions {
  readonly isRealTime: boolean;
  /** Whether a template plug-in lists the servers of the role `web`. */
  readonly hasTemplate: boolean;
}

export class MeasuredAgent implements AsyncDisposable {
  readonly program: string;
  readonly #folder = Deno.makeTempDirSync({ prefix: "serf_crowd_" });
  readonly #options: AgentOptions;
  readonly #args: readonly string[];
  #process: SerfProcess | undefined;
  #rpc: RpcClient | undefined;
  /** CPU time of its processes that have ended, s. */
  #endedCpuSeconds = 0;

  constructor(program: string, options: AgentOptions) {
    this.program = program;
    this.#options = options;
    this.#args = [
      "agent",
      "-node=agent",
      `-bind=${GOSSIP}`,
      `-rpc-addr=${RPC}`,
      `-snapshot=${this.#folder}/snapshot`,
      `-event-handler=user:${HANDLED}=true`,
      ...(hasHttp(program) ? [`-config-file=${this.#writeConfig()}`] : []),
    ];
  }

  #writeConfig(): string {
    const path = `${this.#folder}/config.json`;
    const addressOf = ({ hostname, port }: typeof HTTP | typeof DNS) =>
      `${hostname}:${port}`;
    const config = {
      http_addr: addressOf(HTTP),
      dns_addr: addressOf(DNS),
      dns: { transfer: [DNS.hostname] },
      event_log: `${this.#folder}/events`,
      ...(this.#options.hasTemplate && { plugins: this.#writeTemplate() }),
    };
    Deno.writeTextFileSync(path, JSON.stringify(config));
    return path;
  }

  /** @returns the setting `plugins` */
  #writeTemplate(): object[] {
    const template = `${this.#folder}/template`;
    Deno.writeTextFileSync(template, TEMPLATE);
    const file = `${this.#folder}/servers`;
    return [{ use: "template", template, file, where: { role: "web" } }];
  }

  async start(): Promise<void> {
    this.#process = new SerfProcess(this.#args, {
      program: [this.program],
      through: launcherOf("agent", this.#options.isRealTime),
      // An agent that waits for this process to read its log would seem to pause.
      logFile: "/dev/null",
    });
    await until("the agent answers", async () => {
      this.#rpc = await RpcClient.connect({ address: RPC }).catch(() =>
        undefined
      );
      return this.#rpc !== undefined;
    }, { everyMs: 50 });
  }

  async kill(): Promise<void> {
    this.#rpc?.close();
    this.#rpc = undefined;
    if (this.#process === undefined) return;
    this.#endedCpuSeconds = this.cpuSeconds;
    await this.#process.kill();
    this.#process = undefined;
  }

  get rpc(): RpcClient {
    if (this.#rpc === undefined) throw new Error("The agent does not run");
    return this.#rpc;
  }

  get #pid(): number {
    if (this.#process === undefined) throw new Error("The agent does not run");
    return this.#process.pid;
  }

  get cpuSeconds(): number {
    return this.#endedCpuSeconds + cpuSecondsOf(this.#pid);
  }

  /** Resets the peak of resident memory. Source: proc(5), `clear_refs`. */
  forgetPeak(): void {
    Deno.writeTextFileSync(`/proc/${this.#pid}/clear_refs`, "5");
  }

  get peakMb(): number {
    const status = Deno.readTextFileSync(`/proc/${this.#pid}/status`);
    return Number(/^VmHWM:\s+(\d+) kB/m.exec(status)?.[1]) / 1_024;
  }

  /**
   * Runs a command of the same program with this agent.
   *
   * @throws {Error} if it fails
   */
  async run(command: string, ...args: readonly string[]): Promise<void> {
    const code = await this.exitCodeOf(command, ...args);
    if (code !== 0) throw new Error(`${command} ${args.join(" ")} has failed`);
  }

  /** Like `run`, but any exit code is a result. */
  async exitCodeOf(
    command: string,
    ...args: readonly string[]
  ): Promise<number> {
    const { code } = await new Deno.Command(this.program, {
      args: [command, `-rpc-addr=${RPC}`, ...args],
      stdout: "null",
      stderr: "inherit",
    }).output();
    return code;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await Deno.remove(this.#folder, { recursive: true });
  }
}

/** Whether a program has the ports and files that HashiCorp's has not. */
export function hasHttp(program: string): boolean {
  const { stderr } = new Deno.Command(program, { args: ["agent", "-help"] })
    .outputSync();
  return new TextDecoder().decode(stderr).includes("-http-addr");
}
