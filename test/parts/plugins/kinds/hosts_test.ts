import assert from "node:assert/strict";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { readNameOptions } from "../../../../lib/parts/plugins/lists/host_names.ts";
import {
  readHosts,
  renderHosts,
} from "../../../../lib/parts/plugins/kinds/hosts.ts";
import { PluginBench } from "../../../tools/plugins/harness.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

const OWN =
  "127.0.0.1 localhost\n127.0.1.1\tdesk.example.org desk # this one\n";
const NAMES = { domain: "", shared_name: "" };
const at = (last: number) => ({ ip: `10.0.0.${last}` });

function written(
  members: readonly ReturnType<typeof viewMember>[],
  names: Partial<typeof NAMES> = {},
  current = "",
): string[] {
  return renderHosts(
    members,
    readHosts(members, {
      current,
      block: "members",
      names: { ...NAMES, ...names },
    }),
  ).split("\n").slice(current.split("\n").length, -2);
}

Deno.test("hosts keeps all other lines, and renews its own", async () => {
  await using stage = new DemoSandbox();
  const file = stage.write("hosts", OWN);
  await using plugin = await PluginBench.start({ use: "hosts", file }, [
    viewMember("web1", {}, at(1)),
    viewMember("web2", {}, at(2)),
  ]);
  await plugin.inStep();
  const [begin, end] = ["# BEGIN serf members\n", "# END serf members\n"];
  const text = await Deno.readTextFile(file);
  assert.equal(
    text,
    `${OWN}${begin}10.0.0.1 web1\n10.0.0.2 web2\n${end}`,
  );
  await Deno.writeTextFile(file, `${text}10.0.0.9 more\n`);
  plugin.set([viewMember("web2", {}, at(3))]);
  await plugin.inStep();
  assert.equal(
    await Deno.readTextFile(file),
    `${OWN}${begin}10.0.0.3 web2\n${end}10.0.0.9 more\n`,
  );
});

Deno.test("hosts refuses a file with half a block", () => {
  const half = "# BEGIN serf members\n10.0.0.1 web1\n";
  assert.throws(() => written([], {}, half), /"# END serf members" is missing/);
});

Deno.test("hosts has the members that are alive", () => {
  const lines = written([
    viewMember("a", {}, at(1)),
    viewMember("b", { drain: "yes" }, at(2)),
    viewMember("c", {}, { ...at(3), status: "failed" }),
    viewMember("d", {}, { ...at(4), status: "left" }),
    viewMember("e", { addr: "192.0.2.5" }, at(5)),
    viewMember("f", { addr: "f.example.net" }, { ip: "fd00::6" }),
    viewMember("g", { check: "critical:http" }, at(7)),
  ], { shared_name: "web" });
  assert.deepEqual(lines, [
    "10.0.0.1 a web",
    "10.0.0.2 b",
    "192.0.2.5 e web",
    "fd00::6 f web",
    "10.0.0.7 g",
  ]);
});

Deno.test("hosts adds names in a domain", () => {
  const members = [
    viewMember("a.example.com", {}, at(1)),
    viewMember("b.dc1", {}, at(2)),
    viewMember("c", {}, at(3)),
  ];
  assert.deepEqual(written(members, { domain: "example.com" }), [
    "10.0.0.1 a.example.com a",
    "10.0.0.2 b.dc1.example.com",
    "10.0.0.3 c.example.com c",
  ]);
});

Deno.test("readNameOptions() takes a dot at the end, and the root for no domain", () => {
  const read = (domain: string) =>
    readNameOptions({ domain, shared_name: "" }).domain;
  assert.deepEqual(["", ".", "example.com."].map(read), [
    "",
    "",
    "example.com",
  ]);
  assert.throws(() => read(".."), /"\.\.", which is not a valid host name/);
});

Deno.test("hosts gives no member the name of something else", () => {
  const members = [
    viewMember("Desk", {}, at(1)),
    viewMember("localhost", {}, at(2)),
    viewMember("mirror.example.org", {}, at(3)),
    viewMember("wpad", {}, at(4)),
  ];
  const lines = written(members, {}, OWN);
  assert.equal(lines.length, 3);
  assert.match(lines[0] ?? "", /^10.0.0.2 localhost-\w{6}$/);
  assert.match(lines[1] ?? "", /^10.0.0.3 mirror-example-org-\w{6}$/);
  assert.match(lines[2] ?? "", /^10.0.0.4 wpad-\w{6}$/);
});

Deno.test("hosts warns of a hand-written line with an old address", async () => {
  await using stage = new DemoSandbox();
  const file = stage.write("hosts", `${OWN}10.0.0.1 web1\n10.9.9.9 Web3\n`);
  await using plugin = await PluginBench.start({ use: "hosts", file }, [
    viewMember("web1", {}, at(1)),
    viewMember("desk", {}, at(2)),
    viewMember("web3", {}, at(3)),
  ]);
  await plugin.inStep();
  assert.match(
    `${plugin.status.warnings}`,
    /^Hand-written lines give web3 another/,
  );
});

Deno.test("readHosts() keeps only the lines with names of members", () => {
  const current =
    "0.0.0.0 ad.example.com web10\n10.9.9.9\tother WEB1#old\r\n10.9.9.8 x # web2\n";
  const members = [
    viewMember("web1", {}, at(1)),
    viewMember("web2", {}, at(2)),
  ];
  const { listed } = readHosts(members, {
    current,
    block: "members",
    names: NAMES,
  });
  assert.deepEqual(listed.get("web1"), ["10.9.9.9"]);
  assert.ok(!listed.has("ad.example.com") && !listed.has("web2"));
});
