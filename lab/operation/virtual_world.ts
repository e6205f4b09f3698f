/** Virtual machines in virtual time (`test/tools/virtual/`). They have no HAProxy. */

import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import {
  type Program,
  VirtualMachine,
  VirtualSystem,
} from "../../test/tools/virtual/machine.ts";
import type { Connection } from "../../test/tools/virtual/network.ts";
import type { VirtualProcess } from "../../test/tools/virtual/process.ts";
import type { Release } from "../../test/tools/virtual/release.ts";
import { ipOf, type Name } from "./names.ts";
import type {
  Host,
  HostProcess,
  Server,
  StartOptions,
  Version,
  World,
} from "./world.ts";

export class VirtualWorld implements World {
  readonly hasHaproxy = false;
  readonly system: VirtualSystem;
  readonly sockets: World["sockets"];
  /** The processes that have written to each log. */
  readonly loggers: Map<string, VirtualProcess[]> = new Map();

  constructor(
    seed: number,
    readonly releases: Readonly<Record<Version, Release>>,
  ) {
    this.system = new VirtualSystem(seed);
    this.sockets = this.system.observer;
  }

  /** The text of each log, by its name. */
  get logs(): Record<string, string> {
    return Object.fromEntries([...this.loggers].map(([name, processes]) => [
      name,
      processes.map(({ stdout, stderr }) => stdout + stderr).join(""),
    ]));
  }

  nowMs(): number {
    return this.system.scheduler.nowMs;
  }

  pause(ms: number): Promise<void> {
    return this.system.scheduler.pause(ms);
  }

  watchStalls(): [] {
    return [];
  }

  randomKey(): string {
    return this.system.random.fill(new Uint8Array(32)).toBase64();
  }

  restartSignalOf(version: Version): Deno.Signal {
    const { unit } = this.releases[version];
    const [, signal] = /^RestartKillSignal=(\w+)/m.exec(unit) ??
      /^KillSignal=(\w+)/m.exec(unit) ?? [];
    return (signal ?? "SIGTERM") as Deno.Signal;
  }

  addHost(name: Name, program: Program): Host {
    const machine = new VirtualMachine(this.system, name, ipOf(name));
    machine.programs.set("site", program);
    return new VirtualHost(this, machine);
  }

  cut(side: readonly Name[], ports?: readonly number[]): () => void {
    return this.system.network.cut(side.map(ipOf), ports);
  }
}

class VirtualHost implements Host {
  readonly disk = "/var/lib/serf";
  readonly folder = "/site";

  constructor(
    private readonly world: VirtualWorld,
    private readonly machine: VirtualMachine,
  ) {}

  read(path: string): string | undefined {
    return this.machine.disk.readText(path);
  }

  write(path: string, text: string): void {
    this.machine.disk.writeText(path, text, 0o600);
  }

  emptyDirectory(path: string): void {
    const { disk } = this.machine;
    disk.mkdir(path, { recursive: true });
    for (const { name } of disk.list(path)) {
      disk.remove(`${path}/${name}`, { recursive: true });
    }
  }

  setDiskFull(isFull: boolean): void {
    this.machine.disk.fullDirectory = isFull ? this.disk : undefined;
  }

  misread(path: RegExp): void {
    this.machine.disk.misreads.add(path);
  }

  setClockError(seconds: number): void {
    this.machine.clockErrorMs = seconds * 1_000;
  }

  startSerf(
    version: Version,
    args: readonly string[],
    { env, log }: StartOptions = {},
  ): HostProcess {
    const { releases, loggers } = this.world;
    const process = this.machine.startSerf(releases[version], args, env);
    if (log !== undefined) loggers.getOrInsert(log, []).push(process);
    return {
      ended: process.exited.then(({ code }) => ({
        code,
        output: process.stdout + process.stderr,
      })),
      printed: () => process.stdout,
      signal: (signal) => process.signal(signal),
      limit: (shortage) => void (process.shortage = shortage),
    };
  }

  startHaproxy(): never {
    throw new Error("Cannot start HAProxy in virtual time");
  }

  killPrograms(): void {
    this.machine.killPrograms();
  }

  serveHttp(port: number, statusOf: (path: string) => Promise<number>): Server {
    const { ip, system } = this.machine;
    const process = this.machine.newProcess();
    const listener = system.network.listen({ process, ip }, { port });
    const answer = async (connection: Connection) => {
      using _ = connection;
      const buffer = new Uint8Array(256);
      if (await connection.read(buffer) === null) return;
      const status = await statusOf(utf8Text(buffer).split(" ")[1] ?? "");
      await connection.write(utf8Bytes(`HTTP/1.0 ${status} \r\n\r\n`));
    };
    const accept = async () => {
      // A client that has gone is no error of the server.
      while (true) answer(await listener.accept()).catch(() => {});
    };
    accept().catch(reportError);
    return { stop: () => Promise.resolve(process.exit(0)) };
  }
}
