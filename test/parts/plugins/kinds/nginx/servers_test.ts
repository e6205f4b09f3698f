/** The lines that the plug-in writes for nginx. `nginx_test.ts` tries them with a real one. */

import assert from "node:assert/strict";
import { KIND } from "../../../../../lib/parts/plugins/kinds/nginx.ts";
import type { OwnFilePlugin } from "../../../../../lib/parts/plugins/plugin.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";

Deno.test("the nginx plug-in marks drained, critical and failed members as down", () => {
  const plugin = KIND.open({
    file: "/nowhere/serf.servers",
    port: "",
    server_args: "",
    nginx: ["nginx"],
    reload: undefined,
    reload_every: 0,
  }, { log() {}, wake() {} }) as OwnFilePlugin;
  const ip = "10.0.0.1";
  const text = plugin.render([
    viewMember("a", { port: "81" }, { ip }),
    viewMember("b", { port: "82", drain: "yes" }, { ip }),
    viewMember("c", { port: "83", check: "critical:http" }, { ip }),
    viewMember("d", { port: "84", backup: "yes" }, { ip, status: "failed" }),
  ], undefined);
  assert.equal(
    text,
    `# Written by serf. Your changes would be lost.
server 10.0.0.1:81; # a
server 10.0.0.1:82 down; # b
server 10.0.0.1:83 down; # c
server 10.0.0.1:84 backup down; # d
`,
  );
});
