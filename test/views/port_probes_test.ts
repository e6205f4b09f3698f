/** Which ports are probed and how often, in virtual time, and probe connections on loopback. */

import assert from "node:assert/strict";
import { probePorts } from "../../lib/views/tcp_probe.ts";
import {
  PORT_PROBES_MAX,
  type PortProbe,
  type PortReplies,
} from "../../lib/views/port_probes.ts";
import { NAMED_PORTS, withRetained } from "../../lib/views/published.ts";
import type { StableList } from "../../lib/views/stable_list.ts";
import { servicePortAt, trafficOf } from "../../lib/views/traffic.ts";
import { PORT_LINGER_MS, UsedPorts } from "../../lib/views/used_ports.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { type FakeCluster, formed, shown } from "../tools/views/cluster.ts";

const WEB = { role: "web", port: "80" };
const CRITICAL = { ...WEB, check: "critical:http" };
const BY_ROLE = { tags: new Map([["role", "web"]]) };

/** Four web servers and a database. `dialed` grows with the name of each probed member. */
function site(
  replies: (probe: PortProbe) => PortReplies,
): { cluster: FakeCluster; dialed: string[] } {
  const cluster = formed("lb x");
  const dialed: string[] = [];
  cluster.set("alive", "a b c d", WEB);
  cluster.set("alive", "db", { role: "db", port: "5432" });
  cluster.replies = (probe) => {
    dialed.push(probe.name);
    return replies(probe);
  };
  return { cluster, dialed };
}

Deno.test("only members of a view that are critical or whose agent is down are probed, and no drained ones", () => {
  const { cluster, dialed } = site(() => ({ service: "accepted" }));
  cluster.open(BY_ROLE);
  cluster.advance(60_000);
  assert.equal(cluster.engine.nextProbeMs, Infinity);
  cluster.set("failed", "a db");
  cluster.set("alive", "b", CRITICAL);
  cluster.set("alive", "c", { ...CRITICAL, drain: "yes" });
  cluster.advance(3_000);
  assert.deepEqual(dialed, ["a", "b", "a", "b"]);
  cluster.set("alive", "b", WEB);
  cluster.advance(600_000);
  assert.equal(cluster.engine.nextProbeMs, Infinity);
});

/** The servers that get traffic from a reader with this option `port`. */
function servers({ published }: StableList, port: string): string {
  return trafficOf(withRetained(published), servicePortAt(port))
    .filter(({ state }) => state === "active")
    .map(({ member }) => member.name).join(" ");
}

Deno.test("accepted port probes back off, and refused ones do not", () => {
  for (
    const [service, wanted] of [["accepted", 39], ["refused", 301]] as const
  ) {
    const { cluster, dialed } = site(() => ({ service }));
    cluster.open(BY_ROLE);
    cluster.set("alive", "a", CRITICAL);
    cluster.advance(600_000);
    assert.equal(dialed.length, wanted);
  }
});

Deno.test("a reader that comes and goes does not restart the backoff", () => {
  const { cluster, dialed } = site(() => ({ service: "accepted" }));
  const list = cluster.open(BY_ROLE);
  cluster.set("alive", "a", CRITICAL);
  for (let minute = 0; minute < 24 * 60; minute++) {
    cluster.engine.usePorts(list, [""], cluster.nowMs);
    cluster.advance(PORT_LINGER_MS);
    cluster.engine.usePorts(list, [], cluster.nowMs);
    assert.equal(cluster.engine.nextProbeMs, Infinity);
    cluster.advance(60_000 - PORT_LINGER_MS);
  }
  assert.ok(dialed.length > 60 && dialed.length < 100, `${dialed.length}`);
});

Deno.test("a port is in use until shortly after its last reader", () => {
  const ports = new UsedPorts();
  assert.deepEqual([ports.add(["", "api"]), ports.add([""])], [true, false]);
  ports.remove(["", "api"], 1_000);
  assert.equal(ports.nextMs, 1_000 + PORT_LINGER_MS);
  assert.equal(ports.expire(PORT_LINGER_MS), false);
  assert.equal(ports.expire(ports.nextMs), true);
  assert.deepEqual([ports.all, ports.nextMs], [[""], Infinity]);
});

Deno.test("with port probes disabled none is sent, and no text says that a port answers", () => {
  const { cluster, dialed } = site(() => ({ service: "refused" }));
  const list = cluster.open(BY_ROLE);
  cluster.set("failed", "b c d");
  cluster.advance(5_000);
  assert.equal(servers(list, ""), "a");
  const { length } = dialed;
  Object.assign(cluster.engine.memberStates.rules, { viewPortProbes: false });
  cluster.engine.rulesChanged(cluster.nowMs);
  cluster.set("alive", "d", CRITICAL);
  cluster.advance(60_000);
  assert.equal(dialed.length, length);
  assert.equal(servers(list, ""), "a b c");
  assert.match(list.published.retainedText, /\(agent down\), until/);
});

Deno.test("a server list probes the port that it uses, and judges each port by itself", () => {
  const both = { ...WEB, "port.api": "81", "port.db": "3306" };
  for (const port of ["api", NAMED_PORTS]) {
    const dialed = new Set<number | undefined>();
    const { cluster } = site(({ service }) => {
      dialed.add(service?.port);
      return { service: service?.port === 81 ? "refused" : "accepted" };
    });
    cluster.set("alive", "a b c d", both);
    const list = cluster.open(BY_ROLE);
    cluster.engine.usePorts(list, ["", port], cluster.nowMs);
    cluster.set("alive", "b c d", { ...both, "check.api": "critical:api" });
    cluster.advance(1_000);
    assert.deepEqual([...dialed], [81]);
    assert.deepEqual(
      [servers(list, "api"), servers(list, "")],
      ["a", "a b c d"],
    );
    cluster.set("failed", "b c d");
    cluster.advance(10_000);
    assert.deepEqual(
      [servers(list, "api"), servers(list, "")],
      ["a", "a b c d"],
    );
    assert.equal(dialed.has(3306), port === NAMED_PORTS);
  }
});

Deno.test("a server list with a port number probes that number", () => {
  const { cluster } = site(({ service }) => ({
    service: service?.port === 9000 ? "accepted" : "refused",
  }));
  const list = cluster.open(BY_ROLE);
  cluster.engine.usePorts(list, ["", "9000"], cluster.nowMs);
  cluster.set("failed", "b c d");
  cluster.advance(1_000);
  assert.deepEqual(
    [servers(list, "9000"), servers(list, "")],
    ["a b c d", "a"],
  );
});

Deno.test("port probes of members that no server list retains do not rebuild the list one by one", () => {
  const names = Array.from({ length: 1_000 }, (_, i) => `w${i}`);
  const { cluster } = site(() => ({ service: "refused" }));
  cluster.set("alive", names.join(" "), WEB);
  const list = cluster.open();
  cluster.set("failed", names.slice(0, 300).join(" "));
  let rebuilds = 0;
  const publish = list.publish.bind(list);
  list.publish = (nowMs) => {
    rebuilds++;
    publish(nowMs);
  };
  cluster.advance(60_000);
  // One for the ports that turn silent, and one for their breaks.
  assert.equal(rebuilds, 2);
});

Deno.test("the replies decide as the table of the page says", () => {
  const cases:
    readonly (readonly ["failed" | "alive", PortReplies, boolean])[] = [
      ["failed", { service: "accepted", gossip: "none" }, true],
      ["failed", { service: "refused", gossip: "accepted" }, false],
      ["failed", { service: "none", gossip: "refused" }, true],
      ["failed", { service: "none", gossip: "none" }, false],
      ["failed", { gossip: "refused" }, true],
      ["failed", { service: "unknown", gossip: "none" }, true],
      ["alive", { service: "accepted" }, true],
      ["alive", { service: "refused" }, false],
      ["alive", { service: "none" }, true],
    ];
  for (const [status, replies, isKept] of cases) {
    const { cluster } = site(({ name }) =>
      name === "a" ? { service: "accepted" } : replies
    );
    const list = cluster.open(BY_ROLE);
    if (status === "alive") cluster.set(status, "a b c d", CRITICAL);
    else cluster.set(status, "b c d");
    cluster.advance(10_000);
    assert.equal(
      shown(list).endsWith(" b* c* d* | shrink"),
      isKept,
      JSON.stringify([status, replies]),
    );
  }
});

Deno.test("after three failed port probes a member whose agent is down stays out, until the agent is back", () => {
  for (
    const [failures, wanted] of [
      [2, "a b* c* d* | shrink"],
      [3, "a b:failed c:failed d:failed"],
    ] as const
  ) {
    const { cluster, dialed } = site(() => ({
      service: dialed.length <= 3 * failures ? "refused" : "accepted",
    }));
    const list = cluster.open(BY_ROLE);
    cluster.set("failed", "b c d");
    cluster.advance(0);
    assert.equal(shown(list), "a b:failed c:failed d:failed");
    cluster.advance(60_000);
    assert.equal(shown(list), wanted);
    cluster.replies = () => ({ service: "accepted" });
    cluster.set("alive", "a b c d", CRITICAL);
    cluster.advance(1_000);
    assert.equal(shown(list), "a* b* c* d* | shrink");
  }
});

Deno.test("5,000 members whose agents are down are probed in turn, and each subscriber probes rarely", () => {
  const names = Array.from({ length: 5_000 }, (_, i) => `w${i}`).join(" ");
  const cluster = formed("lb x");
  const { engine } = cluster;
  cluster.set("alive", names, WEB);
  cluster.open();
  cluster.set("failed", names);
  const dialed = new Set<string>();
  for (let probes; (probes = engine.takeProbes(cluster.nowMs)).length > 0;) {
    assert.ok(probes.length <= PORT_PROBES_MAX);
    assert.deepEqual(engine.takeProbes(cluster.nowMs), []);
    for (const { name } of probes) dialed.add(name);
    engine.handleProbeResults(
      probes.map((probe) => [probe, { service: "accepted" }]),
      cluster.nowMs,
    );
  }
  assert.equal(dialed.size, 5_000);
  const perSecondOfAllReaders = 5_002 /
    ((engine.nextProbeMs - cluster.nowMs) / 1_000);
  assert.equal(Math.round(perSecondOfAllReaders), 100);
});

Deno.test("probePorts() tells an open port from a closed one, and sends nothing", async () => {
  using open = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const listening = { host: "127.0.0.1", port: open.addr.port };
  const closed = { host: "127.0.0.1", port: freeAddress().port };
  const { signal } = new AbortController();
  const first = await probePorts({
    name: "a",
    service: listening,
    gossip: closed,
  }, signal);
  assert.equal(first.service, "accepted");
  using conn = await open.accept();
  assert.equal(await conn.read(new Uint8Array(1)), null);
  const second = await probePorts({
    name: "a",
    service: closed,
    gossip: undefined,
  }, signal);
  assert.deepEqual(second, { service: "refused", gossip: undefined });
  const third = await probePorts({
    name: "a",
    service: undefined,
    gossip: closed,
  }, signal);
  assert.deepEqual(third, { service: undefined, gossip: "refused" });
});
