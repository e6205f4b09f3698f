/**
 * HAProxy with the lines of `docs/reference/dns.md`, while its agent is unavailable.
 *
 * @realtime HAProxy keeps its default timers, which drop servers after 30 s
 */

import assert from "node:assert/strict";
import { PortSource } from "../../tools/e2e/ports.ts";
import { lacks, lacksMoreLoopbacks } from "../../tools/programs.ts";
import { comesTrue, untilTrue } from "../../tools/until.ts";
import { DnsCluster } from "./cluster.ts";

const PAGE = Deno.readTextFileSync(
  new URL("../../../docs/reference/dns.md", import.meta.url),
);

/** HAProxy drops the servers after 30 s without a response, unless it holds them. */
const OUTAGE_MS = 45_000;
const REQUEST_INTERVAL_MS = 200;

/** Starts HAProxy with these lines, and returns a function that sends it a request. */
function startHaproxy(
  cluster: DnsCluster,
  lines: string,
): () => Promise<string> {
  const front = cluster.takeAddress();
  const config = `defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
frontend all
  bind ${front.text}
  default_backend web
${lines.replace("127.0.0.1:7353", `127.0.0.1:${cluster.dns.at.port}`)}`;
  const path = cluster.writeFile(`haproxy_${front.port}.cfg`, config);
  cluster.run("haproxy", ["-db", "-f", path]);
  return async () => {
    const response = await fetch(`http://${front.text}/`);
    const text = await response.text();
    return response.ok ? text : `${response.status}`;
  };
}

Deno.test("HAProxy keeps its servers without the agent, but not after drains", {
  ignore: lacks("haproxy") || lacksMoreLoopbacks(),
}, async () => {
  const [, recipe] = /^(resolvers serf\n.*?)```/ms.exec(PAGE) ?? [];
  assert.ok(recipe, "the page has no lines for HAProxy");
  using ports = new PortSource();
  await using cluster = await DnsCluster.start({
    dnsAddr: ports.take("127.0.0.1").text,
  });
  await using ends = new AsyncDisposableStack();
  const startWeb = (number: number) => {
    const server = ends.use(Deno.serve(
      { hostname: `127.0.0.${number}`, port: 0, onListen: () => {} },
      () => new Response(`web${number}`),
    ));
    return cluster.join(number, { port: `${server.addr.port}` });
  };
  const drain = { set: new Map([["drain", "yes"]]), delete: [] };
  const [web2, web3] = [await startWeb(2), await startWeb(3)];
  const request = startHaproxy(cluster, recipe);
  /** Waits until several requests in a row get exactly these responses. */
  const respondsWith = (...wanted: string[]) =>
    untilTrue(`HAProxy responds with ${wanted}`, async () => {
      const seen = new Set<string>();
      for (let count = 0; count < 6; count++) seen.add(await request());
      return `${[...seen].sort()}` === `${wanted}` || seen;
    }, { everyMs: REQUEST_INTERVAL_MS });
  await respondsWith("web2", "web3");

  await cluster.restartDns(async () => {
    const hasFailed = await comesTrue(
      async () => !(await request()).startsWith("web"),
      { withinMs: OUTAGE_MS, everyMs: REQUEST_INTERVAL_MS },
    );
    assert.ok(!hasFailed, "a request failed while the agent was unavailable");
  });

  await web2.agent.tags.change(drain);
  await respondsWith("web3");
  // With `hold other`, the last server would keep its requests.
  await web3.agent.tags.change(drain);
  await respondsWith("503");
});
