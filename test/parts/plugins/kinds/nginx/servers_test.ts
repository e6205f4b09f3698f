/** The lines that the plug-in writes for nginx. `nginx_test.ts` tries them with a real one. */

import assert from "node:assert/strict";
import { KIND } from "../../../../../lib/parts/plugins/kinds/nginx.ts";
import type { OwnFilePlugin } from "../../../../../lib/parts/plugins/plugin.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";

function openPlugin(): OwnFilePlugin {
  return KIND.open(
    {
      file: "/nowhere/serf.servers",
      port: "",
      server_args: "",
      nginx: ["nginx"],
      reload: undefined,
      reload_every: 0,
    },
    { log() {}, wake() {} },
  ) as OwnFilePlugin;
}

Deno.test("the nginx plug-in marks drained, critical and failed members as down", () => {
  const ip = "10.0.0.1";
  const text = openPlugin().render([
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

Deno.test("after a restart, the nginx plug-in hides the others only beside one primary server", () => {
  const file = `# Written by serf. Your changes would be lost.
server 10.0.0.1:80; # web1
# Down: web2
`;
  const render = (...tags: Record<string, string>[]): string =>
    openPlugin().render(
      tags.map((more, i) => viewMember(`web${i + 1}`, { port: "80", ...more })),
      file,
    );
  const drained = { drain: "yes" };
  assert.equal(render({}, drained), file);
  assert.doesNotMatch(render({}, drained, {}), /Down/);
  assert.doesNotMatch(render({ backup: "yes" }, drained), /Down/);
  assert.doesNotMatch(render(drained, drained), /Down/);
});
