/**
 * Machines that start from the image of another machine, or under another name. Whole agents, in
 * virtual time.
 */

import assert from "node:assert/strict";
import {
  type Settings,
  testVirtual,
  type VirtualCluster,
  VirtualMember,
} from "../tools/virtual/cluster.ts";
import { VirtualMachine } from "../tools/virtual/machine.ts";

const STATE = "/var/lib/serf";
const SNAPSHOT = `${STATE}/snapshot`;
const RAN = "/tmp/ran";
/** The package's settings, a handler, and no seed. */
const SERVICE: Settings = {
  snapshot_path: SNAPSHOT,
  rejoin_after_leave: true,
  event_handlers: ["user=note", "query=note"],
  start_join: [],
};
/** Enough for several state exchanges, ms. */
const EXCHANGES_MS = 120_000;

type Image = ReadonlyMap<string, string>;

/** The user events that a machine's handler has run. */
function ranAt({ disk }: VirtualMember): string[] {
  return disk.readText(RAN)?.trim().split("\n") ?? [];
}

function imageOf({ disk }: VirtualMember, directory = STATE): Image {
  return new Map(
    disk.list(directory).filter(({ isFile }) => isFile).map(({ name }) => {
      const path = `${directory}/${name}`;
      return [path, disk.readText(path) ?? ""];
    }),
  );
}

/** Starts an agent on a new machine that has these files. */
async function boot(
  cluster: VirtualCluster,
  name: string,
  image: Image = new Map(),
  settings: Settings = {},
): Promise<VirtualMember> {
  const ip = `10.0.0.${cluster.members.length + 1}`;
  const machine = new VirtualMachine(cluster.system, name, ip);
  const all = { ...SERVICE, ...settings };
  const member = new VirtualMember(cluster, machine, all);
  cluster.members.push(member);
  member.install("note", ({ env: { SERF_USER_EVENT: event } }, { disk }) => {
    if (event) disk.writeText(RAN, `${disk.readText(RAN) ?? ""}${event}\n`);
    return 0;
  });
  member.disk.mkdir(`${STATE}/events`, { recursive: true });
  for (const [path, text] of image) member.disk.writeText(path, text);
  await member.ready();
  return member;
}

async function send(from: VirtualMember, name: string): Promise<void> {
  assert.equal((await from.serf("event", "-coalesce=false", name)).code, 0);
}

async function membersAt(member: VirtualMember): Promise<string[]> {
  const { stdout } = await member.serf("members", "-format=json");
  const members: Record<string, string>[] = JSON.parse(stdout).members;
  return members.map(({ name, status }) => `${name} ${status}`).sort();
}

function seed({ machine }: VirtualMember): Settings {
  return { start_join: [machine.ip] };
}

testVirtual("clones do not list the builder of an image", async (cluster) => {
  const builder = await boot(cluster, "builder");
  await cluster.spread();
  const image = imageOf(builder);
  await builder.stop("SIGKILL");
  const web1 = await boot(cluster, "web1", image);
  const web2 = await boot(cluster, "web2", image, seed(web1));
  await cluster.pause(EXCHANGES_MS);
  assert.equal((await web1.serf("query", "-results", "q")).code, 0);
  await web2.restart();
  await cluster.spread();
  for (const each of [web1, web2]) {
    assert.deepEqual(await membersAt(each), ["web1 alive", "web2 alive"]);
    assert.equal(each.log.match(/snapshot belongs to "builder"/g)?.length, 1);
  }
});

testVirtual("a clone runs no event from before its start", async (cluster) => {
  const lb = await boot(cluster, "lb");
  const web1 = await boot(cluster, "web1", undefined, seed(lb));
  await send(lb, "first");
  await cluster.spread();
  const image = imageOf(web1);
  await send(lb, "reboot");
  await cluster.pause(EXCHANGES_MS);

  // Its first process reaches no member, so the second one still needs the addresses.
  for (const each of [lb, web1]) each.agent.signal("SIGSTOP");
  const web2 = await boot(cluster, "web2", image);
  await web2.stop("SIGINT");
  for (const each of [lb, web1]) each.agent.signal("SIGCONT");
  await web2.restart({ start_join: [] });
  await cluster.pause(EXCHANGES_MS);
  await send(lb, "new");
  await cluster.spread();
  assert.deepEqual(ranAt(web2), ["new"]);

  // Now the snapshot is its own.
  await web2.stop("SIGKILL");
  await send(lb, "missed");
  await cluster.pause(EXCHANGES_MS);
  await web2.restart({ start_join: [] });
  await cluster.spread();
  assert.deepEqual(ranAt(web2), ["new", "missed"]);
});

testVirtual(
  "a renamed member rejoins, and repeats no event",
  async (cluster) => {
    const lb = await boot(cluster, "lb");
    const web = await boot(cluster, "dhcp-17", undefined, seed(lb));
    await send(lb, "first");
    await cluster.spread();
    await web.stop("SIGINT");
    await web.restart({ node_name: "dhcp-18", start_join: [] });
    await cluster.pause(EXCHANGES_MS);
    await send(lb, "second");
    await cluster.spread();
    assert.deepEqual(ranAt(web), ["first", "second"]);
    assert.deepEqual(await membersAt(web), ["dhcp-18 alive", "lb alive"]);
  },
);

testVirtual(
  "a boot without network and name loses nothing",
  async (cluster) => {
    const lb = await boot(cluster, "lb");
    const web = await boot(cluster, "web", undefined, seed(lb));
    await send(lb, "first");
    await cluster.spread();
    await web.stop("SIGINT");
    await send(lb, "missed");
    const before = web.disk.readText(SNAPSHOT);
    lb.agent.signal("SIGSTOP");
    await web.restart({ node_name: "localhost", start_join: [] });
    await web.stop("SIGINT");
    lb.agent.signal("SIGCONT");
    assert.equal(web.disk.readText(SNAPSHOT), before);
    await web.restart({ node_name: "web", start_join: [] });
    await cluster.pause(EXCHANGES_MS);
    assert.deepEqual(ranAt(web), ["first", "missed"]);
  },
);

testVirtual("a renamed balancer keeps its stored servers", async (cluster) => {
  const web = { tags: { role: "web" } };
  const web1 = await boot(cluster, "web1", undefined, web);
  const joining = { ...web, ...seed(web1) };
  const others = [
    await boot(cluster, "web2", undefined, joining),
    await boot(cluster, "web3", undefined, joining),
  ];
  const lb = await boot(cluster, "3f1c9a", undefined, {
    ...seed(web1),
    plugins: [{ use: "hosts", where: web.tags, file: `${STATE}/hosts` }],
  });
  await cluster.pause(EXCHANGES_MS);
  for (const each of others) await each.stop("SIGKILL");
  await cluster.pause(30_000);
  await lb.stop("SIGINT");
  await lb.restart({ node_name: "77b0e2" });
  await cluster.pause(30_000);
  const hosts = lb.disk.readText(`${STATE}/hosts`) ?? "";
  assert.deepEqual(hosts.match(/web\d/g), ["web1", "web2", "web3"]);
});

testVirtual(
  "a renamed member resumes the events that were waiting",
  async (cluster) => {
    const resuming = {
      event_log: `${STATE}/events`,
      event_handlers: [{ filter: "user", script: "note", resume: "ops" }],
    };
    const first = await boot(cluster, "3f1c9a", undefined, resuming);
    first.install("note", () => cluster.pause(EXCHANGES_MS).then(() => 0));
    for (const name of ["one", "two"]) await send(first, name);
    await cluster.spread();
    const volume = new Map(imageOf(first, `${STATE}/events`))
      // Release 0.2.6 has left this file.
      .set(`${STATE}/events/owner`, '"3f1c9a"\n');
    await first.stop("SIGKILL");
    const second = await boot(cluster, "77b0e2", volume, resuming);
    await send(second, "new");
    await cluster.spread();
    assert.deepEqual(ranAt(second), ["one", "two", "new"]);
  },
);
