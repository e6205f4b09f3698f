import assert from "node:assert/strict";
import { targetsOf } from "../../lib/views/prometheus_targets.ts";
import { FakeTarget, viewMember } from "../tools/fake_agent.ts";
import { COLD, FakeViews } from "../tools/fake_views.ts";
import { servePort } from "../tools/http_port.ts";

const MEMBERS = [
  viewMember("n1", { role: "web", port: "8080", "port.metrics": "9100" }),
  viewMember("n2", { port: "8081" }, { status: "failed" }),
  viewMember("n3", { port: "8082" }, { status: "left" }),
  viewMember("n4"),
];

/** @param port as in the request */
function addressesWith(port?: string): string[] {
  return targetsOf(MEMBERS, port).flatMap(({ targets }) => targets);
}

Deno.test("targetsOf() keeps failed members and drops those that left", () => {
  assert.deepEqual(addressesWith(), ["10.0.0.1:8080", "10.0.0.2:8081"]);
});

Deno.test("targetsOf() takes a port by number or by name", () => {
  assert.deepEqual(addressesWith("9"), [
    "10.0.0.1:9",
    "10.0.0.2:9",
    "10.0.0.4:9",
  ]);
  assert.deepEqual(addressesWith("metrics"), ["10.0.0.1:9100"]);
});

Deno.test("targetsOf() turns tags into labels", () => {
  assert.deepEqual(targetsOf(MEMBERS, "metrics")[0]?.labels, {
    __meta_serf_name: "n1",
    __meta_serf_address: "10.0.0.1",
    __meta_serf_status: "alive",
    __meta_serf_tag_role: "web",
    __meta_serf_tag_port: "8080",
    __meta_serf_tag_port_metrics: "9100",
  });
});

Deno.test("/v1/sd/prometheus has no answer before the cluster was met", async () => {
  const views = new FakeViews([viewMember("n1", { port: "80" })]);
  await using port = await servePort(new FakeTarget({ views }));
  const url = `${port.url}/v1/sd/prometheus`;
  assert.equal((await (await fetch(url)).json())[0].targets[0], "10.0.0.1:80");
  assert.deepEqual(await (await fetch(`${url}?port=other`)).json(), []);
  views.set([], COLD);
  const answer = await fetch(url);
  assert.equal(answer.status, 503);
  await answer.text();
  assert.equal(views.openCount, 0, "each request closes its view");
});
