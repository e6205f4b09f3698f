/** The file in which an agent remembers the servers of its lists. */

import assert from "node:assert/strict";
import { type ViewMember, viewMember } from "../../lib/views/member.ts";
import { ServerStore } from "../../lib/views/server_store.ts";
import { FORGOTTEN_MAX } from "../../lib/views/member_states.ts";
import { member } from "../tools/fake_agent.ts";
import { RULES } from "../tools/views/cluster.ts";
import { tempFolder } from "../tools/folder.ts";
import { HeldTime } from "../tools/held_time.ts";

const HOUR_MS = 3_600_000;

function server(
  name: string,
  tags: Record<string, string>,
  ip = "10.0.0.1",
): ViewMember {
  return viewMember(member(name, { ip, tags }), 0);
}

function memoryAt(path: string, members: readonly ViewMember[] = []) {
  const warnings: string[] = [];
  const epochMs = Date.now();
  const memory = new ServerStore({
    path,
    rules: RULES,
    members: () => members,
    wallMs: (nowMs) => epochMs + nowMs,
    warn: (text) => warnings.push(text),
  });
  const save = () => {
    memory.saveSoon();
    return memory.close();
  };
  return { memory, warnings, save };
}

Deno.test("the next run gets the members that have worked, and when they stopped", async () => {
  using folder = tempFolder({});
  const path = `${folder.path}/servers`;
  const odd = server('a\u2028"', {
    role: "web",
    port: "80",
    ["__proto__"]: "\n",
  }, "fd00::1");
  await memoryAt(path, [
    odd,
    {
      ...server("old", { role: "web" }),
      status: "failed",
      outage: {
        atMs: -HOUR_MS,
        isExpired: true,
        port: "broken",
        otherPorts: new Map([[81, "broken"], [82, "answers"]]),
        rules: RULES,
      },
    },
    server("never well", { check: "critical:web" }),
    {
      ...server("unseen", { check: "critical:web" }),
      outage: {
        atMs: 0,
        isUnseen: true,
        isExpired: true,
        port: "answers",
        rules: RULES,
      },
    },
  ]).save();
  const [first, second, ...others] = await memoryAt(path).memory.read(5);
  assert.deepEqual(
    [
      first?.name,
      first?.ip,
      first?.tags,
      first?.service,
      first?.status,
      first?.outage?.atMs,
    ],
    [odd.name, odd.ip, odd.tags, odd.service, "failed", 5],
  );
  assert.deepEqual(
    [second?.name, second?.status, second?.outage?.port],
    ["old", "failed", "broken"],
  );
  assert.deepEqual(second?.outage?.otherPorts, new Map([[81, "broken"]]));
  assert.ok((second?.outage?.atMs ?? 0) <= 5 - HOUR_MS);
  assert.deepEqual(others, []);
});

Deno.test("the file of 0.2.1 opens, and the time between the runs counts", async () => {
  const saved = Date.now() - HOUR_MS;
  const stored = { addr: "10.0.0.2", port: 7946, tags: [["role", "web"]] };
  const members = [
    { name: "a", ...stored },
    { name: "b", ...stored, stopped: saved - HOUR_MS },
  ];
  using folder = tempFolder({
    servers: JSON.stringify({ members, saved, format: 1, serf: "0.2.1" }),
  });
  const read = await memoryAt(`${folder.path}/servers`).memory.read(0);
  assert.deepEqual(
    read.map((
      { status, outage },
    ) => [
      status,
      outage?.port,
      Math.round(Math.abs(outage?.atMs ?? NaN) / HOUR_MS),
    ]),
    [["failed", "unprobed", 0], ["left", "unprobed", 2]],
  );
});

Deno.test("a large role does not crowd out a small one", async () => {
  using folder = tempFolder({});
  const path = `${folder.path}/servers`;
  const many = Array.from(
    { length: 10_000 },
    (_, i) => server(`w${i}`, { role: "web" }),
  );
  await memoryAt(path, [...many, server("db", { role: "db" })]).save();
  const read = await memoryAt(path).memory.read(0);
  assert.equal(read.length, FORGOTTEN_MAX);
  assert.ok(read.some(({ name }) => name === "db"));
});

Deno.test("a file that cannot be read is set aside, and one that cannot be written is logged", async () => {
  const texts = [
    '{"members": [',
    '{"members": [{"name": "a", "addr": "x", "port": 1, "tags": []}], "saved": 1}',
    '{"members": [], "saved": 1, "format": 9, "serf": "9.1.0"}',
  ];
  for (const servers of texts) {
    using folder = tempFolder({ servers });
    const { memory, warnings } = memoryAt(`${folder.path}/servers`);
    assert.deepEqual(await memory.read(0), []);
    assert.match(warnings.join(), /It was renamed to .*servers\.aside-/);
  }
  using folder = tempFolder({});
  const { save, warnings } = memoryAt(`${folder.path}/missing/servers`);
  await save();
  assert.match(
    warnings.join(),
    /^Cannot save the server lists .* no such file/,
  );
});

Deno.test("changes that keep coming are not written each time, but at the end", async () => {
  using time = new HeldTime();
  using folder = tempFolder({ servers: "" });
  const members: ViewMember[] = [];
  const { memory } = memoryAt(folder.at("servers"), members);
  const isSaved = (name: string) =>
    folder.read("servers").includes(`"${name}"`);
  const add = (name: string) => {
    members.push(server(name, { role: "web" }));
    memory.saveSoon(0);
    time.pass(1);
  };
  for (const name of ["a", "b", "c", "d"]) {
    add(name);
    await time.until(`${name} is saved`, () => isSaved(name));
  }
  add("e");
  time.pass(29_000);
  assert.equal(time.timerCount, 1, "the write still waits");
  assert.ok(!isSaved("e"));
  await memory.close();
  assert.ok(isSaved("e"));
});
