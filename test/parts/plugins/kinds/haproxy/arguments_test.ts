/** Servers that the plug-in adds to a real HAProxy get the arguments that the file gives them. */

import assert from "node:assert/strict";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import { entryFor, serving, testWithHaproxy } from "./setup.ts";

testWithHaproxy(
  "connections to added servers are used again, and end quietly",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const b = serving(haproxy, "b");
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    const client = Deno.createHttpClient({ poolMaxIdlePerHost: 1 });
    for (let i = 0; i < 50; i++) {
      assert.equal(await (await fetch(haproxy.url, { client })).text(), "a");
    }
    const connections = Number((await haproxy.column("connect")).a);
    assert.ok(connections < 5, `${connections} connections for 50 requests`);
    plugin.set([b()]);
    await plugin.inStep();
    client.close();
    assert.deepEqual(plugin.log.filter((line) => !/^DEBUG/.test(line)), []);
  },
);

testWithHaproxy(
  "a member becomes a backup, and gets other arguments",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const b = serving(haproxy, "b");
    const answers = async () =>
      new Set(
        await Promise.all(Array.from({ length: 6 }, () => haproxy.get())),
      );
    {
      await using plugin = await PluginBench.start(entryFor(haproxy), [
        a(),
        b(),
      ]);
      await plugin.inStep();
      assert.deepEqual(await answers(), new Set(["a", "b"]));
      plugin.set([a(), b({ backup: "yes" })]);
      await plugin.inStep();
      assert.deepEqual(await answers(), new Set(["a"]));
      assert.equal(await haproxy.states(), "a:UP b:1:UP b:MAINT");
      plugin.set([b({ backup: "yes" })]);
      await plugin.inStep();
      assert.deepEqual(await answers(), new Set(["b"]));
      // It was away for a moment, and HAProxy still knows it as a backup.
      plugin.set([]);
      await plugin.inStep();
      plugin.set([a(), b()]);
      await plugin.inStep();
      assert.deepEqual(await answers(), new Set(["a", "b"]));
    }
    const entry = entryFor(haproxy, { server_args: "check maxconn 7" });
    await using plugin = await PluginBench.start(entry, [a(), b()]);
    await plugin.inStep();
    const limits = await haproxy.column("slim");
    assert.deepEqual([limits["a:1"], limits["b:2"]], ["7", "7"]);
    // A reload finds the same.
    await haproxy.reload();
    await plugin.inStep();
    // They get their names back when nothing else has them.
    await until(
      "the old names",
      async () => await haproxy.states() === "a:1:MAINT a:UP b:2:MAINT b:UP",
    );
  },
  ["balance roundrobin"],
);

testWithHaproxy(
  "a process with an older file gets the current servers",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const b = serving(haproxy, "b");
    await using plugin = await PluginBench.start(entryFor(haproxy), [a(), b()]);
    await plugin.inStep();
    const old = await Deno.readTextFile(haproxy.file);
    plugin.set([a({ backup: "yes" }), b()]);
    await plugin.inStep();
    const present = await Deno.readTextFile(haproxy.file);
    // Somebody reloads with the old file, and puts the present one back at once.
    await Deno.writeTextFile(haproxy.file, old);
    await haproxy.reload();
    await Deno.writeTextFile(haproxy.file, present);
    await until(
      "the backup",
      async () =>
        Object.entries(await haproxy.column("bck"))
          .some(([name, bck]) => name.startsWith("a:") && bck === "1"),
    );
    // The backup is added before its predecessor is taken out.
    await until(
      "only b serves",
      async () => await haproxy.get() === "b" && await haproxy.get() === "b",
    );
    await plugin.inStep();
    assert.equal(await haproxy.get(), "b");
  },
);

testWithHaproxy(
  "added servers have cookies, checks and what default-server says",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    await using plugin = await PluginBench.start(
      entryFor(haproxy, {
        server_args: 'check fall "5" agent-check agent-port 9',
      }),
      [a()],
    );
    const look = async () => {
      await plugin.inStep();
      const response = await fetch(haproxy.url);
      assert.equal(await response.text(), "a");
      assert.match(response.headers.get("set-cookie") ?? "", /^SRV=\w{16};/);
      assert.deepEqual(await haproxy.column("slim"), { a: "50" });
      assert.notEqual((await haproxy.column("check_status")).a, "");
      assert.notEqual((await haproxy.column("agent_status")).a, "");
    };
    await look();
    await haproxy.reload();
    await look();
    assert.match(
      await Deno.readTextFile(haproxy.file),
      /inter 1s\n {4}# BEGIN serf web\n/,
    );
  },
  [
    "cookie SRV insert indirect nocache dynamic",
    "dynamic-cookie-key secret",
    "default-server maxconn 50 init-addr none",
    "default-server inter 1s",
  ],
);

testWithHaproxy(
  "servers that somebody has added without these are replaced",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const { port } = a().service;
    await haproxy.ask(
      `add server web/a 127.0.0.1:${port} check;set server web/a state ready`,
    );
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    // Newer versions need no second server.
    assert.match(await haproxy.states(), /^(a:UP|a:1:UP a:MAINT)$/);
    const response = await fetch(haproxy.url);
    assert.equal(await response.text(), "a");
    assert.match(response.headers.get("set-cookie") ?? "", /^SRV=\w{16};/);
  },
  [
    "cookie SRV insert indirect nocache dynamic",
    "dynamic-cookie-key secret",
  ],
);

testWithHaproxy(
  "a certificate that came later needs a reload",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const authority = `${haproxy.folder}/ca.pem`;
    await Deno.copyFile("test/access/certificates/ca.pem", authority);
    const entry = entryFor(haproxy, {
      server_args: `check-ssl ssl verify required ca-file ${authority}`,
    });
    await using plugin = await PluginBench.start(entry, [a()]);
    assert.match(
      await plugin.failure(),
      /unable to load .*ca\.pem\. It reads such files only when it starts: reload it once$/,
    );
    await haproxy.reload();
    await plugin.inStep();
  },
);
