/** A program for Consul, npm's `consul`, follows an agent. */

import assert from "node:assert/strict";
import Consul from "consul";
import { until } from "../../../tools/until.ts";
import { FakeTarget, viewMember } from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";

interface Entry {
  readonly Service: { readonly Address: string; readonly Port: number };
}

Deno.test("Consul's client watches a service", async () => {
  const n1 = viewMember("n1", { role: "web", port: "80", release: "v42" });
  const n2 = viewMember("n2", { role: "web", port: "81", release: "v42" });
  const views = new FakeViews([n1, n2]);
  await using port = await servePort(new FakeTarget({ views }));
  const consul = new Consul({ host: "127.0.0.1", port: port.port });
  assert.deepEqual(await consul.catalog.datacenters(), ["dc1"]);
  const seen: string[] = [];
  const troubles: unknown[] = [];
  const watch = consul.watch({
    method: consul.health.service,
    options: { service: "web", passing: "true", tag: "release=v42" },
    backoffFactor: 1,
  });
  watch.on("change", (entries: readonly Entry[]) => {
    seen.push(
      entries.map(({ Service }) => `${Service.Address}:${Service.Port}`).join(),
    );
  });
  watch.on("error", (error: unknown) => troubles.push(error));
  try {
    const shows = (text: string) =>
      until(`the client has ${text}`, () => seen.at(-1) === text);
    await shows("10.0.0.1:80,10.0.0.2:81");
    views.set([n1, viewMember("n2", { role: "web" }, { status: "failed" })]);
    await shows("10.0.0.1:80");
    views.set([n2]);
    await shows("10.0.0.2:81");
  } finally {
    watch.end();
  }
  assert.equal(seen.length, 3);
  assert.deepEqual(troubles, []);
});
