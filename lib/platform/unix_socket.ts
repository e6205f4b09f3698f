/**
 * A client of a Unix socket that only sends, and never blocks.
 *
 * It calls the C library, because Deno allows `/dev/log` only with all permissions, and refuses to
 * send a datagram while another is pending. No call needs `errno`.
 *
 * Source: unix(7), send(2); macOS `sys/un.h`, `sys/socket.h` and `sys/filio.h`.
 */

import { utf8Bytes } from "../kit/bytes.ts";
import { openLibc } from "./libc.ts";

const SYMBOLS = {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  connect: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  send: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
  recv: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
  // It is variadic, but we pass only its fixed arguments.
  ioctl: { parameters: ["i32", "usize"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
} as const;

const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
/** SOCK_CLOEXEC and SOCK_NONBLOCK of Linux. */
const LINUX_FLAGS = 0x8_0800;
/** Of macOS. It closes a descriptor in child processes. */
const FIOCLEX = 0x2000_6601n;

type Libc = Deno.DynamicLibrary<typeof SYMBOLS>["symbols"];
let libc: Libc | undefined;

/**
 * Loads the C library, unless it is loaded. Sockets need no permission afterwards.
 *
 * @throws {Error} if it cannot be loaded
 */
export function loadUnixSockets(): void {
  libc ??= openLibc(SYMBOLS).symbols;
}

export class UnixSocket implements Disposable {
  readonly #libc: Libc;
  readonly #descriptor: number;
  readonly #isStream: boolean;

  private constructor(calls: Libc, descriptor: number, isStream: boolean) {
    this.#libc = calls;
    this.#descriptor = descriptor;
    this.#isStream = isStream;
  }

  /**
   * Connects to a datagram socket, or on Linux to a stream. Call `loadUnixSockets` first.
   *
   * @returns `undefined` if nothing listens at the path
   */
  static connect(path: string): UnixSocket | undefined {
    if (libc === undefined) throw new Error("Unix sockets are not loaded");
    const isMac = Deno.build.os === "darwin";
    const name = utf8Bytes(path);
    const address = new Uint8Array(2 + name.length + 1);
    address.set(isMac ? [address.length, AF_UNIX] : [AF_UNIX, 0]);
    address.set(name, 2);
    // macOS has no flags for a type, but its datagrams are refused instead of waiting for room.
    for (const type of isMac ? [SOCK_DGRAM] : [SOCK_DGRAM, SOCK_STREAM]) {
      const descriptor = libc.socket(
        AF_UNIX,
        isMac ? type : type | LINUX_FLAGS,
        0,
      );
      if (descriptor < 0) return undefined;
      if (isMac) libc.ioctl(descriptor, FIOCLEX);
      if (libc.connect(descriptor, address, address.length) === 0) {
        return new UnixSocket(libc, descriptor, type === SOCK_STREAM);
      }
      libc.close(descriptor);
    }
    return undefined;
  }

  /** @returns how many bytes were sent: 0 if the peer is busy or gone, and for a stream any part */
  send(bytes: Uint8Array<ArrayBuffer>): number {
    const length = BigInt(bytes.length);
    return Math.max(
      0,
      Number(this.#libc.send(this.#descriptor, bytes, length, 0)),
    );
  }

  /** Whether it is a stream that the peer has not closed. Datagram sockets cannot tell. */
  get isOpenStream(): boolean {
    return this.#isStream &&
      Number(this.#libc.recv(this.#descriptor, new Uint8Array(1), 1n, 0)) !== 0;
  }

  [Symbol.dispose](): void {
    this.#libc.close(this.#descriptor);
  }
}
