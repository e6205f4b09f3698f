import assert from "node:assert/strict";
import { Random } from "../../../../lib/kit/random.ts";
import { ConsulCatalog } from "../../../../lib/parts/http/routes/consul_catalog.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

const START = 1_000;

Deno.test("ConsulCatalog has a service for each role, without members that left", () => {
  const catalog = new ConsulCatalog(START);
  catalog.update([
    viewMember("n1", { role: "web", release: "v1" }),
    viewMember("n2", { role: "web", release: "v2" }, { status: "failed" }),
    viewMember("n3", { role: "db" }),
    viewMember("n4"),
    viewMember("n5", { role: "queue" }, { status: "left" }),
  ]);
  assert.deepEqual(catalog.tagsByService(), {
    db: [],
    web: ["release=v1", "release=v2"],
  });
  const namesOf = ({ members }: ReturnType<typeof catalog.service>) =>
    members.map(({ name }) => name);
  assert.deepEqual(namesOf(catalog.service("web")), ["n1", "n2"]);
  assert.deepEqual(namesOf(catalog.service("queue")), []);
  assert.deepEqual(namesOf(catalog.nodes), ["n1", "n2", "n3", "n4"]);
});

Deno.test("the index of a service changes only with the service", () => {
  const catalog = new ConsulCatalog(START);
  const web = viewMember("n1", { role: "web" });
  const db = viewMember("n2", { role: "db" });
  const indexes = () => [
    catalog.service("web").index,
    catalog.service("db").index,
    catalog.service("other").index,
    catalog.servicesIndex,
    catalog.nodes.index,
  ];
  assert.deepEqual(indexes(), [1_000, 1_000, 1_000, 1_000, 1_000]);
  catalog.update([web, db]);
  assert.deepEqual(indexes(), [1_001, 1_001, 1_000, 1_001, 1_001]);
  catalog.update([web, db]);
  assert.deepEqual(indexes(), [1_001, 1_001, 1_000, 1_001, 1_001]);
  catalog.update([web, viewMember("n2", { role: "db" }, { status: "failed" })]);
  assert.deepEqual(indexes(), [1_001, 1_002, 1_000, 1_001, 1_002]);
  catalog.update([
    web,
    viewMember("n2", { role: "db", release: "v1" }, { status: "failed" }),
  ]);
  assert.deepEqual(indexes(), [1_001, 1_003, 1_000, 1_003, 1_003]);
  // Those who follow the removed service learn that it has gone.
  catalog.update([web]);
  assert.deepEqual(indexes(), [1_001, 1_004, 1_004, 1_004, 1_004]);
});

Deno.test("an equal list changes no index, and a swap of members does", () => {
  const catalog = new ConsulCatalog(START);
  const indexesAfter = (...names: string[]) => {
    const tagsOf = (name: string) => name === "x" ? {} : { role: "web" };
    catalog.update(names.map((name) => viewMember(name, tagsOf(name))));
    return [catalog.nodes.index - START, catalog.service("web").index - START];
  };
  assert.deepEqual(indexesAfter("a", "b"), [1, 1]);
  assert.deepEqual(indexesAfter("a", "b"), [1, 1]);
  assert.deepEqual(indexesAfter("a", "c"), [2, 2]);
  assert.deepEqual(indexesAfter("a", "c", "x"), [3, 2]);
  assert.deepEqual(indexesAfter("a", "x"), [4, 4]);
  assert.equal(catalog.indexOf(viewMember("x")), START + 3);
});

Deno.test("no index goes back, and each change of an answer raises its own", () => {
  const random = new Random(1);
  const pick = <T>(items: readonly T[]): T =>
    items[random.below(items.length)] as T;
  const catalog = new ConsulCatalog(START);
  const look = () => {
    const service = (name: string) => ({
      index: catalog.service(name).index,
      text: JSON.stringify(
        catalog.service(name).members.map(({ name, status }) => [name, status]),
      ),
    });
    const services = JSON.stringify(catalog.tagsByService());
    return {
      web: service("web"),
      db: service("db"),
      services: { index: catalog.servicesIndex, text: services },
    };
  };
  let last = look();
  let changes = 0;
  for (let step = 0; step < 500; step++) {
    catalog.update(
      ["n1", "n2", "n3"].map((name) =>
        viewMember(
          name,
          pick([{}, { role: "web" }, { role: "db" }, { role: "db", v: "2" }]),
          { status: pick(["alive", "failed", "left"]) },
        )
      ),
    );
    const now = look();
    for (const name of ["web", "db", "services"] as const) {
      assert.ok(now[name].index >= last[name].index, name);
      if (now[name].text === last[name].text) continue;
      assert.ok(now[name].index > last[name].index, name);
      changes++;
    }
    last = now;
  }
  assert.ok(changes > 500);
});
