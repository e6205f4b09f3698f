/** Embedded nodes for tests, on loopback. */

import "../net/timeouts.ts";
import type { NodeEvent } from "../../lib/api/node_event.ts";
import { SerfNode } from "../../lib/api/serf_node.ts";
import type { SerfNodeOptions } from "../../lib/api/serf_node_options.ts";
import { splitHostPort } from "../../lib/kit/address.ts";
import { bindSockets } from "../../lib/net/bind.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";

/** Nodes of one test; shut down, without a leave, at its end. */
export class Nodes implements AsyncDisposable {
  readonly #nodes: SerfNode[] = [];

  async start(name: string, options: SerfNodeOptions = {}): Promise<SerfNode> {
    const node = await SerfNode.start({
      name,
      bind: freeAddress().text,
      profile: "local",
      ...options,
    });
    this.#nodes.push(node);
    return node;
  }

  /** Starts nodes that have all joined the first and know each other. */
  async cluster(...names: string[]): Promise<SerfNode[]> {
    const nodes = await Promise.all(names.map((name) => this.start(name)));
    const [first, ...others] = nodes;
    for (const node of others) await node.join(first?.address ?? "");
    const view = names.map((name) => `${name} alive`);
    for (const node of nodes) await sees(node, ...view);
    return nodes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.shutdown()));
  }
}

/** Waits until a node lists exactly these members, as `name status`. */
export function sees(node: SerfNode, ...view: string[]): Promise<void> {
  const text = view.join(", ");
  return until(
    `${node.name} sees ${text}`,
    () =>
      node.members().map(({ name, status }) => `${name} ${status}`).join(
        ", ",
      ) ===
      text,
  );
}

export function shortText(event: NodeEvent): string {
  switch (event.type) {
    case "user":
      return `user ${event.name} ${event.text}`;
    case "query":
      return `query ${event.name} ${event.text}`;
    case "lost":
      return `lost ${event.count}`;
    default:
      return `${event.type} ${event.members.map(({ name }) => name).join(" ")}`;
  }
}

/** Whether both sockets of an address are free. */
export async function isFree(address: string): Promise<boolean> {
  try {
    const { listener, udp } = await bindSockets(splitHostPort(address));
    listener.close();
    udp.close();
    return true;
  } catch {
    return false;
  }
}
