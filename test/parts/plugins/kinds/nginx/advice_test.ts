/** Follows advice about hand-written servers beside a real nginx, and checks the effect. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { lacks, lacksOwnMounts, pathOf } from "../../../../tools/programs.ts";
import { run } from "../../../../tools/run.ts";
import { until, untilTrue } from "../../../../tools/until.ts";
import { NginxBench } from "./bench.ts";

const INCLUDE = "include web.servers;";

function entryFor({ file, command }: NginxBench) {
  return { use: "nginx", file, nginx: command, reload_every: "10ms" };
}

/** Replaces the hand-written lines of the upstream. */
async function writeLines(nginx: NginxBench, lines: string): Promise<void> {
  await nginx.repair();
  const config = `${nginx.folder}/nginx.conf`;
  const text = Deno.readTextFileSync(config);
  Deno.writeTextFileSync(config, text.replace(INCLUDE, `${lines} ${INCLUDE}`));
}

/**
 * Waits until twelve requests get these answers. Old workers serve for a moment, and may close
 * connections that have not yet sent a request.
 */
function hasShares(nginx: NginxBench, shares: string): Promise<void> {
  return untilTrue(`the shares ${shares}`, async () => {
    const answers: string[] = [];
    for (let i = 0; i < 12; i++) answers.push(await nginx.get());
    const found = answers.sort().join("");
    return found === shares || found;
  });
}

for (
  const [parameter, shares] of [
    ["backup", "a".repeat(12)],
    ["down", "a".repeat(12)],
    ["weight=3", "a".repeat(3) + "b".repeat(9)],
  ] as const
) {
  Deno.test(`nginx: a line with ${parameter} is handed over as advised`, {
    ignore: lacks("nginx"),
  }, async () => {
    await using nginx = await NginxBench.start();
    const [a, b] = [nginx.serve("a"), nginx.serve("b")];
    const members = (tags = {}) => [
      viewMember("a", { port: a }, { ip: "127.0.0.1" }),
      viewMember("b", { port: b, ...tags }, { ip: "127.0.0.1" }),
    ];
    await writeLines(
      nginx,
      `server 127.0.0.1:${a}; server 127.0.0.1:${b} ${parameter};`,
    );
    await using plugin = await PluginBench.start(entryFor(nginx), members());
    const warnings = (): string => `${plugin.status.warnings}`;
    await plugin.verified();
    assert.doesNotMatch(warnings(), /Delete/);
    const [, key = "drain", value = "yes"] =
      /On b, run: serf (?:drain|tags -set (\w+)=(\w+))/.exec(warnings()) ??
        assert.fail(warnings());
    plugin.set(members({ [key]: value }));
    await plugin.verified();
    assert.match(
      warnings(),
      /Delete the lines "[^"]+", "[^"]+" and reload nginx/,
    );

    await writeLines(nginx, "");
    await run([pathOf("nginx"), ...nginx.command.slice(1), "-s", "reload"]);
    await until("the warnings end", () => warnings() === "");
    await hasShares(nginx, shares);
    await nginx.stop();
    await nginx.run();
    await hasShares(nginx, shares);
  });
}

Deno.test("nginx: a name with another machine is handed over as advised", {
  ignore: lacks("nginx", "unshare") || lacksOwnMounts(),
}, async () => {
  await using nginx = await NginxBench.start();
  const hosts = `${nginx.folder}/hosts`;
  Deno.writeTextFileSync(hosts, "127.0.0.1 app.test\n127.0.0.2 app.test\n");
  const port = nginx.serve("a");
  await using _other = Deno.serve(
    { hostname: "127.0.0.2", port: Number(port), onListen() {} },
    () => new Response("b"),
  );
  const warningsWith = async (lines: string): Promise<string> => {
    await writeLines(nginx, lines);
    await nginx.stop();
    const mounted = 'mount --bind "$0" /etc/hosts && exec "$@"';
    const withHosts = ["unshare", "-m", "sh", "-c", mounted, hosts];
    await nginx.run([...withHosts, ...nginx.command, "-g", "daemon off;"]);
    const { stdout } = await run([
      ...[...withHosts, Deno.execPath(), "run", "-A"],
      fileURLToPath(new URL("../../one_plugin.ts", import.meta.url)),
      ...[JSON.stringify({ ...entryFor(nginx), port }), "a=127.0.0.1"],
    ]);
    return `${JSON.parse(stdout).warnings}`;
  };
  const [name, own] = [`server app.test:${port};`, `server 127.0.0.2:${port};`];
  const advice = await warningsWith(name);
  assert.match(advice, /Keep the line .* 127\.0\.0\.2:\d+ .* line of its own/);
  assert.match(
    await warningsWith(advice.includes("below") ? name + own : own + name),
    /Delete the line "server app\.test:/,
  );
  assert.equal(await warningsWith(own), "");
  await hasShares(nginx, "a".repeat(6) + "b".repeat(6));
});
