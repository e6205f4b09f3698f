/** Agents within this process, called directly and over their RPC ports. */

import { prepareReload } from "../../lib/agent/reloaded_agent.ts";
import assert from "node:assert/strict";
import { VERSION } from "../../lib/kit/version.ts";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import {
  EncodedResponse,
  type RequestContext,
} from "../../lib/rpc/port/rpc_handlers.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { tempFolder } from "../tools/folder.ts";
import { until, untilReleased } from "../tools/until.ts";
import { sendQuery, TestAgent } from "./test_agent.ts";

Deno.test("an agent logs what clients ask for in the words of HashiCorp's Serf", async () => {
  await using a = await TestAgent.start("a", {
    encryptKey: btoa("0123456789abcdef"),
  });
  using client = await a.connect();
  const nobody = freeAddress().text;
  const joinError = "1 error occurred:\n\t* Failed to join 127.0.0.1: " +
    `dial tcp ${nobody}: connect: connection refused\n\n`;
  const long = "x".repeat(1_024);
  const tooLong = "user event exceeds configured limit of 512 bytes before";
  const payload = '"2"\n';
  await client.join(a.gossipAddress);
  await client.userEvent("deploy", payload, { coalesce: true });
  await client.query("load", { payload });
  await client.forceLeave("n2");
  await client.forceLeave("n2", { prune: true });
  await client.listKeys();
  const refused: [request: () => Promise<unknown>, message: string][] = [
    [() => client.join([nobody], { replay: true }), joinError],
    [() => client.userEvent("x", long), `${tooLong} encoding`],
    [
      () => client.query("q", { payload: long }),
      "query exceeds limit of 1024 bytes",
    ],
  ];
  for (const [request, message] of refused) {
    await assert.rejects(request, { message });
  }
  const quoted = JSON.stringify(payload);
  const lines = [
    `[INFO] agent: joining: [${a.gossipAddress}] replay: false`,
    "[INFO] agent: joined: 1 nodes",
    `[INFO] agent: joining: [${nobody}] replay: true`,
    // One of its line breaks is the end of the line.
    `[WARN] agent: error joining: ${joinError.slice(0, -1)}`,
    "[DEBUG] agent: Requesting user event send: deploy. Coalesced: true. " +
    `Payload: ${quoted}`,
    `[WARN] agent: failed to send user event: ${tooLong} encoding`,
    `[DEBUG] agent: Requesting query send: load. Payload: ${quoted}`,
    "[INFO] agent: Received event: query: load",
    "[WARN] agent: failed to start user query: query exceeds limit of 1024 bytes",
    "[INFO] agent: Force leaving node: n2",
    "[INFO] agent: Force leaving node (prune): n2",
    "[INFO] agent: Initiating key listing",
    "[INFO] agent: Received event: user-event: deploy",
    "[INFO] agent: Received event: member-join",
  ];
  for (const line of lines) await a.logged(line);
});

Deno.test("serf join merges another cluster at a former member's address, and a seed does not", async () => {
  await using other = await TestAgent.start("other");
  const address = other.gossipAddress;
  using folder = tempFolder({ snapshot: `alive: former ${address}\n` });
  await using a = await TestAgent.start("a", {
    clusterName: "production",
    snapshotPath: folder.at("snapshot"),
  });
  await assert.rejects(
    a.agent.join([address], false, { areSeeds: true }),
    /If they belong together, run 'serf join /,
  );
  using client = await a.connect();
  assert.equal(await client.join([address]), 1);
});

Deno.test("events with one name reach listeners as one", async () => {
  await using a = await TestAgent.start("a");
  const heard: string[] = [];
  a.agent.subscribeEvents((event) => {
    if (event.type !== "user") return;
    heard.push(`${event.name} ${utf8Text(event.payload)}`);
  });
  for (const payload of ["1", "2"]) {
    a.agent.userEvent("deploy", utf8Bytes(payload), true);
  }
  assert.deepEqual(heard, []);
  // An event that is not coalesced ends the group, so that the order holds.
  a.agent.userEvent("now", utf8Bytes(""), false);
  assert.deepEqual(heard, ["deploy 2", "now "]);
  a.agent.userEvent("deploy", utf8Bytes("3"), true);
  await until("the next group", () => heard.length > 2);
  assert.deepEqual(heard.slice(2), ["deploy 3"]);
});

// `test/e2e/cli_test.ts` compares all that does not depend on the process.
Deno.test("Agent.stats() has values of this process", async () => {
  await using a = await TestAgent.start("a");
  const client = await a.connect();
  assert.equal(a.agent.stats().get("agent")?.get("serf_release"), VERSION);
  const runtime = a.agent.stats().get("runtime");
  assert.equal(runtime?.get("version"), `deno${Deno.version.deno}`);
  assert.equal(runtime?.get("os"), Deno.build.os);
  assert.match(runtime?.get("arch") ?? "", /^(amd64|arm64)$/);
  assert.equal(runtime?.get("max_procs"), "1");
  assert.equal(runtime?.get("goroutines"), "5", "four loops and one client");
  assert.equal(runtime?.get("cpu_count"), `${navigator.hardwareConcurrency}`);
  client.close();
  await until(
    "the client to be gone",
    () => a.agent.stats().get("runtime")?.get("goroutines") === "4",
  );
});

Deno.test("an agent encodes its members once for all clients", async () => {
  await using a = await TestAgent.start("a");
  const caller = {} as RequestContext;
  const { members, membersFiltered } = a.agent.rpcHandlers;
  const answer = () => members(undefined, caller);
  const before = await answer();
  assert.ok(before instanceof EncodedResponse);
  assert.equal(await answer(), before);
  const client = await a.connect();
  await client.changeTags({ set: new Map([["dc", "east"]]), delete: [] });
  assert.notDeepEqual(await answer(), before);
  const [own] = await client.members();
  assert.equal(own?.tags?.get("dc"), "east");
  // As HashiCorp's command asks.
  const all = { tags: new Map(), status: "", name: "" };
  assert.equal(await membersFiltered(all, caller), await answer());
  assert.deepEqual(await client.members({ name: "b" }), []);
  client.close();
});

Deno.test("serf tags keeps both of two changes at once, also in the file", async () => {
  using folder = tempFolder();
  const tagsFile = folder.at("new/tags");
  await Deno.mkdir(folder.at("new"));
  await using a = await TestAgent.start("a", { tagsFile });
  using one = await a.connect();
  using two = await a.connect();
  await Promise.all([
    one.changeTags({ set: { role: "web" } }),
    two.changeTags({ set: { dc: "east" } }),
  ]);
  const written = '{\n  "dc": "east",\n  "role": "web"\n}';
  assert.equal(folder.read("new/tags"), written);
  const tags = () => [...a.agent.members()[0]?.tags ?? []].sort();
  assert.deepEqual(tags(), [["dc", "east"], ["role", "web"]]);
  const tooLong = "Encoded length of tags exceeds limit of 512 bytes";
  const message = `Failed to write tags file: open ${tagsFile}: ` +
    "no such file or directory";
  const long = { set: { k: "x".repeat(512) } };
  await assert.rejects(one.changeTags(long), { message: tooLong });
  await a.logged(`[WARN] agent: failed to change tags: ${tooLong}`);
  assert.equal(folder.read("new/tags"), written);
  await Deno.remove(folder.at("new"), { recursive: true });
  await assert.rejects(one.changeTags({ delete: ["dc"] }), { message });
  await a.logged(`[ERR] agent: ${message}`);
  assert.equal(tags().length, 2);
});

Deno.test("a reload keeps the tags file and refuses tags of settings beside it", async () => {
  using folder = tempFolder({ tags: '{"role":"web"}' });
  const tagsFile = folder.at("tags");
  await using a = await TestAgent.start("a", { tagsFile });
  await a.logged(`[INFO] agent: Restored 1 tag(s) from ${tagsFile}`);
  const tags = new Map([["dc", "east"]]);
  assert.throws(
    () => prepareReload(a.agent, { ...DEFAULT_SETTINGS, tagsFile, tags }),
    { message: "Tags config not allowed while using tag files" },
  );
  await a.agent.tags.reload(new Map());
  await a.logged(`[INFO] agent: Reload keeps the tags of ${tagsFile}: role`);
  assert.deepEqual([...a.agent.members()[0]?.tags ?? []], [["role", "web"]]);
  assert.equal(folder.read("tags"), '{"role":"web"}');
});

Deno.test("clients may send the pings of Serf, and no other internal queries", async () => {
  await using a = await TestAgent.start("a");
  const ask = (name: string, payload = "") =>
    new Promise<string[]>((resolve, reject) => {
      const replies: string[] = [];
      const query = { name, payload: utf8Bytes(payload), requestAck: true };
      sendQuery(a.agent, {
        ...query,
        filterNodes: [],
        filterTags: new Map(),
        relayFactor: 0,
        timeoutMs: 60_000,
      }, {
        onReply: ({ kind, from }) => replies.push(`${kind} ${from}`),
        onDone: () => resolve(replies),
      }).catch(reject);
    });
  assert.deepEqual(await ask("_serf_ping"), ["ack a"]);
  const message = "Queries cannot contain the '_serf_' prefix";
  await assert.rejects(ask("_serf_ping", "x"), { message });
  await assert.rejects(ask("_serf_conflict"), { message });
});

Deno.test("serf keys changes the keyring file", async () => {
  const [old, fresh] = [16, 32].map((bytes) =>
    new Uint8Array(bytes).fill(bytes).toBase64()
  ) as [string, string];
  using folder = tempFolder({ "new/keys": JSON.stringify([old]) });
  const keyringFile = folder.at("new/keys");
  await using a = await TestAgent.start("a", { keyringFile });
  using client = await a.connect();
  await client.installKey(fresh);
  assert.deepEqual(JSON.parse(folder.read("new/keys")), [old, fresh]);
  await client.useKey(fresh);
  await client.removeKey(old);
  assert.equal(folder.read("new/keys"), `[\n  "${fresh}"\n]`);
  await assert.rejects(client.installKey("@@@"), {
    name: "KeyError",
    message: "illegal base64 data at input byte 0",
  });
  await Deno.remove(folder.at("new"), { recursive: true });
  const why = `Failed to write keyring file: open ${keyringFile}: ` +
    "no such file or directory";
  await assert.rejects(client.installKey(old), ({ message, report }) => {
    assert.equal(message, "1/1 nodes reported failure");
    assert.deepEqual(report.messages, new Map([["a", why]]));
    return true;
  });
  // The member has the key until it ends.
  assert.equal((await client.listKeys()).keyCounts?.size, 2);
});

Deno.test("Agent.start() closes the snapshot and its port if it fails", async () => {
  using folder = tempFolder({ "events/runs": "format 99 serf 9.0.0\n" });
  const layer = {
    snapshotPath: folder.at("snapshot"),
    bind: freeAddress().text,
  };
  const eventLog = folder.at("events");
  await assert.rejects(
    TestAgent.start("a", { ...layer, eventLog }),
    /format 99/,
  );
  await untilReleased(layer.snapshotPath);
  await using _again = await TestAgent.start("a", layer);
});

Deno.test("an agent has left only when its leave has succeeded", async () => {
  await using a = await TestAgent.start("a");
  const leave = a.agent.leaveCluster();
  assert.equal(a.agent.hasLeft, false);
  await leave;
  assert.equal(a.agent.hasLeft, true);
});
