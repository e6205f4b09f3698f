/**
 * Asks Linux which user owns the other end of a TCP connection within this machine.
 *
 * One request finds one socket in the kernel's hash table, so the number of sockets does not matter,
 * as it would for `/proc/net/tcp`. The kernel has answered when `send` returns.
 *
 * Source: sock_diag(7); user_namespaces(7); Linux, `net/ipv4/inet_diag.c`.
 */

import { type HostPort, parseIp } from "../kit/address.ts";
import { utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { openLibc } from "../platform/libc.ts";

const SYMBOLS = {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  send: { parameters: ["i32", "buffer", "usize", "i32"], result: "isize" },
  // It is variadic, but we pass only its fixed arguments.
  open: { parameters: ["buffer", "i32"], result: "i32" },
  read: { parameters: ["i32", "buffer", "usize"], result: "isize" },
  close: { parameters: ["i32"], result: "i32" },
} as const;

const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
/** SOCK_DGRAM, SOCK_CLOEXEC and SOCK_NONBLOCK. */
const SOCKET_TYPE = 0x8_0802;
const NETLINK_SOCK_DIAG = 4;
const [NLMSG_DONE, SOCK_DIAG_BY_FAMILY] = [3, 20];
const [NLM_F_REQUEST, NLM_F_DUMP] = [0x1, 0x300];
const IPPROTO_TCP = 6;
const [TCP_FIN_WAIT1, TCP_LISTEN] = [4, 10];
/** Offsets in an answer: a `struct nlmsghdr`, and an error or a `struct inet_diag_msg`. */
const [TYPE_AT, ERROR_AT, STATE_AT, UID_AT, INODE_AT] = [4, 16, 17, 80, 84];
/** The id of all users that our user namespace does not map. */
const OVERFLOW_UID = 65_534;
/** The number of ids in the machine's first user namespace. */
const ALL_UIDS = 2 ** 32 - 1;

export class SocketOwners implements Disposable {
  /** The id of this process's user. */
  readonly uid: number = Deno.uid() ?? 0;
  /** The same user's id outside our user namespace; `undefined` in the machine's first one. */
  readonly outerUid: number | undefined;
  readonly #libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  readonly #socket: number;
  /** Whether a socket keeps its owner just after `close`. In older kernels, it seems to be root's. */
  readonly #knowsClosed: boolean;
  readonly #buffer = new Uint8Array(4_096);

  /** Returns `undefined` if the system does not tell. Needs no permission afterwards. */
  static open(): SocketOwners | undefined {
    if (Deno.build.os !== "linux") return undefined;
    let owners: SocketOwners;
    try {
      owners = new SocketOwners(openLibc(SYMBOLS));
    } catch {
      return undefined;
    }
    if (owners.#canTell()) return owners;
    owners[Symbol.dispose]();
    return undefined;
  }

  private constructor(libc: Deno.DynamicLibrary<typeof SYMBOLS>) {
    this.#libc = libc;
    const { socket } = libc.symbols;
    this.#socket = socket(AF_NETLINK, SOCKET_TYPE, NETLINK_SOCK_DIAG);
    const [major = 0, minor = 0] = this.#read("/proc/sys/kernel/osrelease")
      .split(".").map((part) => parseInt(part));
    this.#knowsClosed = major * 100 + minor >= 618;
    for (const line of this.#read("/proc/self/uid_map").split("\n")) {
      const [inner = 0, outer = 0, count = 0] = line.trim().split(/ +/)
        .map(Number);
      const isOwn = inner <= this.uid && this.uid < inner + count;
      if (isOwn && count < ALL_UIDS) this.outerUid = outer + this.uid - inner;
    }
  }

  /**
   * Returns the id of the user whose socket is connected from `from` to `to`; `undefined` if this
   * machine has no such socket, or has forgotten its owner.
   *
   * @param device the index of the interface to which the socket is bound, if any
   */
  ownerOf(from: HostPort, to: HostPort, device = 0): number | undefined {
    const [source, target] = [parseIp(from.host), parseIp(to.host)];
    if (source === undefined || target === undefined) return undefined;
    const request = requestOf(source.length === 4 ? AF_INET : AF_INET6);
    const view = new DataView(request.buffer);
    view.setUint16(24, from.port);
    view.setUint16(26, to.port);
    request.set(source, 28);
    request.set(target, 44);
    view.setUint32(60, device, true);
    const answer = this.#ask(request);
    if (answer.getUint16(TYPE_AT, true) !== SOCK_DIAG_BY_FAMILY) return;
    const state = answer.getUint8(STATE_AT);
    // A closed socket has no inode. Without a connection, the kernel finds a listener of that port.
    const isKnown = answer.getUint32(INODE_AT, true) === 0
      ? this.#knowsClosed && state === TCP_FIN_WAIT1
      : state !== TCP_LISTEN;
    return isKnown ? answer.getUint32(UID_AT, true) : undefined;
  }

  [Symbol.dispose](): void {
    this.#libc.symbols.close(this.#socket);
    this.#libc.close();
  }

  #canTell(): boolean {
    // A kernel without `tcp_diag` would say "no such socket" later, so it must list an empty set now.
    const none = this.#ask(requestOf(AF_INET, NLM_F_DUMP));
    const isAmbiguous = this.uid === OVERFLOW_UID &&
      this.outerUid !== undefined;
    return none.getUint16(TYPE_AT, true) === NLMSG_DONE &&
      none.getInt32(ERROR_AT, true) === 0 && !isAmbiguous;
  }

  /** The answer has only zeros if a call fails. */
  #ask(request: Uint8Array<ArrayBuffer>): DataView {
    const { send, read } = this.#libc.symbols;
    send(this.#socket, request, BigInt(request.length), 0);
    read(this.#socket, this.#buffer.fill(0), BigInt(this.#buffer.length));
    return new DataView(this.#buffer.buffer);
  }

  /** Deno denies `/proc` to our executable, and `cat` would delay each start. Empty if it fails. */
  #read(path: string): string {
    const { open, read, close } = this.#libc.symbols;
    const file = open(utf8Bytes(`${path}\0`) as Uint8Array<ArrayBuffer>, 0);
    const count = read(file, this.#buffer, BigInt(this.#buffer.length));
    close(file);
    return utf8Text(this.#buffer.subarray(0, Math.max(0, Number(count))));
  }
}

/** A `struct nlmsghdr` and a `struct inet_diag_req_v2`, without addresses, states or a cookie. */
function requestOf(family: number, flags = 0): Uint8Array<ArrayBuffer> {
  const request = new Uint8Array(72).fill(0xff, 64);
  const view = new DataView(request.buffer);
  view.setUint32(0, request.length, true);
  view.setUint16(4, SOCK_DIAG_BY_FAMILY, true);
  view.setUint16(6, NLM_F_REQUEST | flags, true);
  request.set([family, IPPROTO_TCP], 16);
  return request;
}
