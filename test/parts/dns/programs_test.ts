/** Other programs follow the members by DNS: BIND, Knot, NSD and HAProxy. */

import assert from "node:assert/strict";
import { PortSource } from "../../tools/e2e/ports.ts";
import { until } from "../../tools/until.ts";
import { lacks, lacksMoreLoopbacks } from "../../tools/programs.ts";
import { answers, dig, DnsCluster, serversInUse } from "./cluster.ts";
import { SECONDARIES } from "./secondaries.ts";

const WEB = "_web._tcp.serf";

/** They share one cluster. Each one that is missing is named at the end of the run. */
const PRESENT = SECONDARIES.filter(({ program }) => !lacks("dig", program));

Deno.test("secondary name servers follow the cluster, also over restarts", {
  ignore: PRESENT.length === 0 || lacksMoreLoopbacks(),
}, async (t) => {
  using ports = new PortSource();
  const primary = ports.take("127.0.0.1");
  const places = PRESENT.map((each) => ({
    ...each,
    at: ports.take("127.0.0.1"),
  }));
  await using cluster = await DnsCluster.start({
    dnsAddr: primary.text,
    dnsTransfer: ["127.0.0.1"],
    dnsNotify: places.map(({ at }) => at.text),
  });
  const web2 = await cluster.join(2);
  const servers = places.map(({ at, start }) => ({
    at,
    program: start(cluster, at, primary),
  }));
  const allAnswer = (question: readonly string[], wanted: readonly string[]) =>
    Promise.all(
      servers.map(({ at, program }) => answers(at, question, wanted, program)),
    );
  const allHave = (...numbers: number[]) =>
    allAnswer(["web.role.serf"], numbers.map((number) => `127.0.0.${number}`));
  const drain = (isDrained: boolean) =>
    web2.agent.tags.change({
      set: new Map(isDrained ? [["drain", "yes"]] : []),
      delete: isDrained ? [] : ["drain"],
    });
  const serial = async () =>
    Number((await dig(primary, "SOA", "serf"))[0]?.split(" ")[2]);

  await allAnswer(["SRV", WEB], ["0 256 80 web2.node.serf."]);
  const web3 = await cluster.join(3);
  const web4 = await cluster.join(4);
  await allHave(2, 3, 4);

  await t.step("a leave during a restart, after many changes", async () => {
    const view = await cluster.first.agent.views.open({});
    for (let change = 0; change < 10; change++) {
      const { index } = view.published;
      await drain(change % 2 === 0);
      await until("the change", () => view.published.index !== index);
    }
    view.close();
    assert.ok(await serial() <= Date.now() / 1_000, "ahead of the clock");
    await cluster.restartDns(() => web3.agent.leaveCluster());
    await allHave(2, 4);
  });

  await t.step(
    "a restart when the secondaries have a serial from the future",
    async () => {
      // Earlier releases ran ahead after many changes, and clocks are set back.
      const { now } = Date;
      Date.now = () => now() + 3_600_000;
      try {
        await web4.agent.leaveCluster();
        await allHave(2);
      } finally {
        Date.now = now;
      }
      assert.ok(await serial() > Date.now() / 1_000);
      await cluster.restartDns(() => cluster.join(5));
      await allHave(2, 5);
    },
  );
});

Deno.test(
  "HAProxy follows SRV records, and members that stay keep their servers",
  { ignore: lacks("haproxy") || lacksMoreLoopbacks() },
  async () => {
    await using cluster = await DnsCluster.start();
    await using ends = new AsyncDisposableStack();
    const startWeb = async (number: number) => {
      const hostname = `127.0.0.${number}`;
      const server = Deno.serve(
        { hostname, port: 0, onListen: () => {} },
        () => new Response(`web${number}`),
      );
      ends.defer(() => server.shutdown());
      const { port } = server.addr;
      const member = await cluster.join(number, { port: `${port}` });
      return { member, port };
    };
    const stable = [await startWeb(2), await startWeb(3), await startWeb(4)];
    const front = cluster.takeAddress();
    const socket = `${cluster.folder}/haproxy.sock`;
    const haproxy = cluster.run("haproxy", [
      "-db",
      "-f",
      cluster.writeFile(
        "haproxy.cfg",
        `global
  stats socket ${socket} mode 600 level admin
resolvers serf
  nameserver agent 127.0.0.1:${cluster.dns.at.port}
  accepted_payload_size 8192
  timeout resolve 200ms
  timeout retry 1s
  hold valid 200ms
defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
frontend all
  bind ${front.text}
  default_backend web
backend web
  server-template web 8 ${WEB} resolvers serf init-addr none
`,
      ),
    ]);
    const uses = (ports: readonly number[]) =>
      until(`HAProxy uses ${ports}\n${haproxy.output}`, async () => {
        const found = await serversInUse(socket).catch(() => []);
        const given = found.map((each) => Number(each.split(" ")[1]));
        return `${given.sort()}` === `${[...ports].sort()}`;
      });
    const ports = stable.map(({ port }) => port);
    await uses(ports);
    const before = await serversInUse(socket);

    let requests = 0;
    const failures: string[] = [];
    const looks = new Set<string>();
    const end = new AbortController();
    const asking = (async () => {
      while (!end.signal.aborted) {
        const answer = await fetch(`http://${front.text}/`);
        const text = await answer.text();
        requests++;
        if (!answer.ok) failures.push(`${answer.status} ${text}`);
        const used = await serversInUse(socket);
        for (const each of before) if (!used.includes(each)) looks.add(each);
      }
    })();
    for (const number of [5, 6, 7]) {
      const { member, port } = await startWeb(number);
      await uses([...ports, port]);
      if (number === 6) {
        await member.agent.tags.change({
          set: new Map([["drain", "yes"]]),
          delete: [],
        });
        await uses(ports);
      }
      await member.agent.leaveCluster();
      await uses(ports);
    }
    end.abort();
    await asking;
    assert.ok(requests > 10, `only ${requests} requests`);
    assert.deepEqual(failures, []);
    assert.deepEqual([...looks], [], "servers that were gone for a moment");
  },
);
