/**
 * The globals of a virtual process: the part of Deno that `serf` uses, on a virtual machine.
 *
 * What is missing here is missing in the process, so it cannot reach the real machine through them.
 * It has no C library, no TLS, no Unix sockets, no name server and no `fetch`.
 */

import { createHash } from "node:crypto";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import type { OpenFile, VirtualDisk } from "./disk.ts";
import { systemError } from "./errors.ts";
import type { VirtualMachine } from "./machine.ts";
import type { VirtualProcess } from "./process.ts";
import type { Task } from "./scheduler.ts";

/** Even a timer of 0 ms lets some time pass, so that no loop can stop the clock. */
const TIMER_MS_MIN = 0.05;

export const GLOBAL_NAMES = [
  ...["Deno", "globalThis", "process", "fetch", "crypto", "reportError"],
  ...["addEventListener", "removeEventListener", "performance", "Date"],
  ...["setTimeout", "setInterval", "clearTimeout", "clearInterval"],
  ...["AbortSignal", "Atomics"],
] as const;

export type Globals = Readonly<Record<typeof GLOBAL_NAMES[number], unknown>>;

export interface Invocation {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The width of its terminal, if it has one. The process's `stdout` then has both outputs. */
  readonly columns?: number | undefined;
}

export function globalsOf(
  machine: VirtualMachine,
  process: VirtualProcess,
  invocation: Invocation,
): Globals {
  const { random } = machine.system;
  const reportError = (error: unknown) => process.crash(error);
  return {
    ...clocksOf(machine, process),
    Deno: {
      ...filesOf(machine.disk, process),
      ...socketsOf(machine, process),
      ...childrenOf(machine, process),
      ...processOf(machine, process, invocation),
      // The program sets this property on the object itself.
      exitCode: 0,
      exit(this: { exitCode: number }, code = this.exitCode): void {
        process.exit(code);
      },
    },
    crypto: {
      getRandomValues(array: ArrayBufferView): ArrayBufferView {
        const { buffer, byteOffset, byteLength } = array;
        random.fill(new Uint8Array(buffer, byteOffset, byteLength));
        return array;
      },
      subtle: {
        digest(algorithm: string, bytes: Uint8Array): Promise<ArrayBuffer> {
          const hash = createHash(algorithm.replace("-", "")).update(bytes);
          return process.call(() => Uint8Array.from(hash.digest()).buffer);
        },
      },
    },
    globalThis: { reportError },
    reportError,
    addEventListener() {},
    removeEventListener() {},
    // Only for the question whether both outputs are one file, which they are not.
    process: { getBuiltinModule: () => ({}) },
    fetch: undefined,
  };
}

function clocksOf(machine: VirtualMachine, process: VirtualProcess) {
  const { scheduler } = process;
  const startMs = scheduler.nowMs - machine.system.nextUptimeMs();
  const timerOf =
    (isRepeated: boolean) =>
    (call: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
      const timer: { task?: Task } = {};
      const fire = () => {
        if (timer.task?.call === undefined) return;
        if (isRepeated) arm();
        call(...args);
      };
      const arm = () =>
        timer.task = scheduler.after(
          Math.max(ms, TIMER_MS_MIN),
          () => process.wake(fire),
        );
      arm();
      return timer;
    };
  const clear = (timer?: { task: Task }) => {
    if (timer !== undefined) timer.task.call = undefined;
  };
  return {
    setTimeout: timerOf(false),
    setInterval: timerOf(true),
    clearTimeout: clear,
    clearInterval: clear,
    performance: { now: () => scheduler.nowMs - startMs },
    Date: class extends Date {
      constructor(...args: [] | [number]) {
        super(...(args.length === 0 ? [machine.wallMs] : args) as [number]);
      }
      static override now = () => machine.wallMs;
    },
    // Only for `watchNextPoll`. Virtual sockets need no poll.
    Atomics: { waitAsync: () => ({ async: false, value: "timed-out" }) },
    AbortSignal: {
      any: (signals: AbortSignal[]) => AbortSignal.any(signals),
      abort: (reason?: unknown) => AbortSignal.abort(reason),
      timeout(ms: number): AbortSignal {
        const end = new AbortController();
        const reason = () =>
          new DOMException("Signal timed out.", "TimeoutError");
        process.after(ms, () => end.abort(reason()));
        return end.signal;
      },
    },
  };
}

function processOf(
  machine: VirtualMachine,
  process: VirtualProcess,
  { args, env, columns }: Invocation,
): object {
  const isTerminal = columns !== undefined;
  const variables = new Map(Object.entries(env));
  const outputOf = (stream: "stdout" | "stderr") => {
    const writeSync = (bytes: Uint8Array) => {
      if (process.status === undefined) process[stream] += utf8Text(bytes);
      return bytes.length;
    };
    const write = (bytes: Uint8Array) => Promise.resolve(writeSync(bytes));
    return { writeSync, write, isTerminal: () => isTerminal };
  };
  const denied = () => ({ state: "denied" });
  return {
    args,
    pid: process.pid,
    build: { os: "linux", arch: "x86_64", standalone: false },
    version: Deno.version,
    errors: Deno.errors,
    inspect: Deno.inspect,
    env: {
      get: (name: string) => variables.get(name),
      set: (name: string, value: string) => variables.set(name, value),
      delete: (name: string) => variables.delete(name),
    },
    stdin: { isTerminal: () => false },
    stdout: outputOf("stdout"),
    stderr: outputOf(isTerminal ? "stdout" : "stderr"),
    consoleSize: () => ({ columns, rows: 24 }),
    // The program asks only for the rights to call the C library and to find a launcher.
    permissions: { querySync: denied, revokeSync: denied },
    hostname: () => machine.name,
    cwd: () => "/",
    uid: () => 0,
    gid: () => 0,
    memoryUsage: () => ({ rss: 0, heapUsed: 0 }),
    unrefTimer() {},
    addSignalListener: (signal: Deno.Signal, listener: () => void) =>
      process.listenersOf(signal).add(listener),
    removeSignalListener: (signal: Deno.Signal, listener: () => void) =>
      process.listenersOf(signal).delete(listener),
  };
}

export function socketsOf(
  { ip, system: { network } }: Pick<VirtualMachine, "ip" | "system">,
  process: VirtualProcess,
): Pick<typeof Deno, "connect" | "listen" | "listenDatagram"> {
  const owner = { process, ip };
  const sockets: object = {
    listen: (at: Deno.ListenOptions) => network.listen(owner, at),
    listenDatagram: (at: Deno.ListenOptions) =>
      network.listenDatagram(owner, at),
    connect: (to: Deno.NetAddr | Deno.UnixAddr) =>
      "path" in to
        ? Promise.reject(systemError("ENOENT"))
        : network.connect(owner, to),
    networkInterfaces: () => [
      { name: "lo", address: "127.0.0.1", netmask: "255.0.0.0" },
      { name: "eth0", address: ip, netmask: "255.255.255.0" },
    ],
  };
  return sockets as typeof Deno;
}

function filesOf(disk: VirtualDisk, process: VirtualProcess): object {
  const exists = (path: string) => void disk.stat(path);
  const checkOpen = (path: string, isRead: boolean): string => {
    if (process.shortage === "files") throw systemError("EMFILE");
    if (isRead) disk.checkRead(path);
    return path;
  };
  const read = (path: string) => disk.read(checkOpen(path, true));
  const list = (path: string) => disk.list(checkOpen(path, true));
  const write = (path: string, bytes: Uint8Array, options?: object) =>
    disk.write(checkOpen(path, false), bytes, options);
  const calls = {
    stat: (path: string) => disk.stat(path),
    lstat: (path: string) => disk.stat(path),
    realPath: (path: string) => disk.realPath(path),
    readLink(path: string): never {
      exists(path);
      throw systemError("EINVAL");
    },
    readFile: read,
    readTextFile: (path: string) => utf8Text(read(path)),
    writeTextFile: (path: string, text: string, options?: object) =>
      write(path, utf8Bytes(text), options),
    truncate: (path: string, length?: number) =>
      disk.open(path).truncate(length),
    mkdir: (path: string, options?: object) => disk.mkdir(path, options),
    remove: (path: string, options?: object) => disk.remove(path, options),
    rename: (from: string, to: string) => disk.rename(from, to),
    copyFile: (from: string, to: string) => write(to, read(from)),
    chmod: (path: string, mode: number) => disk.chmod(path, mode),
    chown: exists,
    open(path: string, options: Deno.OpenOptions = { read: true }): object {
      checkOpen(path, options.read ?? false);
      return handleOf(disk.open(path, options), disk, process);
    },
    makeTempFile({ dir = "/tmp", prefix = "" } = {}): string {
      const path = `${dir}/${prefix}${process.scheduler.nowMs}`;
      disk.open(checkOpen(path, false), { createNew: true, mode: 0o600 });
      return path;
    },
  };
  return {
    ...bothFormsOf(calls, process),
    SeekMode: Deno.SeekMode,
    readDirSync: list,
    async *readDir(path: string): AsyncGenerator<object> {
      yield* await process.call(() => list(path));
    },
  };
}

function handleOf(
  file: OpenFile,
  disk: VirtualDisk,
  process: VirtualProcess,
): object {
  process.resources.add(file);
  const close = () => {
    process.resources.delete(file);
    file.close();
  };
  const sync = () => process.call(() => void file.stat(), disk.flushMs);
  const calls = {
    read: (into: Uint8Array) => file.read(into),
    write: (bytes: Uint8Array) => file.write(bytes),
    seek: (offset: number, whence: Deno.SeekMode) => file.seek(offset, whence),
    truncate: (length?: number) => file.truncate(length),
    stat: () => file.stat(),
    tryLock: (isExclusive?: boolean) => file.tryLock(isExclusive),
    unlock: () => file.unlock(),
  };
  return {
    ...bothFormsOf(calls, process),
    sync,
    syncData: sync,
    close,
    [Symbol.dispose]: close,
    get readable(): ReadableStream<Uint8Array> {
      const bytes = new Uint8Array(file.stat().size);
      const length = file.read(bytes) ?? 0;
      return ReadableStream.from([bytes.subarray(0, length)]);
    },
  };
}

/** Makes the functions `NAME` and `NAMESync` of each system call. */
function bothFormsOf(
  calls: Readonly<Record<string, (...args: never[]) => unknown>>,
  process: VirtualProcess,
): object {
  return Object.fromEntries(
    Object.entries(calls).flatMap(([name, call]) => [
      [name, (...args: never[]) => process.call(() => call(...args))],
      [`${name}Sync`, call],
    ]),
  );
}

function childrenOf(machine: VirtualMachine, parent: VirtualProcess): object {
  return {
    /** A child has no children, so its group is the child alone. */
    kill(pid: number, signal: Deno.Signal | 0): void {
      const process = machine.processes.get(Math.abs(pid));
      if (process === undefined) throw systemError("ESRCH");
      if (signal !== 0) process.signal(signal);
    },
    Command: class {
      constructor(
        readonly path: string,
        readonly options: Deno.CommandOptions,
      ) {}

      spawn(): object {
        if (parent.shortage !== undefined) {
          throw systemError(parent.shortage === "files" ? "EMFILE" : "EAGAIN");
        }
        const { args = [], env = {}, stdin } = this.options;
        const input = Promise.withResolvers<string>();
        if (stdin !== "piped") input.resolve("");
        const invocation = { args: [this.path, ...args], env };
        const child = machine.startProgram(invocation, input.promise);
        const status = child.exited.then((status) =>
          parent.call(() => ({ ...status, success: status.code === 0 }))
        );
        const outputOf = (stream: "stdout" | "stderr") =>
          readerOf(status.then(() => utf8Bytes(child[stream])));
        let text = "";
        return {
          pid: child.pid,
          status,
          stdout: outputOf("stdout"),
          stderr: outputOf("stderr"),
          get stdin(): WritableStream<Uint8Array> {
            return new WritableStream({
              write: (bytes) => void (text += utf8Text(bytes)),
              close: () => input.resolve(text),
            });
          },
          kill: (signal: Deno.Signal = "SIGTERM") => child.signal(signal),
          unref() {},
        };
      }
    },
  };
}

/** The output of a program, which arrives when it ends. */
function readerOf(output: Promise<Uint8Array>): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(stream): Promise<void> {
      const bytes = await output;
      if (bytes.length > 0) stream.enqueue(bytes);
      stream.close();
    },
  });
}
