import assert from "node:assert/strict";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { checkOptions } from "../../../../lib/parts/plugins/entry.ts";
import type {
  OwnFilePlugin,
  PluginKind,
} from "../../../../lib/parts/plugins/plugin.ts";
import {
  KIND,
  recordsOf,
  renderZone,
  type ZonePluginOptions,
} from "../../../../lib/parts/plugins/kinds/zone.ts";
import { PluginBench, rawEntry } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

const ZONE: ZonePluginOptions = {
  zone: "serf.example",
  shared_name: "web",
  name_servers: ["ns.example.com"],
  ttl: 5_000,
};

function serialAt(
  nowSeconds: number,
  current: string,
  ...names: string[]
): { text: string; serial: number } {
  const members = names.map((name) => viewMember(name));
  const { records } = recordsOf(members, ZONE);
  const text = renderZone(ZONE, records, { current, nowSeconds });
  return { text, serial: Number(/(\d+) ; serial/.exec(text)?.[1]) };
}

Deno.test("renderZone() changes the serial together with the records", () => {
  const first = serialAt(1_000, "", "a");
  assert.equal(first.serial, 1_000);
  assert.equal(serialAt(2_000, first.text, "a").text, first.text);
  const second = serialAt(2_000, first.text, "a", "b");
  assert.equal(second.serial, 2_000);
  // Within the same second, and when the clock goes back.
  const third = serialAt(2_000, second.text, "b");
  assert.equal(third.serial, 2_001);
  assert.equal(serialAt(5, third.text).serial, 2_002);
  // RFC 1982: after the largest number comes 0.
  const last = serialAt(0xffff_ffff, "", "a");
  assert.equal(serialAt(0xffff_fff0, last.text, "b").serial, 0);
});

Deno.test("a running zone plug-in renews the serial that it finds, once", () => {
  const entry = rawEntry({
    use: "zone",
    zone: ZONE.zone,
    shared_name: "web",
    name_servers: ZONE.name_servers,
  });
  const render = (isRunning?: true) => {
    const tools = { log() {}, wake() {}, ...isRunning && { isRunning } };
    const kind = KIND as PluginKind;
    const plugin = kind.open(checkOptions(kind, entry), tools) as OwnFilePlugin;
    return (text: string) => plugin.render([viewMember("a")], text);
  };
  const restored = serialAt(1_000, "", "a").text;
  assert.equal(render()(restored), restored, "a preview");
  const running = render(true);
  const renewed = running(restored);
  assert.notEqual(renewed, restored);
  assert.equal(running(renewed), renewed);
});

Deno.test("zone does not write over records of somebody else", async () => {
  await using stage = new DemoSandbox();
  const file = stage.write("db.example", "$TTL 60\nwww A 10.0.0.80\n");
  await using plugin = await PluginBench.start(
    { use: "zone", zone: ZONE.zone, file },
    [viewMember("n1")],
  );
  assert.match(await plugin.failure(), /was not written by Serf/);
  assert.match(Deno.readTextFileSync(file), /www A 10\.0\.0\.80/);
});

Deno.test("zone refuses names that would clash with members", async () => {
  const refused = async (options: Record<string, unknown>, reason: RegExp) =>
    await assert.rejects(
      PluginBench.start({ use: "zone", zone: ZONE.zone, ...options }),
      reason,
    );
  await refused({ name_servers: ["ns.serf.example"] }, /is in the zone/);
  await refused({ name_servers: [] }, /at least one name/);
  await refused({ shared_name: "a.b" }, /without dots/);
  await refused({ shared_name: "x".repeat(63) }, /at most 62 characters/);
  await refused({ zone: "a b" }, /"a b", which is not a valid host name/);
});
