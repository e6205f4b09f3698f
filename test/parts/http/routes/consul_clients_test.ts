/**
 * What programs for Consul ask, and what they must get: the requests were read from their
 * sources, and are sent here as their HTTP client writes them.
 */

import assert from "node:assert/strict";
import type { ViewMember } from "../../../../lib/views/member.ts";
import { until } from "../../../tools/until.ts";
import { FakeTarget, viewMember } from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";

/**
 * INDEX is the `X-Consul-Index` of the last answer from the same path. A request with
 * something in the second column waits until that happens.
 */
const TRANSCRIPT = `
# Prometheus finds all services, and follows each
GET /v1/agent/self                                          |            | dc1
GET /v1/catalog/services?stale=&wait=120000ms               |            | db web
GET /v1/health/service/web?stale=&wait=120000ms             |            | web1=passing web2=passing
GET /v1/health/service/web?index=INDEX&stale=&wait=120000ms | web2 fails | web1=passing web2=critical
GET /v1/catalog/services?index=INDEX&stale=&wait=120000ms   | web3 joins | db web
GET /v1/health/service/web?node-meta=port%3A80&tag=rack%3D1 |            | web1=passing

# consul-template with services, service, nodes, node, datacenters and key
GET /v1/catalog/services?stale=&wait=60000ms                                 |            | db web
GET /v1/health/service/web?passing=1&stale=&wait=60000ms                     |            | web1=passing web2=passing
GET /v1/health/service/web?index=INDEX&passing=1&stale=&wait=60000ms         | web2 fails | web1=passing
GET /v1/health/service/web?near=_agent&passing=1&stale=&wait=60000ms         |            | web1=passing
GET /v1/health/service/web?ns=default&partition=default&passing=1&stale=     |            | web1=passing
GET /v1/catalog/nodes?near=db1&stale=&wait=60000ms                           |            | db1 web2 web1
GET /v1/catalog/nodes?near=web1&stale=&wait=60000ms                          |            | web1 web2 db1
GET /v1/catalog/nodes?near=_agent&stale=&wait=60000ms                        |            | db1 web2 web1
GET /v1/catalog/node/web1?stale=&wait=60000ms                                |            | web1: web
GET /v1/catalog/node/web9?stale=&wait=60000ms                                |            | null
GET /v1/catalog/datacenters                                                  |            | dc1
GET /v1/kv/service/redis/maxconns?stale=&wait=60000ms                        |            | 404
GET /v1/kv/service/redis/maxconns?index=INDEX&stale=&wait=1ms                |            | 404

# Traefik 3 reads this every 15 s, and with watch: true after each change
GET /v1/catalog/services                   |            | db web
GET /v1/health/service/web                 |            | web1=passing web2=passing
GET /v1/catalog/services?index=INDEX       | web3 joins | db web
GET /v1/health/state/any                   |            | db1/serfHealth=passing db1/service:db=passing web1/serfHealth=passing web1/service:web=passing web2/serfHealth=passing web2/service:web=passing web3/serfHealth=passing web3/service:web=passing
GET /v1/health/state/any?index=INDEX       | web2 fails | db1/serfHealth=passing db1/service:db=passing web1/serfHealth=passing web1/service:web=passing web2/serfHealth=critical web2/service:web=critical

# Traefik 2.0
GET /v1/catalog/service/web                |            | web1 web2
GET /v1/health/service/web                 |            | web1=passing web2=passing

# Fabio follows the checks, and looks for keys with routes
GET /v1/agent/self                                        |             | dc1
GET /v1/health/state/any?consistent=                      |             | db1/serfHealth=passing db1/service:db=passing web1/serfHealth=passing web1/service:web=passing web2/serfHealth=passing web2/service:web=passing
GET /v1/health/state/any?consistent=&index=INDEX          | web2 drains | db1/serfHealth=passing db1/service:db=passing web1/serfHealth=passing web1/service:web=passing web2/serfHealth=passing web2/_node_maintenance=critical web2/service:web=passing
GET /v1/catalog/service/web?consistent=                   |             | web1 web2
GET /v1/kv/fabio/config?consistent=&recurse=              |             | 404
GET /v1/kv/fabio/config?consistent=&index=INDEX&recurse=&wait=1ms |     | 404

# consul watch -type=keyprefix -prefix=/
GET /v1/kv/?recurse=                       |            | 404
GET /v1/kv/?index=INDEX&recurse=&wait=1ms  |            | 404

# Telegraf counts the checks
GET /v1/health/state/any?dc=dc1            |            | db1/serfHealth=passing db1/service:db=passing web1/serfHealth=passing web1/service:web=passing web2/serfHealth=passing web2/service:web=passing

# Other requests of the same clients
GET /v1/health/state/critical              |            |
GET /v1/health/checks/web                  |            | web1/service:web=passing web2/service:web=passing
GET /v1/health/node/web1                   |            | web1/serfHealth=passing web1/service:web=passing
GET /v1/health/service/other               |            |
GET /consul/v1/health/service/web?passing=1&tag=rack%3D1&tag=port%3D80&stale= | | web1=passing
`;

const DB1 = viewMember("db1", { role: "db" });
const WEB1 = viewMember("web1", { role: "web", port: "80", rack: "1" });
const WEB = { role: "web", port: "80" };
const START = [DB1, WEB1, viewMember("web2", WEB)];

const CHANGES: Readonly<Record<string, readonly ViewMember[]>> = {
  "web2 fails": [DB1, WEB1, viewMember("web2", WEB, { status: "failed" })],
  "web2 drains": [DB1, WEB1, viewMember("web2", { ...WEB, drain: "yes" })],
  // Its tags are those of another member.
  "web3 joins": [...START, viewMember("web3", WEB)],
};

/** `web2` is next to `db1`, and `web1` far away. */
const PLACES: Readonly<Record<string, number>> = { db1: 0, web2: 1, web1: 9 };

function coordinate(name: string) {
  const vec = [PLACES[name] ?? 0];
  return { vec, error: 0, adjustment: 0, height: 0 };
}

interface Check {
  readonly Node: string;
  readonly CheckID: string;
  readonly Status: string;
}

/** An answer in the words of the transcript. */
// deno-lint-ignore no-explicit-any
function shown(body: any): string {
  if (body === null) return "null";
  if (typeof body === "string") return body;
  if (Array.isArray(body)) return body.map(shown).join(" ");
  const { Config, CheckID, Checks, Node, Services, Status } = body;
  if (Config !== undefined) return Config.Datacenter;
  if (CheckID !== undefined) return `${Node}/${CheckID}=${Status}`;
  if (Services !== undefined) {
    return `${Node.Node}: ${Object.keys(Services).join(" ")}`;
  }
  if (Checks !== undefined) {
    const isPassing = Checks.every((check: Check) =>
      check.Status === "passing"
    );
    return `${Node.Node}=${isPassing ? "passing" : "critical"}`;
  }
  return Node ?? Object.keys(body).join(" ");
}

for (const scenario of TRANSCRIPT.split("\n# ").slice(1)) {
  const [title = "", ...lines] = scenario.trim().split("\n");
  Deno.test(`unmodified: ${title}`, async () => {
    const views = new FakeViews(START);
    const target = new FakeTarget({ name: "db1", views, coordinate });
    await using port = await servePort(target);
    const indexes = new Map<string, string>();
    for (const line of lines) {
      const [request = "", change = "", wanted] = line.split("|")
        .map((part) => part.trim());
      const path = request.replace("GET ", "");
      const [place = ""] = path.split("?");
      const answering = fetch(
        port.url + path.replace("INDEX", indexes.get(place) ?? ""),
      );
      if (change !== "") {
        await until("it waits", () => port.metrics.streams.value === 1);
        views.set(CHANGES[change] ?? []);
      }
      const answer = await answering;
      const body = await answer.json();
      const { status, headers } = answer;
      assert.equal(status === 200 ? shown(body) : `${status}`, wanted, line);
      const index = headers.get("X-Consul-Index") ?? "";
      // Without an index, a client of keys asks again at once.
      if (path.startsWith("/v1/kv/")) assert.notEqual(index, "", line);
      indexes.set(place, index);
    }
  });
}
