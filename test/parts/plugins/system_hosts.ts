/** Keeps this machine's own hosts file in step, and prints the status. For `hosts_test.ts`. */

import { PluginBench } from "../../tools/plugins/harness.ts";
import { viewMember } from "../../tools/fake_agent.ts";

await using plugin = await PluginBench.start({ use: "hosts" }, [
  viewMember("web1", {}, { ip: "10.0.0.1" }),
  viewMember("web2", {}, { ip: "fd00::2" }),
]);
await plugin.verified();
console.log(JSON.stringify(plugin.status));
