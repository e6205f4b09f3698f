/** Agents with a DNS port, and the programs that ask it. */

import { DnsPort } from "../../../lib/parts/dns/dns_port.ts";
import type { DnsSettings } from "../../../lib/parts/dns/settings.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import { readSettings } from "../../agent/read_settings.ts";
import { TestAgent } from "../../agent/test_agent.ts";
import {
  type FreeAddress,
  freeAddress,
  PortSource,
} from "../../tools/e2e/ports.ts";
import { Process } from "../../tools/process.ts";
import { run } from "../../tools/run.ts";
import { untilTrue } from "../../tools/until.ts";

const DEADLINE_MS = 60_000;

/**
 * A cluster in this process. Its first member answers DNS questions. The others have an
 * address each, and the role web.
 */
export class DnsCluster implements AsyncDisposable {
  readonly #ends = new AsyncDisposableStack();
  readonly #ports: PortSource;
  readonly folder = Deno.makeTempDirSync({ prefix: "serf_dns_" });

  readonly #settings: DnsSettings;
  #dns: DnsPort;

  private constructor(
    readonly first: TestAgent,
    settings: DnsSettings,
    dns: DnsPort,
  ) {
    this.#settings = settings;
    this.#dns = dns;
    this.#ports = this.#ends.use(new PortSource());
    this.#ends.defer(() => Deno.remove(this.folder, { recursive: true }));
    this.#ends.use(first);
    this.#ends.defer(() => this.#dns[Symbol.asyncDispose]());
  }

  /** @param layer further settings of the first member */
  static async start(layer: SettingsLayer = {}): Promise<DnsCluster> {
    const first = await TestAgent.start("first", layer);
    const settings = await readSettings([{
      dnsAddr: "127.0.0.1:0",
      ...layer,
    }], { hostname: () => "first" });
    const dns = await DnsPort.open(first.agent, settings);
    return new DnsCluster(first, settings, dns);
  }

  get dns(): DnsPort {
    return this.#dns;
  }

  /**
   * Opens the DNS port anew, as a restart of the agent does. `dnsAddr` must name its number.
   *
   * @param meanwhile what happens while it is closed
   */
  async restartDns(meanwhile: () => Promise<unknown>): Promise<void> {
    await this.#dns[Symbol.asyncDispose]();
    await meanwhile();
    this.#dns = await DnsPort.open(this.first.agent, this.#settings);
  }

  takeAddress(): FreeAddress {
    return this.#ports.take("127.0.0.1");
  }

  /** @param number the last part of its address */
  async join(
    number: number,
    tags: Readonly<Record<string, string>> = {},
  ): Promise<TestAgent> {
    const member = await TestAgent.start(`web${number}`, {
      bind: freeAddress(`127.0.0.${number}`).text,
      tags: new Map(Object.entries({ role: "web", port: "80", ...tags })),
    });
    this.#ends.use(member);
    await member.agent.join([this.first.gossipAddress], false);
    return member;
  }

  writeFile(name: string, text: string): string {
    const path = `${this.folder}/${name}`;
    Deno.writeTextFileSync(path, text);
    return path;
  }

  /** Starts a program that is killed with the cluster. */
  run(
    program: string,
    args: readonly string[],
    endSignal?: Deno.Signal,
  ): Program {
    return this.#ends.use(new Program(program, args, endSignal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ends.disposeAsync();
  }
}

/** A program that runs until its scope ends. */
export class Program extends Process {
  /** @param endSignal SIGTERM for a program that has to end its own children */
  constructor(
    program: string,
    args: readonly string[],
    private readonly endSignal: Deno.Signal = "SIGKILL",
  ) {
    super([program, ...args]);
  }

  get output(): string {
    return this.stdout + this.stderr;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.signal(this.endSignal);
    await this.ended();
  }
}

/** A configuration of BIND in a directory, for `named -g -c`. */
export function bindConfig(
  folder: string,
  at: { readonly host: string; readonly port: number },
  zone: string,
  options = "",
): string {
  return `options {
  directory "${folder}";
  pid-file none;
  session-keyfile none;
  listen-on port ${at.port} { ${at.host}; };
  listen-on-v6 { none; };
  ${options}
};
controls { };
${zone}
`;
}

/** What `dig +short` prints, sorted. */
export async function dig(
  server: { readonly host: string; readonly port: number },
  ...question: readonly string[]
): Promise<string[]> {
  const { stdout } = await run([
    ...["dig", `@${server.host}`, "-p", `${server.port}`, "+short"],
    ...["+time=15", "+tries=3", ...question],
  ]);
  return stdout.split("\n")
    .filter((line) => line !== "").sort();
}

/**
 * Waits until a name server gives these answers.
 *
 * @throws {Error} with its output
 */
export async function answers(
  server: { readonly host: string; readonly port: number },
  question: readonly string[],
  wanted: readonly string[],
  program?: Program,
): Promise<void> {
  const what = `'${question.join(" ")}' has the answers ${
    Deno.inspect(wanted)
  }`;
  await untilTrue(what, async () => {
    const given = await dig(server, ...question);
    return `${given}` === `${wanted}` || given;
  }, { withinMs: DEADLINE_MS, explain: () => program?.output ?? "" });
}

/** The servers of a backend that HAProxy uses, as `SLOT PORT`. */
export async function serversInUse(socket: string): Promise<string[]> {
  using conn = await Deno.connect({ transport: "unix", path: socket });
  await conn.write(new TextEncoder().encode("show servers state web\n"));
  const text = await new Response(conn.readable).text();
  return text.split("\n").slice(2).filter((line) => line !== "")
    .map((line) => line.split(" "))
    // The operational state is 2 for a running server.
    .filter((fields) => fields[5] === "2")
    .map((fields) => `${fields[3]} ${fields[18]}`);
}
