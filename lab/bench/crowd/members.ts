/**
 * Fakes the other members of a large cluster, in a separate process:
 *
 *     deno run -A lab/bench/crowd/members.ts MEMBERS ROLES PORT AGENT
 *
 * Each member has its own loopback address. One socket responds to all pings and queries, and one
 * listener to all push/pulls. Each line on standard input is a `MemberCommand`, and is
 * acknowledged with an output line once its messages are sent.
 *
 * The members pass gossip on between real agents (`gossip.ts`). By default they imitate plain agents,
 * such as HashiCorp's, so that both programs can be measured among the same members. With `areOurs`,
 * they also refute suspicions, and take part in rollouts (`rollouts.ts`).
 */

import { formatIp, parseIp } from "../../../lib/kit/address.ts";
import { EMPTY_BYTES, utf8Bytes } from "../../../lib/kit/bytes.ts";
import { Random } from "../../../lib/kit/random.ts";
import {
  replyPackets,
  windowMs,
} from "../../../lib/serf/query/reply_spreader.ts";
import type { CodecConfig } from "../../../lib/wire/codec_config.ts";
import {
  COMPOUND_PARTS_MAX,
  encodeCompound,
} from "../../../lib/wire/compound.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type NodeState,
  type PushPull,
  type StreamMessage,
} from "../../../lib/wire/messages.ts";
import { PacketCodec } from "../../../lib/wire/packet.ts";
import {
  announceRingForwarding,
  decodeSerfMessage,
  decodeTags,
  encodePushPull,
  encodeSerfMessage,
  encodeTags,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
  type SerfMessage,
} from "../../../lib/wire/serf_messages.ts";
import {
  encodeStreamMessage,
  StreamReader,
  type StreamRole,
} from "../../../lib/wire/stream_frame.ts";
import { pause } from "../../../test/tools/until.ts";
import { push, sealStream } from "../../../test/tools/wire/whole.ts";
import { isPassedOn } from "./gossip.ts";
import { FakeRollouts } from "./rollouts.ts";

type Tags = Readonly<Record<string, string>>;
type Endpoint = Pick<Deno.NetAddr, "hostname" | "port">;

/** What the members do, one after another. */
export type MemberCommand =
  /** All of them tell the agent about themselves, in one exchange of state. */
  | { readonly do: "exchange" }
  /** Members of the role `web` change a tag or fail, so many a second. */
  | {
    readonly do: "change" | "failSingly";
    readonly perSecond: number;
    readonly ms: number;
  }
  /** That share of them fails, as fast as gossip could tell it. */
  | { readonly do: "fail"; readonly share: number }
  /** The oldest are replaced by members with new names and addresses. Half leave, and half fail. */
  | { readonly do: "replace"; readonly count: number }
  /** These say again that they are alive or, if they were replaced, are declared dead again. */
  | { readonly do: "correct"; readonly names: readonly string[] }
  /** All that have failed are back. */
  | { readonly do: "return" }
  /** One sends events, so many a second. */
  | {
    readonly do: "event";
    readonly name: string;
    readonly perSecond: number;
    readonly ms: number;
  };

/** Where the members listen, and what they imitate. */
export interface MemberOptions {
  /** If it is set, they share this address, and need no network of their own. */
  readonly hostname?: string;
  readonly port: number;
  /**
   * Whether they imitate our agent. Each then has its own socket, because a request to repeat an
   * answer does not name its recipient. This excludes `hostname` and the command `replace`.
   */
  readonly areOurs?: boolean;
}

/** Nothing is encrypted. */
export const CONFIG: CodecConfig = {
  label: "",
  keyring: undefined,
  compression: true,
  protocolVersion: 5,
  verifyIncoming: false,
  verifyOutgoing: false,
  nextNonce: () => new Uint8Array(12),
};
const VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5);
/** Higher than the incarnation that any member reaches. */
const INCARNATION_OF_GONE = 10_000;
const META_BYTES_MAX = 512;
const PACKET_BYTES = 1_400;
/** Time between packets, ms. Gossip brings each member about fifteen a second. */
const PACKET_INTERVAL_MS = 5;

/** All members reply to a query of this name. Its payload is the length of their responses. */
export const ANSWERED = "print";
/** Replies that are due within this time are sent together, ms. */
const REPLY_STEP_MS = 10;
/** A ping without an ack is sent again after this time, ms. */
const PING_REPEAT_MS = 2_000;

export class FakeMembers implements AsyncDisposable {
  /** Gets the agent's acks and responses to queries. */
  onReply: (reply: QueryResponse) => void = () => {};
  /**
   * Whether replies wait for an agent that is behind with reading. A test needs this, because a
   * busy machine must slow down both sides alike.
   */
  waitsForAgent = false;
  /** Further agents that get all gossip. */
  otherAgents: readonly Deno.NetAddr[] = [];
  /** Absent unless they imitate our agent. */
  readonly rollouts: FakeRollouts | undefined;
  readonly #states: NodeState[];
  /** The position of each member in `#states`, by name. */
  readonly #indexes = new Map<string, number>();
  /** Returns the state of a new member. Numbers count all members that there ever were. */
  readonly #newMember: (number: number) => NodeState;
  readonly #codec: PacketCodec;
  /** One for all members, or one for each. */
  readonly #sockets: Deno.DatagramConn[] = [];
  readonly #listener: Deno.Listener;
  /** The loops that read the sockets and the listener. */
  readonly #readers: Promise<void>[] = [];
  readonly #random = new Random(1);
  /** The ids of the queries that they have replied to. */
  readonly #answered = new Set<number>();
  readonly #agent: Deno.NetAddr;
  readonly #roles: number;
  readonly #areOurs: boolean;
  #isClosed = false;
  #onAck = () => {};
  #changes = 0;
  #replaced = 0;
  #ltime = 1n;

  /** @param roles the members take turns in so many roles, of which the first is `web` */
  constructor(
    count: number,
    roles: number,
    options: MemberOptions,
    agent: Deno.NetAddr,
  ) {
    const { hostname = "0.0.0.0", port, areOurs = false } = options;
    const shared = options.hostname === undefined
      ? undefined
      : parseIp(hostname);
    this.#areOurs = areOurs;
    // Compressing thousands of answers would take CPU time from the agent that waits for them.
    this.#codec = new PacketCodec({ ...CONFIG, compression: !areOurs });
    this.#roles = roles;
    this.#agent = agent;
    this.#newMember = (i) => ({
      node: {
        name: `member-${i}.example.internal`,
        addr: shared ??
          Uint8Array.of(127, 1 + (i >> 16), (i >> 8) & 255, i & 255),
        port,
        meta: this.#metaOf(tagsOf(i % count, roles, 0)),
        vsn: VERSIONS,
      },
      incarnation: 1,
      state: "alive",
    });
    this.#states = Array.from({ length: count }, (_, i) => this.#newMember(i));
    if (!areOurs) this.#listen(hostname, port);
    for (const i of this.#states.keys()) this.#register(i);
    this.rollouts = areOurs ? this.#startRollouts() : undefined;
    this.#listener = Deno.listen({ hostname, port });
    this.#readers.push(this.#answerStreams());
  }

  /** Afterwards, other members can listen at the same addresses. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    this.rollouts?.[Symbol.dispose]();
    for (const socket of this.#sockets) socket.close();
    this.#listener.close();
    await Promise.all(this.#readers);
  }

  get names(): string[] {
    return this.#states.map(({ node }) => node.name);
  }

  /** Sends a message of the Serf layer to the agent. */
  async send(message: SerfMessage): Promise<void> {
    await this.#gossip([encodeUserMessage(message)]);
  }

  /**
   * Lets a new member join, with these tags on top of the usual ones.
   *
   * @returns its name and its address
   */
  async add(tags: Tags): Promise<{ name: string; ip: string }> {
    const i = this.#states.length;
    const state = this.#newMember(i + this.#replaced);
    const { name, addr } = state.node;
    this.#states.push(state);
    this.#register(i);
    await this.setTags(name, tags);
    await this.send({ kind: "join", ltime: ++this.#ltime, node: name });
    return { name, ip: formatIp(addr) };
  }

  /** Changes tags of a member. An empty value deletes the tag. */
  async setTags(name: string, changes: Tags): Promise<void> {
    const tags = { ...this.#tagsAt(name), ...changes };
    await this.#gossip([this.#revive(this.#indexOf(name), this.#metaOf(tags))]);
  }

  async obey(order: MemberCommand): Promise<void> {
    switch (order.do) {
      case "exchange":
        return await this.#exchange();
      case "change":
        return await repeat(order, () => this.#change());
      case "failSingly":
        return await repeat(
          order,
          () => this.#gossip([this.#kill(this.#nextOfWeb())]),
        );
      case "fail":
        return await this.#fail(Math.round(order.share * this.#states.length));
      case "replace":
        return await this.#replace(order.count);
      case "correct":
        return await this.#gossip(
          order.names.map((name) => this.#truthAbout(name)),
        );
      case "return":
        return await this.#return();
      case "event":
        return await repeat(order, () => this.#sendEvent(order.name));
    }
  }

  // --- Who they are ------------------------------------------------------------

  /** Makes a new entry of `#states` known by its name, and reachable at its address. */
  #register(i: number): void {
    const { name, addr, port } = (this.#states[i] as NodeState).node;
    this.#indexes.set(name, i);
    if (this.#areOurs) this.#listen(formatIp(addr), port, name);
  }

  #indexOf(name: string): number {
    const i = this.#indexes.get(name);
    if (i === undefined) throw new RangeError(`There is no member ${name}`);
    return i;
  }

  #tagsAt(name: string): Tags {
    const { node } = this.#states[this.#indexOf(name)] as NodeState;
    return Object.fromEntries(decodeTags(node.meta).tags);
  }

  #metaOf(tags: Tags): Uint8Array {
    const entries = Object.entries(tags).filter(([, value]) => value !== "");
    const meta = encodeTags(new Map(entries), 5);
    return this.#areOurs ? announceRingForwarding(meta, META_BYTES_MAX) : meta;
  }

  #startRollouts(): FakeRollouts {
    return new FakeRollouts({
      names: () => this.names,
      isDrained: (name) => "drain" in this.#tagsAt(name),
      setDrained: (name, isDrained) =>
        void this.setTags(name, { drain: isDrained ? "yes" : "" }),
      respond: ({ addr, port }, response) =>
        void this.#sendPacket(
          this.#codec.seal(encodeUserMessage(response), { crc: false }),
          { hostname: formatIp(addr), port },
          this.#sockets[this.#indexOf(response.from)],
        ),
    });
  }

  // --- What they say -----------------------------------------------------------

  get #state(): PushPull {
    return {
      kind: "pushPull",
      join: false,
      states: this.#states,
      userState: encodePushPull({
        ltime: 1n,
        statusLTimes: new Map(this.#states.map(({ node }) => [node.name, 1n])),
        leftMembers: [],
        eventLTime: 1n,
        events: [],
        queryLTime: 1n,
      }),
    };
  }

  async #exchange(): Promise<void> {
    using conn: Deno.TcpConn = await Deno.connect({
      ...this.#agent,
      transport: "tcp",
    });
    await write(conn, this.#state, "dialing");
    const reader = new StreamReader(CONFIG, "dialing");
    for await (const part of conn.readable) {
      if (push(reader, part) !== undefined) return;
    }
  }

  async #change(): Promise<void> {
    const i = this.#nextOfWeb();
    const meta = this.#metaOf(tagsOf(i, this.#roles, this.#changes));
    await this.#gossip([this.#revive(i, meta)]);
  }

  /** The index of the member of the role `web` whose turn it is to change. */
  #nextOfWeb(): number {
    const size = Math.ceil(this.#states.length / this.#roles);
    return this.#changes++ % size * this.#roles;
  }

  async #fail(count: number): Promise<void> {
    const messages: Uint8Array[] = [];
    for (let i = this.#states.length - count; i < this.#states.length; i++) {
      messages.push(this.#kill(i));
    }
    await this.#gossip(messages);
  }

  /** @returns the message that says that the member is dead */
  #kill(i: number): Uint8Array {
    const { node, incarnation } = this.#states[i] as NodeState;
    this.#states[i] = { node, incarnation, state: "dead" };
    // With the member itself as the sender, the message would be a leave.
    const from = this.#states.at(i - 1)?.node.name ?? "";
    return encodeMessage({ kind: "dead", incarnation, node: node.name, from });
  }

  async #replace(count: number): Promise<void> {
    const messages: Uint8Array[] = [];
    for (let done = 0; done < count; done++) {
      const i = this.#replaced % this.#states.length;
      const next = this.#newMember(this.#states.length + this.#replaced++);
      const ltime = ++this.#ltime;
      messages.push(
        encodeMessage({ ...next, kind: "alive" }),
        encodeUserMessage({ kind: "join", ltime, node: next.node.name }),
        ...(this.#random.fraction() < 0.5 ? this.#leave(i) : [this.#kill(i)]),
      );
      this.#indexes.delete((this.#states[i] as NodeState).node.name);
      this.#states[i] = next;
      this.#register(i);
    }
    await this.#gossip(messages);
  }

  /** @returns the messages in which the member says that it leaves */
  #leave(i: number): Uint8Array[] {
    const { node: { name: node }, incarnation } = this.#states[i] as NodeState;
    const ltime = ++this.#ltime;
    return [
      encodeUserMessage({ kind: "leave", ltime, node, prune: false }),
      encodeMessage({ kind: "dead", incarnation, node, from: node }),
    ];
  }

  #truthAbout(name: string): Uint8Array {
    const i = this.#indexes.get(name) ?? -1;
    const state = this.#states[i];
    if (state !== undefined) return this.#revive(i, state.node.meta);
    const [from = ""] = this.names;
    const incarnation = INCARNATION_OF_GONE;
    return encodeMessage({ kind: "dead", incarnation, node: name, from });
  }

  async #return(): Promise<void> {
    const messages: Uint8Array[] = [];
    for (const [i, { node, state }] of this.#states.entries()) {
      if (state === "dead") messages.push(this.#revive(i, node.meta));
    }
    await this.#gossip(messages);
  }

  /** @returns the message in which the member says that it is alive, with these tags */
  #revive(i: number, meta: Uint8Array): Uint8Array {
    const { node, incarnation } = this.#states[i] as NodeState;
    const next: NodeState = {
      state: "alive",
      incarnation: incarnation + 1,
      node: { ...node, meta },
    };
    this.#states[i] = next;
    return encodeMessage({ ...next, kind: "alive" });
  }

  async #sendEvent(name: string): Promise<void> {
    await this.send({
      kind: "userEvent",
      ltime: ++this.#ltime,
      name,
      payload: EMPTY_BYTES,
      coalesce: false,
    });
  }

  async #gossip(messages: readonly Uint8Array[]): Promise<void> {
    let packet: Uint8Array[] = [];
    let length = 0;
    for (const message of [...messages, undefined]) {
      const isFull =
        length + (message?.length ?? PACKET_BYTES) > PACKET_BYTES ||
        packet.length === COMPOUND_PARTS_MAX;
      if (isFull && packet.length > 0) {
        const sealed = this.#codec.seal(encodeCompound(packet), { crc: false });
        for (const agent of [this.#agent, ...this.otherAgents]) {
          await this.#sendPacket(sealed, agent);
        }
        packet = [];
        length = 0;
      }
      if (message === undefined) return;
      if (length === 0 && message !== messages[0]) {
        await pause(PACKET_INTERVAL_MS);
      }
      packet.push(message);
      length += message.length + 2;
    }
  }

  async #sendPacket(
    packet: Uint8Array,
    { hostname, port }: Endpoint,
    socket: Deno.DatagramConn | undefined = this.#sockets[0],
  ): Promise<void> {
    try {
      await socket?.send(packet, { transport: "udp", hostname, port });
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  // --- What they answer ----------------------------------------------------------

  /** @param owner the member that the socket belongs to; absent if all share it */
  #listen(hostname: string, port: number, owner?: string): void {
    const socket = Deno.listenDatagram({ transport: "udp", hostname, port });
    this.#sockets.push(socket);
    const reader = this.#answerPackets(socket, owner).catch((error) => {
      if (!this.#isClosed) throw error;
    });
    this.#readers.push(reader);
  }

  async #answerPackets(
    socket: Deno.DatagramConn,
    owner: string | undefined,
  ): Promise<void> {
    const buffer = new Uint8Array(2 * PACKET_BYTES);
    while (true) {
      const [packet, address] = await socket.receive(buffer);
      const from = address as Deno.NetAddr;
      for (const part of this.#codec.open(packet.slice()).parts) {
        const message = decodeMessage(part);
        await this.#passOn(message, part, from, socket);
        if (message.kind === "user") this.#onMessage(message.body, owner);
        if (message.kind === "ack") this.#onAck();
        if (message.kind === "suspect" || message.kind === "dead") {
          await this.#refute(message.node, message.incarnation);
        }
        if (message.kind !== "ping") continue;
        const { seqNo } = message;
        const ack = encodeMessage({ kind: "ack", seqNo, payload: EMPTY_BYTES });
        const sealed = this.#codec.seal(ack, { crc: false });
        await this.#sendPacket(sealed, from, socket);
      }
    }
  }

  async #passOn(
    message: Message,
    bytes: Uint8Array,
    from: Endpoint,
    socket: Deno.DatagramConn,
  ): Promise<void> {
    if (this.otherAgents.length === 0) return;
    if (!isPassedOn(message, (name) => this.#indexes.has(name))) return;
    const packet = this.#codec.seal(bytes, { crc: false });
    for (const agent of [this.#agent, ...this.otherAgents]) {
      if (agent.hostname === from.hostname && agent.port === from.port) {
        continue;
      }
      await this.#sendPacket(packet, agent, socket);
    }
  }

  /** Lets a live member contradict the claim that it is suspect or dead. */
  async #refute(name: string, incarnation: number): Promise<void> {
    if (!this.#areOurs || !this.#indexes.has(name)) return;
    const own = this.#states[this.#indexOf(name)] as NodeState;
    if (own.state !== "alive" || incarnation < own.incarnation) return;
    await this.setTags(name, {});
  }

  #onMessage(body: Uint8Array, recipient: string | undefined): void {
    const message = decodeSerfMessage(body);
    if (message.kind === "queryResponse") this.onReply(message);
    if (message.kind === "query" && recipient !== undefined) {
      this.rollouts?.handleQuery(message, recipient);
    }
    if (message.kind !== "query" || message.name !== ANSWERED) return;
    if (this.#answered.has(message.id)) return;
    this.#answered.add(message.id);
    this.#reply(message);
  }

  /** Each member sends an ack and a response, at a random time in the window of real agents. */
  async #reply(query: QueryMessage): Promise<void> {
    const { ltime, id } = query;
    const bytes = Number(new TextDecoder().decode(query.payload));
    const packetOf = (from: string, flags: number, payload: Uint8Array) => {
      const reply = { ltime, id, from, flags, payload };
      const message = encodeUserMessage({ kind: "queryResponse", ...reply });
      return this.#codec.seal(message, { crc: false });
    };
    const spreadMs = windowMs(replyPackets(query, this.#states.length), bytes);
    const replies = this.#states.map(({ node: { name } }) => ({
      afterMs: this.#random.fraction() * spreadMs,
      packets: [
        packetOf(name, ResponseFlag.ack, EMPTY_BYTES),
        packetOf(name, 0, this.#text(bytes)),
      ],
    })).sort((a, b) => a.afterMs - b.afterMs);
    // A step that begins late does not catch up, since real members are not held up together.
    for (const step of Map.groupBy(replies, stepOf).values()) {
      const ended = pause(REPLY_STEP_MS);
      for (const packet of step.flatMap(({ packets }) => packets)) {
        await this.#sendPacket(packet, this.#agent);
      }
      if (this.waitsForAgent) await this.#agentHasRead();
      await ended;
    }
  }

  /** The agent reads its packets in order, so its ack of a ping shows that it has read the rest. */
  async #agentHasRead(): Promise<void> {
    const acked = new Promise<void>((resolve) => this.#onAck = resolve);
    const source = { sourceAddr: EMPTY_BYTES, sourcePort: 0, sourceNode: "" };
    const ping = encodeMessage({ kind: "ping", seqNo: 1, node: "", ...source });
    await this.#gossip([ping]);
    // Our one socket gets the packets for all members, so it can overflow and lose the ack.
    const timer = setInterval(() => this.#gossip([ping]), PING_REPEAT_MS);
    await acked;
    clearInterval(timer);
  }

  /** Random hexadecimal digits, which compress about as well as the output of a command. */
  #text(length: number): Uint8Array {
    const digits = this.#random.fill(new Uint8Array(length)).toHex();
    return utf8Bytes(digits.slice(0, length));
  }

  async #answerStreams(): Promise<void> {
    for await (const conn of this.#listener) {
      this.#answerStream(conn).catch(() => {}).finally(() => conn.close());
    }
  }

  async #answerStream(conn: Deno.Conn): Promise<void> {
    const reader = new StreamReader(CONFIG, "accepting");
    const buffer = new Uint8Array(65_536);
    for (let count; (count = await conn.read(buffer)) !== null;) {
      const message = push(reader, buffer.slice(0, count));
      if (message === undefined) continue;
      await write(
        conn,
        message.kind === "ping"
          ? { kind: "ack", seqNo: message.seqNo, payload: EMPTY_BYTES }
          : this.#state,
        "accepting",
      );
      return;
    }
  }
}

function encodeUserMessage(message: SerfMessage): Uint8Array {
  return encodeMessage({ kind: "user", body: encodeSerfMessage(message) });
}

function stepOf({ afterMs }: { readonly afterMs: number }): number {
  return Math.floor(afterMs / REPLY_STEP_MS);
}

/** Does something so many times a second, for a while. */
async function repeat(
  { perSecond, ms }: { readonly perSecond: number; readonly ms: number },
  work: () => Promise<void>,
): Promise<void> {
  const startMs = performance.now();
  for (let dueMs = 0; dueMs < ms; dueMs += 1_000 / perSecond) {
    await pause(Math.max(0, startMs + dueMs - performance.now()));
    await work();
  }
}

async function write(
  conn: Deno.Conn,
  message: StreamMessage,
  role: StreamRole,
): Promise<void> {
  const bytes = sealStream(encodeStreamMessage(message), CONFIG, role);
  for (let at = 0; at < bytes.length;) {
    at += await conn.write(bytes.subarray(at));
  }
}

/** Tags as a real cluster has them. */
function tagsOf(i: number, roles: number, change: number): Tags {
  return {
    role: i % roles === 0 ? "web" : `role${i % roles}`,
    dc: `dc${i % 3}`,
    port: "8080",
    rev: `${change}`,
  };
}

if (import.meta.main) {
  const [count, roles, port, agent = ""] = Deno.args;
  const [hostname = "", agentPort] = agent.split(":");
  const members = new FakeMembers(
    Number(count),
    Number(roles),
    { port: Number(port) },
    {
      transport: "tcp",
      hostname,
      port: Number(agentPort),
    },
  );
  console.log("ready");
  const lines = Deno.stdin.readable.pipeThrough(new TextDecoderStream());
  for await (const text of lines) {
    for (const line of text.split("\n").filter(Boolean)) {
      await members.obey(JSON.parse(line));
      console.log("done");
    }
  }
  Deno.exit();
}
