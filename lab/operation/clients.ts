/** The site as its users see it: steady requests through HAProxy, and the lists of servers. */

import { Buffer } from "node:buffer";
import dnsPacket from "dns-packet";
import type { List, ListKind, Reading, Request } from "./history.ts";
import type { Machine } from "./machine.ts";
import { ipOf, type Name, SERVERS } from "./names.ts";
import { HAPROXY_SOCKET, PORTS } from "./settings.ts";
import type { World } from "./world.ts";

const READ_EVERY_MS = 200;
const ANSWER_MS_MAX = 1_000;
/** Longer than HAProxy tries to connect: four times 5 s. */
const REQUEST_MS_MAX = 30_000;
const DNS_QUESTION = dnsPacket.encode({
  type: "query",
  questions: [{ type: "A", name: "web.role.serf" }],
});

/**
 * Sends requests to a port of HAProxy, each on a connection of its own, for ever. The path of a
 * request has that port and its time.
 *
 * @returns the requests that have ended; it grows
 */
export function sendRequests(
  port: number,
  perSecond: number,
  nowMs: () => number,
): readonly Request[] {
  const requests: Request[] = [];
  setInterval(async () => {
    const fromMs = nowMs();
    const answer = await exchange(
      Deno.connect({ hostname: ipOf("lb"), port }),
      `GET /${port}/${fromMs} HTTP/1.0\r\nHost: site\r\n\r\n`,
      REQUEST_MS_MAX,
    ).catch(() => "");
    const status = Number(/^HTTP\/1\.\d (\d+)/.exec(answer)?.[1] ?? 0);
    requests.push({ fromMs, untilMs: nowMs(), status });
  }, 1_000 / perSecond);
  return requests;
}

/** Sends a text, and reads until the other side closes the connection. */
async function exchange(
  connecting: Promise<Deno.Conn>,
  text: string,
  timeoutMs: number,
): Promise<string> {
  using connection = await connecting;
  const timer = setTimeout(() => connection.close(), timeoutMs);
  try {
    await connection.write(new TextEncoder().encode(text));
    const buffer = new Uint8Array(4_096);
    let answer = "";
    for (let size; (size = await connection.read(buffer)) !== null;) {
      answer += new TextDecoder().decode(buffer.subarray(0, size));
    }
    return answer;
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Reads a list again and again, for ever.
 *
 * @returns the list, whose readings grow
 */
export function watchList(
  kind: ListKind,
  reader: Machine,
  world: World,
  nowMs: () => number,
): List & { readonly readings: Reading[] } {
  const readings: Reading[] = [];
  (async () => {
    while (true) {
      const addresses = await READ[kind](reader, world).catch(() => undefined);
      const servers = addresses === undefined
        ? null
        : SERVERS.filter((name) => addresses.includes(ipOf(name)));
      if (`${servers}` !== `${readings.at(-1)?.servers}`) {
        readings.push({ atMs: nowMs(), servers });
      }
      await world.pause(READ_EVERY_MS);
    }
  })();
  return { kind, reader: reader.name, readings };
}

/** The addresses that get new work; `undefined` if the list gives an error instead. */
type Addresses = readonly string[] | undefined;

const READ: Readonly<
  Record<ListKind, (reader: Machine, world: World) => Promise<Addresses>>
> = {
  "haproxy": askHaproxy,
  "haproxy.cfg": (reader) =>
    Promise.resolve(addressesInConfig(reader.read("haproxy.cfg") ?? "")),
  "dns": ({ name }, world) => askDns(name, world),
  "consul": ({ name }) => askConsul(name),
  "servers-file": (reader) =>
    Promise.resolve(reader.read("servers")?.split(/[:\n]/)),
};

/** Goes by what HAProxy was told, not by its own checks. The requests show those. */
async function askHaproxy(): Promise<Addresses> {
  const answer = await exchange(
    Deno.connect({ transport: "unix", path: HAPROXY_SOCKET }),
    "show servers state web\n",
    ANSWER_MS_MAX,
  );
  const [, head, ...rows] = answer.trim().split("\n");
  if (head === undefined) return undefined;
  const columns = head.split(" ").slice(1);
  return rows.flatMap((row) => {
    const field = (name: string) => row.split(" ")[columns.indexOf(name)] ?? "";
    // The bit 4 only remembers that the file said "disabled" when HAProxy started.
    const isReady = (Number(field("srv_admin_state")) & ~4) === 0;
    return isReady && field("srv_uweight") !== "0" ? [field("srv_addr")] : [];
  });
}

function addressesInConfig(config: string): Addresses {
  const backend = config.split(/^backend web$/m)[1] ?? "";
  return [...backend.matchAll(/^\s*server \S+ ([\d.]+):\d+(.*)$/gm)]
    .filter(([, , words = ""]) => !/ (disabled|weight 0)\b/.test(words))
    .map(([, address = ""]) => address);
}

async function askDns(reader: Name, world: World): Promise<Addresses> {
  const transport = "udp";
  const socket = world.sockets.listenDatagram({
    transport,
    hostname: "0.0.0.0",
    port: 0,
  });
  try {
    const to = { transport, hostname: ipOf(reader), port: PORTS.dns } as const;
    await socket.send(DNS_QUESTION, to);
    const received = await Promise.race([
      socket.receive(new Uint8Array(512)),
      world.pause(ANSWER_MS_MAX),
    ]);
    if (received === undefined) return undefined;
    const { rcode, answers, flag_tc } = dnsPacket.decode(
      Buffer.from(received[0]),
    );
    // An agent that is overloaded refers its clients to TCP.
    if (flag_tc) return undefined;
    // Resolvers believe these two codes. After any other, they keep what they have.
    if (rcode !== "NOERROR" && rcode !== "NXDOMAIN") return undefined;
    return answers.map(({ data }: { data: string }) => data);
  } finally {
    socket.close();
  }
}

async function askConsul(reader: Name): Promise<Addresses> {
  const response = await fetch(
    `http://${ipOf(reader)}:${PORTS.http}/v1/health/service/web?passing`,
    { signal: AbortSignal.timeout(ANSWER_MS_MAX) },
  );
  const body = await response.text();
  if (!response.ok) return undefined;
  const entries: { Node: { Address: string } }[] = JSON.parse(body);
  return entries.map(({ Node }) => Node.Address);
}
