/**
 * The network of virtual machines: UDP and TCP over IPv4, with cuts and packet loss.
 *
 * A cut drops packets in silence. TCP then retransmits, so its bytes arrive when the cut has healed.
 * The system accepts connections and buffers bytes for a suspended process, and it closes the sockets
 * of a process that ends. Buffers have no limit, and an established connection has no timeout.
 */

import type { Random } from "../../../lib/kit/random.ts";
import { closedError, systemError } from "./errors.ts";
import type { VirtualProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";

/** The address of the test itself, which no cut affects. */
export const OBSERVER_IP = "10.255.255.254";
const LOOPBACK = "127.0.0.1";
const ANY = "0.0.0.0";
/** The first of the ports that the system chooses. */
const EPHEMERAL_PORT = 32_768;
/** A packet takes between this time and twice as long, ms. */
const DELAY_MS = 0.2;
const RETRANSMIT_MS = 1_000;
/** Linux sends a SYN again after these times, and then gives up, ms. Source: tcp(7). */
const SYN_WAITS_MS = [1, 2, 4, 8, 16, 32, 64].map((s) => s * 1_000);

/** Who uses a socket: a process, and the address of its machine. */
export interface Owner {
  readonly process: VirtualProcess;
  readonly ip: string;
}

interface Address {
  readonly hostname: string;
  readonly port: number;
}

interface Cut {
  readonly ips: readonly string[];
  readonly ports: readonly number[] | undefined;
}

type Packet = [Uint8Array, Deno.NetAddr];

/** What has arrived for a socket, and the call that waits for it. */
class Inbox<Item> {
  isClosed = false;
  readonly items: Item[] = [];
  #waiter: PromiseWithResolvers<Item> | undefined;

  constructor(readonly owner: Owner) {}

  put(item: Item): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    if (waiter === undefined) this.items.push(item);
    else this.owner.process.wake(() => waiter.resolve(item));
  }

  take(): Promise<Item> {
    if (this.isClosed) return Promise.reject(closedError());
    if (this.items.length > 0) {
      return Promise.resolve(this.items.shift() as Item);
    }
    this.#waiter = Promise.withResolvers();
    return this.#waiter.promise;
  }

  close(): void {
    this.isClosed = true;
    const waiter = this.#waiter;
    this.#waiter = undefined;
    if (waiter) this.owner.process.wake(() => waiter.reject(closedError()));
  }
}

/** A port that a process has bound. */
class Port<Item> extends Inbox<Item> {
  constructor(
    owner: Owner,
    readonly addr: Deno.NetAddr,
    private readonly release: () => void,
  ) {
    super(owner);
    owner.process.resources.add(this);
  }

  override close(): void {
    if (!this.owner.process.resources.delete(this)) return;
    this.release();
    super.close();
  }
}

export class VirtualNetwork {
  /** The share of UDP packets that get lost. */
  loss = 0;
  /** For a machine's address, how much later the UDP packets for it arrive, ms. */
  readonly lagsMs = new Map<string, number>();
  /** By the address of the machine, and the port. */
  readonly #udp = new Map<string, Port<Packet>>();
  readonly #tcp = new Map<string, Port<Connection>>();
  readonly #cuts = new Set<Cut>();
  #portCount = 0;

  constructor(readonly scheduler: Scheduler, private readonly random: Random) {}

  /**
   * Drops the packets between these machines and all others.
   *
   * @param ports only the packets from or to these ports
   * @returns what heals the cut
   */
  cut(ips: readonly string[], ports?: readonly number[]): () => void {
    const cut = { ips, ports };
    this.#cuts.add(cut);
    return () => this.#cuts.delete(cut);
  }

  passes(from: Address, to: Address): boolean {
    for (const { ips, ports } of this.#cuts) {
      if (
        ips.includes(from.hostname) !== ips.includes(to.hostname) &&
        (!ports || ports.includes(from.port) || ports.includes(to.port)) &&
        from.hostname !== OBSERVER_IP && to.hostname !== OBSERVER_IP
      ) return false;
    }
    return true;
  }

  delayMs(): number {
    return DELAY_MS * (1 + this.random.fraction());
  }

  listenDatagram(owner: Owner, at: Partial<Address>): object {
    const port = this.#bind(this.#udp, "udp", owner, at);
    const from = { ...port.addr, hostname: owner.ip };
    const send = (bytes: Uint8Array, to: Address) => {
      if (port.isClosed) return Promise.reject(closedError());
      const packet: Packet = [new Uint8Array(bytes), from];
      const target = remoteOf(owner, to);
      const isLost = this.loss > 0 && this.random.chance(this.loss);
      if (!isLost && this.passes(from, target)) {
        this.scheduler.after(
          this.delayMs() + (this.lagsMs.get(target.hostname) ?? 0),
          () => this.#udp.get(keyOf(target))?.put(packet),
        );
      }
      return Promise.resolve(bytes.length);
    };
    const { addr } = port;
    return {
      addr,
      send,
      receive: () => port.take(),
      close: () => port.close(),
    };
  }

  listen(
    owner: Owner,
    at: Partial<Address>,
  ): { addr: Address; accept(): Promise<Connection>; close(): void } {
    const port = this.#bind(this.#tcp, "tcp", owner, at);
    const close = () => {
      for (const waiting of port.items) waiting.close();
      port.close();
    };
    return { addr: port.addr, accept: () => port.take(), close };
  }

  connect(
    owner: Owner,
    { signal, ...to }: Address & { readonly signal?: AbortSignal },
  ): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>();
    const from = { hostname: owner.ip, port: this.#nextPort() };
    const target = remoteOf(owner, to);
    const abort = () => reject(signal?.reason);
    const attempt = (count: number) => {
      const waitMs = SYN_WAITS_MS[count];
      if (signal?.aborted) return abort();
      if (waitMs !== undefined && !this.passes(from, target)) {
        return owner.process.after(waitMs, () => attempt(count + 1));
      }
      signal?.removeEventListener("abort", abort);
      if (waitMs === undefined) return reject(systemError("ETIMEDOUT"));
      const port = this.#tcp.get(keyOf(target));
      if (port === undefined) return reject(systemError("ECONNREFUSED"));
      const ours = new Connection(this, owner, from, target);
      port.put(new Connection(this, port.owner, target, from, ours));
      resolve(ours);
    };
    signal?.addEventListener("abort", abort);
    owner.process.after(2 * this.delayMs(), () => attempt(0));
    return promise;
  }

  #bind<Item>(
    ports: Map<string, Port<Item>>,
    transport: "tcp" | "udp",
    owner: Owner,
    { hostname = ANY, port: wanted }: Partial<Address>,
  ): Port<Item> {
    if (![ANY, LOOPBACK, owner.ip].includes(hostname)) {
      throw systemError("EADDRNOTAVAIL");
    }
    const addr = { transport, hostname, port: wanted || this.#nextPort() };
    const key = keyOf({ hostname: owner.ip, port: addr.port });
    if (ports.has(key)) throw systemError("EADDRINUSE");
    const port = new Port<Item>(owner, addr, () => ports.delete(key));
    ports.set(key, port);
    return port;
  }

  #nextPort(): number {
    return EPHEMERAL_PORT + this.#portCount++ % EPHEMERAL_PORT;
  }
}

/** One end of a TCP connection, with the part of `Deno.TcpConn` that we use. */
export class Connection implements Disposable {
  readonly #network: VirtualNetwork;
  /** `null` is the end of the stream. */
  readonly #inbox: Inbox<Uint8Array | null>;
  readonly #unsent: (Uint8Array | null)[] = [];
  #peer: Connection | undefined;
  /** Whether the peer has refused bytes, because it was closed. */
  #isReset = false;
  #readable: ReadableStream<Uint8Array> | undefined;

  constructor(
    network: VirtualNetwork,
    owner: Owner,
    readonly localAddr: Address,
    readonly remoteAddr: Address,
    peer?: Connection,
  ) {
    this.#network = network;
    this.#inbox = new Inbox(owner);
    this.#peer = peer;
    if (peer !== undefined) peer.#peer = this;
    owner.process.resources.add(this);
  }

  async read(into: Uint8Array): Promise<number | null> {
    const bytes = await this.#inbox.take();
    if (bytes === null || bytes.length > into.length) {
      this.#inbox.items.unshift(bytes && bytes.subarray(into.length));
    }
    if (bytes === null) return null;
    into.set(bytes.subarray(0, into.length));
    return Math.min(bytes.length, into.length);
  }

  write(bytes: Uint8Array): Promise<number> {
    if (this.#inbox.isClosed) return Promise.reject(closedError());
    if (this.#isReset) return Promise.reject(systemError("EPIPE"));
    this.#send(new Uint8Array(bytes));
    return Promise.resolve(bytes.length);
  }

  closeWrite(): Promise<void> {
    return Promise.resolve(this.#send(null));
  }

  get readable(): ReadableStream<Uint8Array> {
    return this.#readable ??= new ReadableStream({
      pull: async (stream) => {
        const bytes = await this.#inbox.take();
        if (bytes === null) stream.close();
        else stream.enqueue(bytes);
      },
    });
  }

  get writable(): WritableStream<Uint8Array> {
    return new WritableStream({
      write: async (bytes) => void await this.write(bytes),
    });
  }

  setNoDelay(): void {}

  close(): void {
    if (!this.#inbox.owner.process.resources.delete(this)) return;
    this.#send(null);
    this.#inbox.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #send(bytes: Uint8Array | null): void {
    if (this.#unsent.push(bytes) > 1) return;
    this.#network.scheduler.after(this.#network.delayMs(), this.#deliver);
  }

  readonly #deliver = (): void => {
    if (!this.#network.passes(this.localAddr, this.remoteAddr)) {
      return void this.#network.scheduler.after(RETRANSMIT_MS, this.#deliver);
    }
    const inbox = (this.#peer as Connection).#inbox;
    for (const bytes of this.#unsent.splice(0)) {
      if (!inbox.isClosed) inbox.put(bytes);
      else if (bytes !== null) this.#isReset = true;
    }
  };
}

function remoteOf({ ip }: Owner, { hostname, port }: Address): Address {
  return { hostname: hostname === LOOPBACK ? ip : hostname, port };
}

function keyOf({ hostname, port }: Address): string {
  return `${hostname}:${port}`;
}
