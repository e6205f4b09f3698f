/**
 * Runs one plug-in, for tests that need it in other namespaces. The arguments are its entry as
 * JSON, and `NAME=IP` for each member. It prints the status once that is verified or has an error.
 */

import { viewMember } from "../../tools/fake_agent.ts";
import { PluginBench } from "../../tools/plugins/harness.ts";
import { until } from "../../tools/until.ts";

const [entry = "", ...members] = Deno.args;
await using plugin = await PluginBench.start(
  JSON.parse(entry),
  members.map((text) => {
    const [name = "", ip = ""] = text.split("=");
    return viewMember(name, { port: "80" }, { ip });
  }),
);
await until(
  "a result",
  () => plugin.status.verified === true || plugin.status.error !== null,
);
console.log(JSON.stringify(plugin.status));
