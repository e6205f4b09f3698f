/** A DNS port of every interface, on a machine with several addresses. */

import { lacksNamespaces } from "../tools/network/namespace.ts";
import { Network } from "../tools/network/network.ts";
import { lacks } from "../tools/programs.ts";
import { untilTrue } from "../tools/until.ts";

Deno.test({
  name: "answers come from the address that was asked, also from a new one",
  ignore: lacksNamespaces() || lacks("dig"),
  async fn() {
    await using network = new Network({ subnet: "10.79.0" });
    const a = network.add("a", { host: 1 });
    const b = network.add("b", { host: 2 });
    a.ip("addr add 10.79.0.8/32 dev eth0");
    a.start(["agent", "-node=n1", "-bind=10.79.0.1", "-dns-addr=0.0.0.0:7353"]);
    const dig = ["dig", "-p", "7353", "+short", "+time=1", "+tries=1"];
    const isAnsweredAt = (address: string) =>
      untilTrue(`an answer from ${address}`, async () => {
        const { stdout } = await b.run([...dig, `@${address}`, "n1.node.serf"]);
        return stdout === "10.79.0.1\n" || stdout;
      }, { explain: network.explain });
    await isAnsweredAt("10.79.0.1");
    await isAnsweredAt("10.79.0.8");
    a.ip("addr add 10.79.0.9/32 dev eth0");
    await isAnsweredAt("10.79.0.9");
  },
});
