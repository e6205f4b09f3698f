/**
 * With their default rules, Consul's clients follow the traffic policy, and see its outages.
 *
 * Method: a real view in virtual time feeds the HTTP port. `test/e2e/traffic_test.ts` has a real
 * Traefik.
 */

import assert from "node:assert/strict";
import { Random } from "../../../../lib/kit/random.ts";
import { withForgotten } from "../../../../lib/views/published.ts";
import { FakeTarget, viewMember } from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { servePort } from "../../../tools/http_port.ts";
import { until } from "../../../tools/until.ts";
import { formed } from "../../../tools/views/cluster.ts";

const WEB = { role: "web", port: "80" };
const SICK = { ...WEB, check: "critical:app" };
const ANY = "health/state/any";

type Check = Record<"Node" | "CheckID" | "ServiceID" | "Status", string>;

/** Opens the port of an agent that sees three healthy web servers, and four other members. */
async function open() {
  const cluster = formed("a b c d");
  const list = cluster.open();
  const views = new FakeViews();
  const failedChecks = () => Promise.resolve(new Map());
  const port = await servePort(
    new FakeTarget({ views, answers: { failedChecks } }),
  );
  const advance = (ms: number) => {
    cluster.advance(ms);
    views.set(withForgotten(list.published));
  };
  const set: typeof cluster.set = (...change) => {
    cluster.set(...change);
    advance(6_000);
  };
  const ask = async <Entry = Check>(path: string) => {
    const answer = await fetch(`${port.url}/v1/${path}`);
    const index = Number(answer.headers.get("X-Consul-Index"));
    return { index, body: await answer.json() as Entry[] };
  };
  const servers = async () =>
    (await ask<{ Node: { Node: string } }>("health/service/web?passing")).body
      .map(({ Node }) => Node.Node).join(" ");
  const alerts = async () =>
    (await ask("health/state/critical")).body
      .map(({ Node, CheckID }) => `${Node}/${CheckID}`).join(" ");
  set("alive", "w1 w2 w3", WEB);
  return { ...port, views, advance, set, ask, servers, alerts };
}

/** Source: Fabio, `registry/consul/passing.go`. By default, one passing check is enough. */
function fabioRoutes(checks: readonly Check[]): string {
  const blocks = ({ CheckID, Status }: Check) =>
    Status === "critical" && /^serfHealth$|_maintenance/.test(CheckID);
  const passes = ({ ServiceID, Status }: Check) =>
    ServiceID === "web" && Status === "passing";
  return [...Map.groupBy(checks, ({ Node }) => Node)]
    .filter(([, own]) => own.some(passes) && !own.some(blocks))
    .map(([name]) => name).join(" ");
}

Deno.test("Fabio's rule drops a critical server, but not one with a warning", async () => {
  await using test = await open();
  test.set("alive", "w1", SICK);
  test.set("alive", "w2", { ...WEB, check: "warning:disk" });
  assert.equal(fabioRoutes((await test.ask(ANY)).body), "w2 w3");
  assert.equal(await test.alerts(), "w1/app");
});

Deno.test("Fabio's rule drops a critical server whose failure an isolated agent ignores", async () => {
  await using test = await open();
  const ignored = { ...viewMember("w1", SICK), isHeld: true as const };
  test.views.set([ignored, viewMember("w2", WEB)]);
  assert.equal(await test.servers(), "w2");
  assert.equal(fabioRoutes((await test.ask(ANY)).body), "w2");
});

for (const status of ["failed", "left"] as const) {
  Deno.test(`Fabio's rule keeps a critical server if the retained ones have ${status}`, async () => {
    await using test = await open();
    test.set("alive", "w1", SICK);
    test.advance(700_000);
    test.set(status, "w2 w3");
    test.advance(700_000);
    assert.equal(await test.servers(), "w2 w3");
    assert.equal(fabioRoutes((await test.ask(ANY)).body), "w1");
    test.set("alive", "w2", WEB);
    assert.equal(fabioRoutes((await test.ask(ANY)).body), "w2");
  });
}

Deno.test("a role whose checks all fail keeps its routes, and is critical until it recovers", async () => {
  await using test = await open();
  test.set("alive", "w1 w2 w3", SICK);
  // After `views.hold`, the view shows the servers in their actual state.
  for (const ms of [0, 700_000]) {
    test.advance(ms);
    assert.equal((await test.alerts()).match(/serfRetained/g)?.length, 3);
    assert.equal(await test.servers(), "w1 w2 w3");
    assert.equal(fabioRoutes((await test.ask(ANY)).body), "w1 w2 w3");
  }
  test.set("alive", "w1 w2 w3", WEB);
  assert.equal(await test.alerts(), "");
});

for (const status of ["left", "leaving"] as const) {
  Deno.test(`a watch of all checks notices when ${status} servers lose their traffic`, async () => {
    await using test = await open();
    test.set(status, "w1 w2 w3");
    assert.equal(await test.servers(), "w1 w2 w3");
    assert.doesNotMatch(await test.alerts(), /serfRetained/);
    const before = await test.ask(ANY);
    const critical = await test.ask("health/state/critical");
    const waiting = test.ask(`${ANY}?index=${before.index}&wait=30s`);
    await until("it waits", () => test.metrics.streams.value === 1);
    test.views.set(
      test.views.published.members.map((member) =>
        member.name === "w1"
          ? { ...viewMember("w1", WEB, { status }), port: member.port }
          : member
      ),
    );
    const after = await waiting;
    assert.equal(await test.servers(), "w2 w3");
    assert.ok(after.index > before.index);
    assert.notDeepEqual(after.body, before.body);
    assert.deepEqual(after.body.slice(1), before.body.slice(1));
    assert.deepEqual(await test.ask(`${ANY}?pretty`), after);
    assert.deepEqual(await test.ask("health/state/critical"), critical);
  });
}

Deno.test("a watch of all checks notices a server's new address", async () => {
  await using test = await open();
  const checksAt = async (ip: string) => {
    test.views.set([viewMember("a"), viewMember("w1", WEB, { ip })]);
    return (await test.ask(ANY)).body;
  };
  const before = await checksAt("10.0.0.1");
  assert.ok(before.every((check) => !("ModifyIndex" in check)));
  assert.notDeepEqual(await checksAt("10.0.0.2"), before);
});

Deno.test("in any history, the checks change with the servers, and their index with them", async () => {
  const random = new Random(1);
  const pick = <T>(...all: T[]) => all[random.below(all.length)] as T;
  await using test = await open();
  const look = async () => {
    const { index, body } = await test.ask(ANY);
    return { index, text: JSON.stringify(body), servers: await test.servers() };
  };
  let before = await look();
  for (let step = 0; step < 300; step++) {
    test.set(
      pick(
        "alive",
        "alive",
        "failed",
        "leaving",
        "left",
        "forgotten",
        "pruned",
      ),
      pick("w1", "w2", "w3", "w1 w2", "w1 w2 w3"),
      pick(WEB, WEB, SICK),
    );
    test.advance(pick(0, 0, 60_000, 700_000));
    const after = await look();
    const hasChanged = after.text !== before.text;
    assert.ok(hasChanged || after.servers === before.servers, `step ${step}`);
    assert.ok(after.index >= before.index + Number(hasChanged), `step ${step}`);
    before = after;
  }
});
