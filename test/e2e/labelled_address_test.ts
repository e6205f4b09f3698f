/** Machines with Docker's bridge, whose only address on the network has a label. */

import { Network } from "../tools/network/network.ts";
import { lacksUptimes, withUptime } from "../tools/network/uptime.ts";

const CASES = [
  { name: "own", label: "eth0:1", flags: [], chosen: "10.79.0.1" },
  {
    name: "iface",
    label: "eth0:1",
    flags: ["-iface=eth0"],
    chosen: "10.79.0.1",
  },
  { name: "floating", label: "eth0:vip", flags: [], chosen: "172.17.0.1" },
];

for (const { name, label, flags, chosen } of CASES) {
  Deno.test({
    name: `with ${[label, ...flags].join(" ")}, an agent advertises ${chosen}`,
    ignore: lacksUptimes(),
    async fn() {
      await using network = new Network();
      const machine = network.add(name);
      machine.ip(
        `addr add 10.79.0.1/24 dev eth0 label ${label}`,
        "link add name docker0 up type veth peer name guest",
        "link set dev guest up",
        "addr add 172.17.0.1/16 dev docker0",
      );
      const agent = machine.start(["agent", `-node=${name}`, ...flags], {
        through: withUptime(3_600),
      });
      await agent.says(`EventMemberJoin: ${name} ${chosen}`);
    },
  });
}
