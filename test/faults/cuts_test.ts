/**
 * The cuts of `Network` really cut. Otherwise the programs of `lab/` would report that agents
 * survive faults which never happened.
 *
 * A datagram was dropped if one that was sent later arrives first.
 */

import assert from "node:assert/strict";
import { Network } from "../tools/network/network.ts";
import { whatSandboxLacks } from "../tools/network/sandbox.ts";

const PORT = 7946;
const OTHER_PORT = 80;

class Socket implements Disposable {
  readonly #conn: Deno.DatagramConn;

  constructor(hostname: string, port: number) {
    this.#conn = Deno.listenDatagram({ transport: "udp", hostname, port });
  }

  async send(text: string, to: Socket): Promise<void> {
    await this.#conn.send(new TextEncoder().encode(text), to.#conn.addr);
  }

  /** Sends a text, and fails unless it is the next that arrives there. */
  async reaches(to: Socket): Promise<void> {
    await this.send("passed", to);
    const [bytes] = await to.#conn.receive();
    assert.equal(new TextDecoder().decode(bytes), "passed");
  }

  [Symbol.dispose](): void {
    this.#conn.close();
  }
}

Deno.test({
  name: "a cut drops what crosses it in both directions, and nothing else",
  ignore: whatSandboxLacks("ip", "nft", "unshare") !== undefined,
  async fn() {
    await using network = new Network({ hasObserver: true });
    const open = (name: string, host: number) =>
      network.add(name, { host }).listen(() =>
        new Socket(network.ipOf(host), PORT)
      );
    using a = open("a", 1);
    using b = open("b", 2);
    using c = open("c", 3);
    using web = network.machine("a").listen(() =>
      new Socket(network.ipOf(1), OTHER_PORT)
    );
    using observer = new Socket(network.ipOf(254), 0);
    // Without a known hardware address, the kernel would keep a datagram until the cut ends.
    for (const other of [b, c]) await other.reaches(a);

    const heal = network.cut(["a", "b"]);
    await a.send("dropped", c);
    await c.send("dropped", a);
    await b.reaches(a);
    await observer.reaches(a);
    await a.reaches(observer);
    heal();
    await a.reaches(c);
    await c.reaches(a);

    const healFirst = network.cut(["a"], [`udp dport ${PORT}`]);
    network.drop([`ip saddr ${network.ipOf(2)}`]);
    await c.send("dropped", a);
    await c.reaches(web);
    healFirst();
    await b.send("dropped", a);
    await c.reaches(a);
    network.heal();
    await b.reaches(a);
  },
});
