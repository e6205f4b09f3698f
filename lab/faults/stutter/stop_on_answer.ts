/**
 * Lets the kernel stop an agent while the agent works.
 *
 * An agent sleeps most of the time. SIGSTOP interrupts its wait for input, so after SIGCONT its
 * timers run before it looks for anything else. A stalled machine has no such effect, and some
 * races need the other order. So we send the agent a question over UDP, from a socket that sends
 * SIGSTOP to the agent when the answer arrives.
 *
 * Process 1 of a namespace ignores a signal that is sent this way.
 *
 * Source: fcntl(2), F_SETOWN and F_SETSIG. The numbers are those of Linux on x86-64 and ARM64.
 */

import assert from "node:assert/strict";
import { openLibc } from "../../../lib/platform/libc.ts";

const AF_INET = 2;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x8_0000;
const F_SETFL = 4;
const F_SETOWN = 8;
const F_SETSIG = 10;
const O_ASYNC = 0x2000;
const SIGSTOP = 19;
const SOCKADDR_BYTES = 16;

const SYMBOLS = {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  fcntl: { parameters: ["i32", "i32", "i32"], result: "i32" },
  sendto: {
    parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"],
    result: "isize",
  },
  close: { parameters: ["i32"], result: "i32" },
} as const;

/**
 * Sends the question to a port of 127.0.0.1. Until the result is disposed, an answer stops the
 * process. The caller must then continue it. Nothing happens if the process has ended.
 */
export function stopOnAnswer(
  pid: number,
  { port, question }: { readonly port: number; readonly question: Uint8Array },
): Disposable {
  const libc = openLibc(SYMBOLS);
  const { socket, fcntl, sendto, close } = libc.symbols;
  const fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  assert.ok(fd >= 0, "Cannot open a UDP socket");
  fcntl(fd, F_SETOWN, pid);
  fcntl(fd, F_SETSIG, SIGSTOP);
  fcntl(fd, F_SETFL, O_ASYNC);
  const address = new Uint8Array(SOCKADDR_BYTES);
  address.set([AF_INET, 0, port >> 8, port & 0xff, 127, 0, 0, 1]);
  const bytes = question.slice();
  sendto(fd, bytes, BigInt(bytes.length), 0, address, SOCKADDR_BYTES);
  return {
    [Symbol.dispose](): void {
      // A child that we have just started may still have a copy of the socket.
      fcntl(fd, F_SETFL, 0);
      close(fd);
      libc.close();
    },
  };
}
