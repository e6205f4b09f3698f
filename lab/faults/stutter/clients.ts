/** Clients of all ports of the agents, which give up at random moments. */

import { encode } from "@msgpack/msgpack";
import { concatBytes, utf8Bytes } from "../../../lib/kit/bytes.ts";
import { closeQuietly, writeAll } from "../../../lib/system/io.ts";
import { pollMdns } from "../../../lib/parts/discovery/mdns/socket.ts";
import { pause } from "../../../test/tools/until.ts";
import { type Agent, DNS_QUESTION } from "./agent.ts";
import type { Dice } from "./dice.ts";
import { startRelay } from "./relay.ts";
import type { Run } from "./run.ts";
import { CA_FILE, CLUSTER, TIMEOUT_MS } from "./settings.ts";

const GOSSIP_PORT = 7_946;
const BODIES_PORT = 7_947;

const RPC_REQUESTS = [
  rpcRequest("members"),
  rpcRequest("stats"),
  rpcRequest("stream", { Type: "*" }),
  rpcRequest("monitor", { LogLevel: "debug" }),
  rpcRequest("event", { Name: "nap", Coalesce: false }),
  rpcRequest("event", { Name: "job", Coalesce: false }),
  rpcRequest("query", { Name: "none", Timeout: TIMEOUT_MS * 1_000_000 }),
];

const TIMEOUT = `${TIMEOUT_MS}ms`;
const HTTP_REQUESTS = [
  httpRequest("/metrics"),
  httpRequest("/v1/members"),
  httpRequest(`/v1/members?index=0&wait=${TIMEOUT}`),
  httpRequest("/v1/watch/members"),
  httpRequest("/v1/events?recent=10"),
  httpRequest("/v1/event-log?since=5s"),
  httpRequest("/v1/events", { name: "nap", coalesce: true }),
  httpRequest("/v1/events", { name: "job", coalesce: true }),
  httpRequest("/v1/queries", { name: "none", timeout: TIMEOUT }),
  httpRequest("/v1/queries/results", { name: "ask", timeout: TIMEOUT }),
];

const FRAMED_QUESTION = [0, DNS_QUESTION.length, ...DNS_QUESTION];
const DNS_REQUESTS = [1, 3].map((count) =>
  Uint8Array.from(Array(count).fill(FRAMED_QUESTION).flat())
);
const NO_REQUEST = [new Uint8Array()];

/** A TCP port of an agent. */
export interface Endpoint {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly hasTls: boolean;
  /** Valid requests. The agent answers the first one at once. */
  readonly requests: readonly Uint8Array[];
}

/** The ports that are meant for clients. */
export function endpointsOf({ ports, hasHttps }: Agent): Endpoint[] {
  const rows = [
    ["RPC", ports.rpc, false, RPC_REQUESTS],
    ["TLS", ports.rpcTls, true, RPC_REQUESTS],
    ["HTTP", ports.http, hasHttps, HTTP_REQUESTS],
    ["DNS", ports.dns, false, DNS_REQUESTS],
  ] as const;
  return rows.map(([name, port, hasTls, requests]) => (
    { name, host: "127.0.0.1", port, hasTls, requests }
  ));
}

/** Puts a relay before each TCP port of the agent, and returns the endpoints of the relays. */
export function relayedEndpointsOf(
  run: Run,
  agent: Agent,
): Promise<Endpoint[]> {
  const forMembers = [GOSSIP_PORT, BODIES_PORT].map((port) => (
    { name: "", host: agent.ip, port, hasTls: false, requests: NO_REQUEST }
  ));
  const all = [...endpointsOf(agent), ...forMembers];
  return Promise.all(all.map(async (endpoint) => {
    const { host, port } = endpoint;
    const relay = await startRelay(run, `${host}:${port}`, { host, port });
    return { ...endpoint, host: "127.0.0.1", port: relay };
  }));
}

export function connect({ host, port, hasTls }: Endpoint): Promise<Deno.Conn> {
  const address = { hostname: host, port };
  if (!hasTls) return Deno.connect(address);
  const caCerts = [Deno.readTextFileSync(CA_FILE)];
  return Deno.connectTls({ ...address, caCerts });
}

/** Sends a request, and leaves at once, very soon, or when its answer is due. */
export async function visit(endpoint: Endpoint, dice: Dice): Promise<void> {
  const request = dice.pick(endpoint.requests);
  const stayMs = dice.pick([0, 3, TIMEOUT_MS, TIMEOUT_MS]) *
    dice.between(0.85, 1.1);
  let conn: Deno.Conn | undefined;
  try {
    conn = await connect(endpoint);
    await writeAll(conn, request);
    await pause(stayMs);
  } catch {
    // The relay has cut the connection, or the port is closed at the moment.
  }
  if (conn !== undefined) closeQuietly(conn);
}

/** Asks by mDNS, and returns the `ip:port` of each agent that answers in time. */
export async function discover(waitMs: number): Promise<string[]> {
  const found: string[] = [];
  const options = { iface: "", usesIpv4: true, usesIpv6: false, waitMs };
  await pollMdns(CLUSTER, options, (address) => found.push(address));
  return found;
}

function rpcRequest(command: string, body?: object): Uint8Array {
  const handshake = [{ Command: "handshake", Seq: 0 }, { Version: 1 }];
  const values = [{ Command: command, Seq: 1 }, ...body ? [body] : []];
  return concatBytes([...handshake, ...values].map((value) => encode(value)));
}

function httpRequest(path: string, body?: object): Uint8Array {
  const head = `${path} HTTP/1.1\r\nHost: localhost\r\n`;
  if (body === undefined) return utf8Bytes(`GET ${head}\r\n`);
  const json = JSON.stringify(body);
  return utf8Bytes(
    `POST ${head}Content-Type: application/json\r\n` +
      `Content-Length: ${json.length}\r\n\r\n${json}`,
  );
}
