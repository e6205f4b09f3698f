/** Listens with `node:net` and `node:dgram`. */

import dgram from "node:dgram";
import { once } from "node:events";
import net from "node:net";
import type {
  NetAddress,
  TcpConn,
  TcpListener,
  UdpAddress,
  UdpConn,
} from "../contract.ts";
import { NodeConn } from "./conn.ts";

/** Maximum number of queued packets or connections. The kernel's queues have the same length. */
const WAITING_MAX = 1_024;

/** A bounded queue from Node's events to a single consumer that awaits each item. */
class Arrivals<T> {
  readonly #waiting: T[] = [];
  readonly #drop: (each: T) => void;
  #taker: PromiseWithResolvers<T> | undefined;
  #isClosed = false;

  /** @param drop disposes of an item if the queue is full or closed */
  constructor(drop: (each: T) => void) {
    this.#drop = drop;
  }

  put(each: T): void {
    if (this.#taker !== undefined) {
      this.#taker.resolve(each);
      this.#taker = undefined;
    } else if (this.#isClosed || this.#waiting.length >= WAITING_MAX) {
      this.#drop(each);
    } else this.#waiting.push(each);
  }

  /** @throws {Error} named `BadResource` after `close` */
  take(): Promise<T> {
    const first = this.#waiting.shift();
    if (first !== undefined) return Promise.resolve(first);
    if (this.#isClosed) return Promise.reject(closedError());
    this.#taker = Promise.withResolvers();
    return this.#taker.promise;
  }

  fail(error: Error): void {
    this.#taker?.reject(error);
    this.#taker = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.fail(closedError());
    for (const each of this.#waiting.splice(0)) this.#drop(each);
  }
}

function closedError(): Error {
  const error = new Error("Listener has been closed");
  error.name = "BadResource";
  return error;
}

export async function listenTcp(
  { hostname, port }: NetAddress,
): Promise<TcpListener> {
  const conns = new Arrivals<TcpConn>((conn) => conn.close());
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    const conn = new NodeConn(socket);
    // Its peer may be gone already.
    if (conn.remoteAddr.hostname === "") conn.close();
    else conns.put(conn);
  });
  const isListening = once(server, "listening");
  // Otherwise all workers of `node:cluster` would get one port, which UDP cannot share.
  server.listen({ host: hostname, port, exclusive: true });
  await isListening;
  server.on("error", (error) => conns.fail(error));
  const { address, port: bound } = server.address() as net.AddressInfo;
  return {
    addr: { hostname: address, port: bound },
    accept: () => conns.take(),
    close: () => {
      conns.close();
      server.close();
    },
  };
}

export async function listenUdp(
  { hostname, port }: NetAddress,
): Promise<UdpConn> {
  const packets = new Arrivals<[Uint8Array, NetAddress]>(() => {});
  const socket = dgram.createSocket({
    type: hostname.includes(":") ? "udp6" : "udp4",
    // We have only IP addresses, and looking up one would cost a turn of the event loop for
    // each packet.
    lookup: (host, _options, done) =>
      done(null, host, host.includes(":") ? 6 : 4),
  });
  const isListening = once(socket, "listening");
  socket.bind({ address: hostname, port, exclusive: true });
  await isListening;
  socket.on("error", (error) => packets.fail(error));
  socket.on("message", ({ buffer, byteOffset, length }, from) =>
    packets.put([
      // Not the `Buffer` itself: its `slice` does not copy.
      new Uint8Array(buffer as ArrayBuffer, byteOffset, length),
      { hostname: from.address, port: from.port },
    ]));
  const { address, port: bound } = socket.address();
  return {
    addr: { hostname: address, port: bound },
    receive: () => packets.take(),
    send: (bytes: Uint8Array, to: UdpAddress) =>
      new Promise((resolve, reject) =>
        socket.send(
          bytes,
          to.port,
          to.hostname,
          (error) => error ? reject(error) : resolve(bytes.length),
        )
      ),
    close: () => {
      packets.close();
      socket.close();
    },
  };
}
