/**
 * Discovers agents on the local network by multicast DNS.
 *
 * IPv4 and IPv6 are used in parallel. A family that this machine or its interface
 * lacks is skipped if the other one works. Questions are sent from a port that the
 * system chooses, and answers return there, as with HashiCorp's agents. So agents
 * on the same machine do not receive each other's answers.
 *
 * This uses `node:dgram`, because Deno's sockets cannot choose the interface to
 * send from. Only agents with discovery load it.
 *
 * Source: hashicorp/mdns `server.go`, `client.go`.
 */

import dgram from "node:dgram";
import { once } from "node:events";
import { Budget, SourceBudgets } from "../../../kit/budget.ts";
import type { LogLevel } from "../../../kit/log.ts";
import { monotonicMs, pause } from "../../../system/clock.ts";
import { interfaceAddresses } from "../../../net/interfaces.ts";
import {
  answerTo,
  type DiscoveredService,
  encodeServiceQuestion,
  endpointsIn,
  MDNS_PORT,
} from "./message.ts";
import { systemErrorText } from "../../../system/system_error.ts";

export interface MdnsOptions {
  /** The name of the interface; empty to let the system choose. */
  readonly iface: string;
  /** An interface that is used in addition. It is enough that one of the two works. */
  readonly secondIface?: string | undefined;
  readonly usesIpv4: boolean;
  readonly usesIpv6: boolean;
  /** The default is 5353. Only tests use other ports. */
  readonly port?: number | undefined;
}

interface Family {
  readonly name: "IPv4" | "IPv6";
  readonly type: "udp4" | "udp6";
  readonly group: string;
}

const IPV4: Family = { name: "IPv4", type: "udp4", group: "224.0.0.251" };
const IPV6: Family = { name: "IPv6", type: "udp6", group: "ff02::fb" };
/** Longer packets are ignored, bytes. */
const PACKET_BYTES_MAX = 9_000;
/** How many agents a poll may find; later polls find the others. */
const FOUND_MAX = 1_024;

/**
 * Limits how many questions an agent answers.
 *
 * An answer is about five times as long as its question, and goes to the sender's
 * address, which anyone on the network can forge. An agent that gets no answer
 * asks again after a minute.
 */
export class MdnsBudget {
  /**
   * The limit for one host. Each agent asks once a minute over IPv4 and IPv6, and many agents may
   * start together on one machine.
   */
  readonly #hosts = new SourceBudgets(
    { perSecond: 4, burst: 64 },
    { sourcesMax: 256 },
  );
  /** The limit for all hosts together. It lets about a thousand agents start at once. */
  readonly #all = new Budget({ perSecond: 128, burst: 1_024 });

  take(host: string, nowMs: number): boolean {
    return this.#hosts.take(host, 1, nowMs) && this.#all.take(1, nowMs);
  }
}

/**
 * Answers questions about our service, until the sockets are closed.
 *
 * @param onRefused called for each question beyond the budget
 * @throws {Error} when no family works
 */
export async function answerMdns(
  service: DiscoveredService,
  options: MdnsOptions,
  onRefused: () => void = () => {},
): Promise<MdnsSockets> {
  const { port = MDNS_PORT } = options;
  const budget = new MdnsBudget();
  return await openAll(options, port, (socket, group) => {
    socket.on("message", (bytes, from) => {
      if (bytes.length > PACKET_BYTES_MAX) return;
      const answer = answerTo(bytes, service, from.port);
      if (answer === undefined) return;
      if (budget.take(from.address, monotonicMs())) {
        socket.send(answer, from.port, from.address);
      } else onRefused();
    });
    return (at) => socket.addMembership(group, at);
  });
}

/**
 * Asks once for the agents of a cluster.
 *
 * @param onFound receives each new `ip:port`
 * @throws {Error} when the question could not be sent over any family
 */
export async function pollMdns(
  cluster: string,
  options: MdnsOptions & {
    readonly waitMs: number;
    /** Ends the wait for answers early. */
    readonly signal?: AbortSignal;
  },
  onFound: (endpoint: string) => void,
): Promise<void> {
  const [id = 0] = crypto.getRandomValues(new Uint16Array(1));
  const question = encodeServiceQuestion(cluster, id);
  const found = new Set<string>();
  const { port = MDNS_PORT } = options;
  const sockets = await openAll(options, 0, (socket, group) => {
    socket.on("message", (bytes) => {
      if (bytes.length > PACKET_BYTES_MAX) return;
      for (const endpoint of endpointsIn(bytes, cluster)) {
        if (found.has(endpoint) || found.size >= FOUND_MAX) continue;
        found.add(endpoint);
        onFound(endpoint);
      }
    });
    // Agents on this machine should receive it, too.
    socket.setMulticastLoopback(true);
    return async (from) => {
      if (from !== undefined) socket.setMulticastInterface(from);
      const error = await new Promise<Error | null>((done) =>
        socket.send(question, port, group, done)
      );
      if (error) throw error;
    };
  });
  await pause(options.waitMs, options.signal);
  sockets.close();
}

export interface MdnsSockets {
  /** Lines for the log about the requested families that do not work. */
  readonly missing: readonly (readonly [LogLevel, string])[];
  close(): void;
}

/** Gets the address of an interface; `undefined` lets the system choose. */
type InterfaceAction = (address: string | undefined) => void | Promise<void>;

/**
 * Runs an action on each interface.
 *
 * @throws {Error} the first error, if it has failed on all of them
 */
async function onInterfaces(
  { iface, secondIface }: MdnsOptions,
  family: Family,
  action: InterfaceAction,
): Promise<void> {
  const names = secondIface === undefined ? [iface] : [iface, secondIface];
  const errors: unknown[] = [];
  for (const name of names) {
    try {
      await action(addressOf(name, family));
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length === names.length) throw errors[0];
}

/**
 * Opens a socket for each family, skipping those that do not work.
 *
 * @param port a port that is shared with other programs, or 0 for a private one
 * @param prepare sets up each socket, and returns what to do with it on each interface
 * @throws {Error} if no family works
 */
async function openAll(
  options: MdnsOptions,
  port: number,
  prepare: (socket: dgram.Socket, group: string) => InterfaceAction,
): Promise<MdnsSockets> {
  const { usesIpv4, usesIpv6 } = options;
  const isShared = port !== 0;
  const sockets: dgram.Socket[] = [];
  const missing: (readonly [LogLevel, string])[] = [];
  const errors: string[] = [];
  for (const family of [usesIpv4 && IPV4, usesIpv6 && IPV6]) {
    if (!family) continue;
    const { type } = family;
    const socket = dgram.createSocket({
      type,
      reuseAddr: isShared,
      ...(type === "udp6" && { ipv6Only: isShared }),
    });
    // One packet could not be sent or read; later ones may work.
    socket.on("error", () => {});
    try {
      socket.bind(port);
      await once(socket, "listening");
      await onInterfaces(options, family, prepare(socket, family.group));
      sockets.push(socket);
    } catch (error) {
      socket.close();
      errors.push(`${family.group}: ${systemErrorText(error)}`);
      missing.push(unavailableLogLine(family, error));
    }
  }
  if (sockets.length === 0) throw new Error(errors.join("; "));
  return {
    missing,
    close: () => sockets.forEach((socket) => socket.close()),
  };
}

/**
 * Returns the log line for an address family that cannot be used. A machine without IPv6 is
 * harmless. A port that another program holds deserves a warning: we still find others from our
 * private port, so discovery seems to work, but they cannot find us.
 */
function unavailableLogLine(
  { name }: Family,
  error: unknown,
): [LogLevel, string] {
  if ((error as { code?: unknown }).code !== "EADDRINUSE") {
    return ["DEBUG", `Not listening over ${name}: ${systemErrorText(error)}`];
  }
  return [
    "WARN",
    `Another program holds UDP port 5353 over ${name} and does not share it, ` +
    "so that others cannot discover this agent there. End that program, have " +
    `it share the port, or use -mdns-disable-${name.toLowerCase()}`,
  ];
}

/**
 * Returns the address by which a socket selects an interface.
 *
 * @throws {Error} if IPv4 is wanted and the interface has no such address
 */
function addressOf(iface: string, { type }: Family): string | undefined {
  if (iface === "") return undefined;
  if (type === "udp6") return `::%${iface}`;
  const address = interfaceAddresses(iface)
    ?.find((each) => !each.includes(":"));
  if (address !== undefined) return address;
  throw new Error(`interface ${iface} has no IPv4 address`);
}
