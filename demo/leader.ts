/**
 * A small program that uses Serf and can be tested in the simulator: the first
 * member by name that is alive is the leader.
 *
 *     deno run -A demo/leader.ts NAME BIND [JOIN ...]    a member that shows the leader
 *     deno run -A demo/simulate_leader.ts                tests the rule in the simulator
 *
 * `Leadership` receives events and knows the leader. It has no sockets or timers, so the real node
 * below and the simulator run the same code. In a network partition each side has a leader, so this
 * suits only work that may be done twice.
 */

import { visibleLine } from "../lib/kit/visible.ts";
import { type Member, type MemberEvent, SerfNode } from "../lib/mod.ts";

export class Leadership {
  readonly #alive = new Set<string>();

  /** @param members the members known at the start */
  constructor(members: readonly Member[] = []) {
    for (const { name, status } of members) {
      if (status === "alive") this.#alive.add(name);
    }
  }

  handle(event: MemberEvent): void {
    for (const { name } of event.members) {
      switch (event.type) {
        case "member-join":
          this.#alive.add(name);
          break;
        case "member-leave":
        case "member-failed":
        case "member-reap":
          this.#alive.delete(name);
          break;
        case "member-update":
          break;
      }
    }
  }

  /** The name of the leader; `undefined` until a member is known. */
  get leader(): string | undefined {
    return [...this.#alive].sort()[0];
  }
}

if (import.meta.main) {
  const [name = "a", bind = "127.0.0.1:7946", ...others] = Deno.args;
  await using node = await SerfNode.start({ name, bind });
  const stop = new AbortController();
  Deno.addSignalListener("SIGINT", () => stop.abort());
  const events = node.events({ signal: stop.signal });
  if (others.length > 0) await node.join(others);
  let leadership = new Leadership(node.members());
  console.info(`${visibleLine(`${leadership.leader}`)} leads`);
  for await (const event of events) {
    const before = leadership.leader;
    if (event.type === "lost") leadership = new Leadership(node.members());
    else if ("members" in event) leadership.handle(event);
    if (leadership.leader !== before) {
      console.info(`${visibleLine(`${leadership.leader}`)} leads`);
    }
  }
}
