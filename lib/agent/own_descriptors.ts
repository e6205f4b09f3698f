/**
 * What the system knows about the descriptors of this process: how many are open, and what
 * has become of packets at the gossip port.
 *
 * Deno has no function for either, and refuses /proc without all permissions. So we ask the
 * C library, which an agent can open only at its start.
 *
 * Linux only. Source: poll(2), getrlimit(2), socket(7); linux `include/uapi/linux/sock_diag.h`.
 */

import { openLibc } from "../platform/libc.ts";

const SYMBOLS = {
  getrlimit: { parameters: ["i32", "buffer"], result: "i32" },
  getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  getsockopt: {
    parameters: ["i32", "i32", "i32", "buffer", "buffer"],
    result: "i32",
  },
  poll: { parameters: ["buffer", "usize", "i32"], result: "i32" },
} as const;

const RLIMIT_NOFILE = 7;
const POLLNVAL = 0x20;
const SOL_SOCKET = 1;
const SO_TYPE = 3;
const SO_MEMINFO = 55;
const SOCK_DGRAM = 2;
/** Numbers in the answer to SO_MEMINFO, and the places of two of them. */
const MEMINFO_LENGTH = 9;
const MEMINFO_RCVBUF = 1;
const MEMINFO_DROPS = 8;
/** Length of a sockaddr_in6, bytes, and where the port is in it and in a sockaddr_in. */
const SOCKADDR_BYTES = 28;
const PORT_OFFSET = 2;
/** Descriptors that are looked at together. An idle agent has about thirty. */
const BATCH_SIZE = 512;
/**
 * Free numbers in a row after which no other is expected to be open. The system gives out
 * the lowest free one, but many clients may have come and gone before the last.
 */
const GAP_MAX = 16_384;

/** How packets reach this process. */
export interface ReceiveBuffer {
  /** Memory for packets that wait, bytes. */
  readonly bytes: number;
  /** Packets that did not fit, since the start; counted with 32 bits. */
  readonly dropped: number;
}

export class OwnDescriptors {
  readonly #libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  /** The gossip port; 0 until it is known. */
  #port = 0;
  /** Its socket for packets; `undefined` until it is needed, -1 if it was not found. */
  #udp: number | undefined;
  #dropped = 0;

  /** @returns `undefined` on other systems, or if the C library cannot be called */
  static open(): OwnDescriptors | undefined {
    if (Deno.build.os !== "linux") return undefined;
    try {
      return new OwnDescriptors(openLibc(SYMBOLS));
    } catch {
      return undefined;
    }
  }

  private constructor(libc: Deno.DynamicLibrary<typeof SYMBOLS>) {
    this.#libc = libc;
  }

  /** Tells the gossip port, once it is open, and again if another agent follows. */
  setPort(port: number): void {
    this.#port = port;
    this.#udp = undefined;
    this.#dropped = 0;
  }

  /** How many descriptors are open, and how many may be. */
  count(): { readonly open: number; readonly limit: number } {
    return { open: this.#all().length, limit: this.#limit() };
  }

  /** `undefined` if the system does not tell, such as Linux before 4.12. */
  receiveBuffer(): ReceiveBuffer | undefined {
    if (this.#port === 0) return undefined;
    this.#udp ??= this.#all().find((fd) => this.#isUdpAt(fd, this.#port)) ?? -1;
    const info = this.#option(this.#udp, SO_MEMINFO, MEMINFO_LENGTH);
    if (info === undefined) return undefined;
    const { [MEMINFO_RCVBUF]: bytes = 0, [MEMINFO_DROPS]: dropped = 0 } = info;
    return { bytes, dropped };
  }

  /** Packets that were dropped since the last call. */
  takeDropped(): number {
    const { dropped = this.#dropped } = this.receiveBuffer() ?? {};
    const since = (dropped - this.#dropped) >>> 0;
    this.#dropped = dropped;
    return since;
  }

  close(): void {
    this.#libc.close();
  }

  #limit(): number {
    const limits = new BigUint64Array(2);
    this.#libc.symbols.getrlimit(RLIMIT_NOFILE, limits);
    return Number(limits[0]);
  }

  /** All open descriptors. */
  #all(): number[] {
    const limit = this.#limit();
    const found: number[] = [];
    const isBehindAll = (fd: number) => fd - (found.at(-1) ?? 0) > GAP_MAX;
    for (
      let first = 0;
      first < limit && !isBehindAll(first);
      first += BATCH_SIZE
    ) {
      const count = Math.min(BATCH_SIZE, limit - first);
      // Each is a descriptor, 16 bits of questions and 16 bits of answers.
      const asked = new Int32Array(2 * count);
      for (let i = 0; i < count; i++) asked[2 * i] = first + i;
      this.#libc.symbols.poll(asked, BigInt(count), 0);
      for (let i = 0; i < count; i++) {
        const answer = (asked[2 * i + 1] ?? 0) >>> 16;
        if ((answer & POLLNVAL) === 0) found.push(first + i);
      }
    }
    return found;
  }

  #isUdpAt(fd: number, port: number): boolean {
    if (this.#option(fd, SO_TYPE, 1)?.[0] !== SOCK_DGRAM) return false;
    const address = new Uint8Array(SOCKADDR_BYTES);
    const length = new Uint32Array([SOCKADDR_BYTES]);
    return this.#libc.symbols.getsockname(fd, address, length) === 0 &&
      new DataView(address.buffer).getUint16(PORT_OFFSET) === port;
  }

  /** The 32-bit numbers of an option; `undefined` if this is no socket, or has no such one. */
  #option(fd: number, name: number, length: number): Uint32Array | undefined {
    const value = new Uint32Array(length);
    const size = new Uint32Array([value.byteLength]);
    const { getsockopt } = this.#libc.symbols;
    return getsockopt(fd, SOL_SOCKET, name, value, size) === 0 &&
        size[0] === value.byteLength
      ? value
      : undefined;
  }
}
