/** Caddy with the lines of `docs/reference/dns.md`. */

import assert from "node:assert/strict";
import { PortSource } from "../../tools/e2e/ports.ts";
import { lacks, lacksMoreLoopbacks } from "../../tools/programs.ts";
import { untilTrue } from "../../tools/until.ts";
import { DnsCluster } from "./cluster.ts";

const PAGE = Deno.readTextFileSync(
  new URL("../../../docs/reference/dns.md", import.meta.url),
);

Deno.test("Caddy spares a backup, and has no servers without the agent", {
  ignore: lacks("caddy") || lacksMoreLoopbacks(),
}, async () => {
  const [, recipe] = /^(reverse_proxy .*?)```/ms.exec(PAGE) ?? [];
  assert.ok(recipe, "the page has no lines for Caddy");
  using ports = new PortSource();
  const dnsAddr = ports.take("127.0.0.1").text;
  await using cluster = await DnsCluster.start({ dnsAddr });
  await using ends = new AsyncDisposableStack();
  const { port } = cluster.takeAddress();
  const startWeb = (number: number, tags = {}) => {
    ends.use(Deno.serve(
      { hostname: `127.0.0.${number}`, port, onListen: () => {} },
      () => new Response(`web${number}`),
    ));
    return cluster.join(number, tags);
  };
  const regular = await startWeb(2);
  await startWeb(3, { backup: "yes" });

  const front = cluster.takeAddress();
  const config = `{
  admin off
}
http://${front.text} {
  bind ${front.host}
${
  recipe.replace(
    /8080|127\.0\.0\.1:7353/g,
    (old) => old === "8080" ? `${port}` : dnsAddr,
  )
}}
`;
  const path = cluster.writeFile("Caddyfile", config);
  const { folder } = cluster;
  const caddy = cluster.run("env", [
    ...[`XDG_CONFIG_HOME=${folder}`, `XDG_DATA_HOME=${folder}`],
    ...["caddy", "run", "--config", path],
  ]);
  /** Waits until many requests in a row get this response. */
  const respondsWith = (wanted: string) =>
    untilTrue(`Caddy responds with ${wanted}`, async () => {
      for (let count = 0; count < 30; count++) {
        const response = await fetch(`http://${front.text}/`);
        const text = await response.text();
        const seen = response.ok ? text : `${response.status}`;
        if (seen !== wanted) return seen;
      }
      return true;
    }, { explain: () => caddy.output });

  await respondsWith("web2");
  await cluster.restartDns(() => respondsWith("503"));
  await respondsWith("web2");
  await regular.agent.tags.change({
    set: new Map([["drain", "yes"]]),
    delete: [],
  });
  await respondsWith("web3");
});
