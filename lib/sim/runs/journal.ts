/**
 * Logs what happens in a run, line by line, to find out why a seed fails.
 *
 *        5.120 s  plan  crash n3
 *        5.120 s  n3    stopped
 *       17.204 s  n1    member-failed n3
 *       17.204 s  n1    [INFO] memberlist: Marking n3 as failed, suspect timeout reached
 *
 * The journal does not change the run or its hash.
 */

import { unreachable } from "../../kit/assert.ts";
import type { LogLevel } from "../../kit/log.ts";
import { isMemberEvent, type SerfEvent } from "../../serf/event.ts";
import type { Action } from "../actions.ts";
import type { Cluster, ClusterObserver, Lifecycle } from "../cluster.ts";
import type { SimNode } from "../node.ts";

const TIME_WIDTH = 11;

/** Logs what happens in a cluster, line by line. */
export class Journal implements ClusterObserver {
  readonly #cluster: Cluster;
  readonly #write: (line: string) => void;
  readonly #width: number;

  /** @param write takes one line without the line break */
  constructor(cluster: Cluster, write: (line: string) => void) {
    this.#cluster = cluster;
    this.#write = write;
    this.#width = Math.max(4, ...cluster.nodes.map(({ name }) => name.length));
    cluster.observers.push(this);
  }

  onAction(action: Action): void {
    const name = (index: number) => this.#cluster.node(index).name;
    this.#line("plan", describeAction(action, name));
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    const where = change === "started" ? ` at ${node.address}` : "";
    this.#line(node.name, `${change}${where}`);
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    const what = isMemberEvent(event)
      ? event.members.map(({ name }) => name).join(" ")
      : `${event.name} ltime=${event.ltime}`;
    this.#line(node.name, `${event.type} ${what}`);
  }

  onLog(node: SimNode, level: LogLevel, text: string): void {
    this.#line(node.name, `[${level}] ${text}`);
  }

  #line(who: string, what: string): void {
    const seconds = (this.#cluster.nowMs / 1_000).toFixed(3);
    this.#write(
      `${seconds.padStart(TIME_WIDTH)} s  ${who.padEnd(this.#width)}  ${what}`,
    );
  }
}

function describeAction(
  action: Action,
  name: (index: number) => string,
): string {
  const node = "node" in action ? name(action.node) : "";
  switch (action.kind) {
    case "start":
    case "crash":
    case "leave":
    case "pause":
    case "resume":
    case "makeSeed":
    case "withdrawSeed":
    case "reuseAddress":
    case "loseAddress":
    case "relocate":
      return `${action.kind} ${node}`;
    case "regainAddress":
      return `${node} gets ${action.isNew ? "a new" : "its"} address`;
    case "restart": {
      const disk = action.wipes ? " with an empty disk" : "";
      return `restart ${node}${disk}${action.alone ? " alone" : ""}`;
    }
    case "slow":
    case "jumpClock":
      return `${action.kind} ${node} ${Math.round(action.byMs)} ms`;
    case "userEvent":
      return `event ${action.name} from ${node}`;
    case "setTags": {
      const tags = [...action.tags].map((tag) => tag.join("="));
      return `tags of ${node} ${tags.join(" ")}`;
    }
    case "forceLeave":
      return `force-leave ${name(action.target)} from ${node}`;
    case "partition": {
      const { groups, bridge, fault = "partition" } = action;
      const parts = [...new Set(groups)].map((part) =>
        groups.flatMap((other, i) => other === part ? [name(i)] : []).join(" ")
      );
      if (bridge === undefined) return `${fault} ${parts.join(" | ")}`;
      const hears = bridge.isHeard ? "" : ", which only hears";
      const over = `all reach ${name(bridge.node)}${hears}`;
      return `${fault} ${parts.join(" | ")}, ${over}`;
    }
    case "block":
      return `block ${name(action.from)} > ${name(action.to)}`;
    case "refuse": {
      const { link } = action;
      if (link === undefined) return "refuse streams";
      return `refuse streams ${name(link.from)} > ${name(link.to)}`;
    }
    case "firewall":
      return `firewall of ${name(action.node)} ${action.isOn ? "on" : "off"}`;
    case "reset":
      return `${action.isSilent ? "forget" : "end"} streams`;
    case "accept":
      return "accept streams";
    case "heal":
      return action.kind;
    case "noise":
      return `noise ${action.isOn ? "on" : "off"}`;
    case "rotateKeys":
      return "rotate keys";
    default:
      return unreachable(action);
  }
}
