import assert from "node:assert/strict";
import {
  linesOf,
  lineWarnings,
  type ListedServer,
  neighboursIn,
  unmatchedNames,
} from "../../../../../lib/parts/plugins/kinds/nginx/hand_written.ts";
import { NginxConfig } from "../../../../../lib/parts/plugins/kinds/nginx/config.ts";
import { serversOf } from "../../../../../lib/parts/plugins/lists/servers.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";

/** The advice for the lines at these endpoints, beside the member web1 at 10.0.0.1:80. */
function adviceFor(
  lines: Readonly<Record<string, Partial<ListedServer>>>,
  isInSync = true,
): string[] {
  const usual = {
    upstream: "web",
    place: { path: "/web.conf", line: 3 },
    isBackup: false,
    isOff: false,
    weight: 1,
    movesKeys: false,
    unknownParameters: [],
  };
  const listed = new Map(
    Object.entries(lines)
      .map(([name, more]) => [name, { name, ...usual, ...more }]),
  );
  const servers = serversOf([viewMember("web1", { port: "80" })], "");
  return lineWarnings(linesOf(listed, servers), isInSync, "").map((text) =>
    text.replace("/web.conf:3 lists web1 a second time. ", "")
  );
}

Deno.test("lineWarnings() advises a deletion only while nginx has the members", () => {
  const lines = { "10.0.0.1:80": {}, "10.0.0.9:80": {} };
  assert.deepEqual(adviceFor(lines), [
    'Delete the line "server 10.0.0.1:80" and reload nginx, or it gets requests after it has left',
  ]);
  assert.deepEqual(adviceFor(lines, false), [
    'Keep the line "server 10.0.0.1:80" until the plug-in is in step',
  ]);
});

Deno.test("lineWarnings() names the tag that a member lacks", () => {
  for (
    const [line, command] of [
      [{ isBackup: true }, "tags -set backup=yes"],
      [{ isOff: true }, "drain"],
      [{ weight: 3 }, "tags -set weight=3"],
    ] as const
  ) {
    assert.match(
      `${adviceFor({ "10.0.0.1:80": line, "10.0.0.9:80": {} })}`,
      new RegExp(`^Keep the line .* On web1, run: serf ${command}$`),
    );
  }
});

Deno.test("lineWarnings() keeps a host name that also stands for other machines", () => {
  const app = { name: "app" };
  assert.match(
    `${adviceFor({ "10.0.0.1:80": app, "10.0.0.9:80": app })}`,
    /^Keep the line "server app" .* also stands for 10.0.0.9:80, which is no member/,
  );
  assert.match(
    `${adviceFor({ "10.0.0.1:80": app, "[fd00::1]:80": app })}`,
    /^Delete the line "server app"/,
  );
});

/** What the status says about these lines of an upstream, beside the member web1 at 10.0.0.1:80. */
async function statusOf(
  lines: string,
  serverArgs = "",
): Promise<{ advice: string; others: string[] }> {
  const config = new NginxConfig(`# configuration file /nginx.conf:
http { upstream web { ${lines} include /serf.servers; } }

# configuration file /serf.servers:
server 10.0.0.1:80;

`);
  const { listed, endpoints } = await neighboursIn(
    config,
    config.files.slice(1),
  );
  const servers = serversOf([viewMember("web1", { port: "80" })], "");
  const found = linesOf(listed, servers);
  return {
    advice: lineWarnings(found, true, serverArgs).join(),
    others: unmatchedNames(endpoints, found),
  };
}

Deno.test("lineWarnings() advises a deletion only for parameters that it knows", async () => {
  const adviceFor = async (lines: string, args?: string): Promise<string> =>
    (await statusOf(lines, args)).advice;
  assert.match(
    await adviceFor("server 10.0.0.1 max_fails=2 max_conns=5 fail_timeout=1s;"),
    /Delete the line/,
  );
  const routed = await adviceFor(
    "server 10.0.0.1 route=secret; server 10.0.0.1;",
  );
  assert.match(routed, /Keep the line .* has "route", but the member does not/);
  assert.doesNotMatch(routed, /secret/);
  assert.match(await adviceFor("server 10.0.0.1 drain;"), /Keep the line/);
  assert.match(
    await adviceFor("server 10.0.0.1 slow_start=5s;", "slow_start=5s"),
    /Delete the line/,
  );
});

Deno.test("lineWarnings() names the file and the number of the line", async () => {
  const { advice } = await statusOf("\nserver 10.0.0.9;\n\nserver 10.0.0.1;\n");
  assert.match(advice, /^\/nginx.conf:4 lists web1 a second time. Delete/);
});

Deno.test("unmatchedNames() names each line that stands for no member", async () => {
  const { others } = await statusOf(
    "server 10.0.0.1; server 10.0.0.1:80; server 10.0.0.9:80; server unix:/sorry backup;",
  );
  assert.deepEqual(others, ["10.0.0.9:80", "unix:/sorry"]);
});
