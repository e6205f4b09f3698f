/**
 * The query `serf-addresses`, by which the agent of a load balancer learns all addresses of a drained
 * member. It has no payload. The answer is `{"addresses": ["10.0.0.2", "10.0.1.2"]}`.
 */

import { formatIp, isLoopbackIp, parseIp } from "../../kit/address.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { groupsOf } from "../../kit/name_groups.ts";
import type { NodeDriver } from "../../net/driver.ts";
import { localAddresses } from "../../platform/mod.ts";
import type { Member } from "../../serf/member/member.ts";
import type { AgentQueryName } from "../../serf/query/member_queries.ts";
import { monotonicMs } from "../../system/clock.ts";
import type { AddressSource } from "./lists/server_owners.ts";

const QUERY: AgentQueryName = "serf-addresses";
/** The space for addresses in an answer, bytes. Those that do not fit are left out, IPv6 first. */
const ANSWER_BYTES_MAX = 700;
/** The timeouts of the attempts, ms. A member that never answers delays a drain by their sum. */
const TIMEOUTS_MS = [500, 500, 1_000];
/** How long an answer or its absence is used, ms. A drain asks its question again and again. */
const KEPT_MS = 10_000;

/** The answer of this machine. */
export function addressesAnswer(): Uint8Array {
  const all = machineAddresses()
    .filter((ip) => !isLoopbackIp(ip) && !ip.startsWith("fe80:"))
    .sort((a, b) => Number(a.includes(":")) - Number(b.includes(":")));
  const [addresses = []] = groupsOf(all, ANSWER_BYTES_MAX);
  return utf8Bytes(JSON.stringify({ addresses }));
}

export class MemberAddresses implements AddressSource {
  readonly #agent: { readonly node: NodeDriver };
  /** By the name of the member. Each `ask` removes the entries that have expired. */
  readonly #asked = new Map<
    string,
    { readonly untilMs: number; readonly addresses: Promise<string[]> }
  >();

  /** @param agent need not have its node yet */
  constructor(agent: { readonly node: NodeDriver }) {
    this.#agent = agent;
  }

  members(): readonly Member[] {
    return this.#agent.node.engine.members();
  }

  local(): readonly string[] {
    return machineAddresses();
  }

  ask(node: string): Promise<readonly string[]> {
    const nowMs = monotonicMs();
    for (const [name, { untilMs }] of this.#asked) {
      if (untilMs <= nowMs) this.#asked.delete(name);
    }
    const entry = this.#asked.get(node) ??
      { untilMs: nowMs + KEPT_MS, addresses: this.#askRepeatedly(node) };
    this.#asked.set(node, entry);
    return entry.addresses;
  }

  async #askRepeatedly(node: string): Promise<string[]> {
    for (const timeoutMs of TIMEOUTS_MS) {
      const payload = await this.#askOnce(node, timeoutMs);
      if (payload !== undefined) return addressesIn(payload);
    }
    return [];
  }

  #askOnce(node: string, timeoutMs: number): Promise<Uint8Array | undefined> {
    return new Promise((resolve) => {
      this.#agent.node.query(
        { name: QUERY, filterNodes: [node], timeoutMs },
        {
          onReply: (reply) => {
            if (reply.kind !== "ack") resolve(reply.payload);
          },
          onDone: () => resolve(undefined),
        },
      );
    });
  }
}

/** An agent that does not know the query passes it to its handlers, which may answer anything. */
function addressesIn(payload: Uint8Array): string[] {
  try {
    return canonical(JSON.parse(utf8Text(payload)).addresses);
  } catch {
    return [];
  }
}

/** There are none if the system hides them, as a sandbox may. */
function machineAddresses(): string[] {
  try {
    return canonical(localAddresses().map(({ address }) => address));
  } catch {
    return [];
  }
}

function canonical(addresses: readonly string[]): string[] {
  return addresses.flatMap((text) => {
    const ip = parseIp(text);
    return ip === undefined ? [] : [formatIp(ip)];
  });
}
