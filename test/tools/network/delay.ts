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

import { Process } from "../process.ts";
import type { Link } from "./fault.ts";

/** A machine that stands still may take that long to start socat. */
const START_SECONDS_MAX = 60;
/** The bridge sends nothing here, and does not look for the agent here. */
const ONE_WAY = "flood off mcast_flood off bcast_flood off learning off";

export interface DelayTimes {
  readonly delayMs: number;
  /** The delay of each packet differs by up to this, in both directions. */
  readonly jitterMs: number;
}

/** A delay that lasts until it is disposed of, with all packets underway. */
export class Delay implements Disposable {
  readonly #link: Link;
  readonly #socket: Deno.DatagramConn;
  readonly #socat: Process;
  readonly #timers = new Set<ReturnType<typeof setTimeout>>();
  #hits = 0;
  #isOver = false;

  /** @param times read for each packet, so that getters can make the delay vary */
  constructor(link: Link, times: DelayTimes) {
    const { tap } = this.#link = link;
    this.#socket = link.switch.listen(() =>
      Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port: 0 })
    );
    const { port } = this.#socket.addr as Deno.NetAddr;
    this.#socat = new Process([
      // It ends by itself if this process was killed. Agents are never quiet that long.
      ...["socat", "-T60"],
      `TUN,tun-type=tap,tun-name=${tap}`,
      `UDP-SENDTO:127.0.0.1:${port},bind=127.0.0.1`,
    ], { through: link.switch.enter });
    const attach = `until ip link set ${tap} master br0; do sleep 0.01; done`;
    link.switch.mustRun("timeout", `${START_SECONDS_MAX}`, "sh", "-c", attach);
    link.switch.ip(
      `link set ${tap} type bridge_slave ${ONE_WAY}`,
      `link set ${tap} up`,
    );
    this.#passOn(times);
    link.switch.mustRun(
      "nft",
      `table netdev ${tap} {
chain diversion { type filter hook ingress device "${link.port}" priority 0;
ip daddr != ${link.spared} fwd to "${tap}"
}
}`,
    );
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
    this.#link.switch.mustRun("nft", `delete table netdev ${this.#link.tap}`);
    this.#isOver = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#socket.close();
    // The device goes with it.
    this.#socat.signal("SIGKILL");
  }
}
