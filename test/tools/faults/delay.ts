/**
 * Delays the packets that an agent sends, with jitter.
 *
 *     eth0 of the agent --- port ---+            +--- bridge --- the others
 *                                   |            |
 *                                   +--- TAP ----+
 *                                         |
 *                                       socat --- this process, which waits
 *
 * A rule of nftables diverts the frames at the port into a TAP device. socat
 * passes each frame as one datagram to this process and back. Then it goes on
 * to the bridge as if the agent had only just sent it. Like `tc netem`, which
 * many kernels lack, jitter changes the order of packets.
 */

import assert from "node:assert/strict";
import { ip } from "../e2e/namespaces.ts";
import type { Link } from "./fault.ts";

/** A machine that stands still may take that long to start socat. */
const START_DEADLINE_MS = 60_000;
/** The bridge sends nothing here, and does not look for the agent here. */
const ONE_WAY = "flood off mcast_flood off bcast_flood off learning off";

export interface DelayTimes {
  readonly delayMs: number;
  /** The delay of each packet differs by up to this, in both directions. */
  readonly jitterMs: number;
}

/** A delay that lasts until it is disposed of, with all packets underway. */
export class Delay implements Disposable {
  readonly #device: string;
  readonly #socket = Deno.listenDatagram({
    transport: "udp",
    hostname: "127.0.0.1",
    port: 0,
  });
  readonly #socat: Deno.ChildProcess;
  readonly #timers = new Set<ReturnType<typeof setTimeout>>();
  #hits = 0;
  #isOver = false;

  /** @param times read for each packet, so that getters can make the delay vary */
  constructor(link: Link, times: DelayTimes) {
    const device = this.#device = `${link.port}d`;
    const { port } = this.#socket.addr as Deno.NetAddr;
    this.#socat = new Deno.Command("socat", {
      args: [
        // It ends by itself if this process was killed. Agents are never
        // quiet that long.
        "-T60",
        `TUN,tun-type=tap,tun-name=${device}`,
        `UDP-SENDTO:127.0.0.1:${port},bind=127.0.0.1`,
      ],
      stdin: "null",
    }).spawn();
    const endMs = performance.now() + START_DEADLINE_MS;
    while (!ip(`link set ${device} master ${link.bridge}`)) {
      assert.ok(performance.now() < endMs, `socat makes ${device}`);
    }
    assert.ok(ip(`link set ${device} type bridge_slave ${ONE_WAY}`));
    assert.ok(ip(`link set ${device} up`));
    this.#passOn(times);
    nft(`table netdev ${device} {
chain diversion { type filter hook ingress device ${link.port} priority 0;
ip daddr != ${link.spared} fwd to ${device}
}
}`);
  }

  async #passOn(times: DelayTimes): Promise<void> {
    for await (const [frame, from] of this.#socket) {
      // The last frame may arrive together with the end.
      if (this.#isOver) return;
      this.#hits++;
      const { delayMs, jitterMs } = times;
      const timer = setTimeout(() => {
        this.#timers.delete(timer);
        this.#socket.send(frame, from);
      }, delayMs + jitterMs * (2 * Math.random() - 1));
      this.#timers.add(timer);
    }
  }

  hits(): number {
    return this.#hits;
  }

  [Symbol.dispose](): void {
    nft(`delete table netdev ${this.#device}`);
    this.#isOver = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#socket.close();
    // The device goes with it.
    this.#socat.kill();
  }
}

function nft(script: string): void {
  const { success, stderr } = new Deno.Command("nft", { args: [script] })
    .outputSync();
  assert.ok(success, new TextDecoder().decode(stderr));
}
