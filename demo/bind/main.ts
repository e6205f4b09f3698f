/** Demo: BIND serves DNS records for the cluster members. See README.md. */

import { askDns } from "../ask_dns.ts";
import { demonstrate, type Expectation } from "../plugin_demo.ts";
import { prepareBind } from "./server.ts";

const ZONE = "serf.example";

await demonstrate((stage) => {
  const { port, options, start } = prepareBind(stage, ZONE);
  start();
  const finds = (words: string, answer: string): Expectation => ({
    text: `dig ${words}: ${answer || "no answer"}`,
    isSeen: async () => await askDns(port, words) === answer,
  });
  return {
    plugin: { use: "zone", zone: ZONE, ...options, shared_name: "web" },
    tagsOf: (name) => ({ addr: name.replace("n", "10.0.0.") }),
    start: finds(`web.${ZONE}`, "10.0.0.1 10.0.0.2 10.0.0.3"),
    join: finds(`n4.${ZONE}`, "10.0.0.4"),
    leave: finds(`web.${ZONE}`, "10.0.0.1 10.0.0.3 10.0.0.4"),
    kill: finds(`web.${ZONE}`, "10.0.0.1 10.0.0.4"),
  };
});
