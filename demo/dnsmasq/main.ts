/** Demo: dnsmasq serves DNS records for the cluster members. See README.md. */

import { askDns } from "../ask_dns.ts";
import { demonstrate, type Expectation } from "../plugin_demo.ts";
import { startDnsmasq } from "./server.ts";

await demonstrate((stage) => {
  const { port, options } = startDnsmasq(stage);
  const finds = (name: string, address: string): Expectation => ({
    text: `dig ${name}.serf.example: ${address || "no answer"}`,
    isSeen: async () => await askDns(port, `${name}.serf.example`) === address,
  });
  return {
    plugin: { use: "dnsmasq", ...options, domain: "serf.example" },
    tagsOf: (name) => ({ addr: name.replace("n", "10.0.0.") }),
    start: finds("n3", "10.0.0.3"),
    join: finds("n4", "10.0.0.4"),
    leave: finds("n2", ""),
    kill: finds("n3", ""),
  };
});
