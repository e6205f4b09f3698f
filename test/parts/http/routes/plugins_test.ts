import assert from "node:assert/strict";
import { HttpClient } from "../../../../lib/api/http_client.ts";
import { problemOf } from "../answers.ts";
import { FakeTarget, OpenAccess } from "../../../tools/fake_agent.ts";
import { servePort } from "../../../tools/http_port.ts";

Deno.test("the port tells how plug-ins are doing, and releases their lists", async () => {
  const released: string[] = [];
  const access = new OpenAccess();
  const web = {
    name: "web",
    use: "nginx",
    in_step: true,
    members: 3,
    held: null,
    error: null,
    last_change: null,
  };
  const down = [{ member: "a", text: "HAProxy has a DOWN" }];
  const some = { ...web, name: "some", servers: { up: 1, down } };
  const none = { ...web, name: "none", servers: { up: 0, down } };
  const dns = { ...web, name: "dns", in_step: false };
  const late = { ...dns, name: "late", awaits_reload: true };
  await using port = await servePort(
    new FakeTarget({
      access,
      pluginsReport: () => ({
        configPaths: ["/etc"],
        plugins: [web, dns, some, none, late],
      }),
      releasePlugin(name) {
        if (name !== "web") {
          throw new Error(`No plug-in has the name '${name}'`);
        }
        released.push(name);
      },
    }),
  );
  using client = new HttpClient({ address: port.url });
  assert.deepEqual(await client.request("GET", "/v1/plugins"), {
    plugins: [web, dns, some, none, late],
  });
  await client.request("POST", "/v1/plugins/web/release");
  assert.deepEqual(released, ["web"]);
  assert.deepEqual(access.lines, ["plugin release web: ok"]);
  await assert.rejects(client.request("POST", "/v1/plugins/x/release"), {
    status: 404,
  });

  for (
    const [names, failed] of [
      ["web,some,late", []],
      ["web,dns,none,x", [
        "dns",
        "none",
        "x",
      ]],
    ] as const
  ) {
    const answer = await fetch(`${port.url}/readyz?plugins=${names}`);
    const { checks } = await answer.json();
    const bad = checks.filter(({ name, ok }: { name: string; ok: boolean }) =>
      name.startsWith("plugin ") && !ok
    ).map(({ name }: { name: string }) => name.slice("plugin ".length));
    assert.deepEqual(bad, failed);
  }
  const many = await fetch(`${port.url}/readyz?plugins=${",".repeat(64)}`);
  assert.equal(await problemOf(many), "400 plugins may have at most 64 names");
});
