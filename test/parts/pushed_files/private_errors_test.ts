/**
 * A validator quotes a line of a private file. Only clients that may push the file see that line.
 *
 * @realtime responses must arrive before their queries end
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { withInternal } from "../../../lib/kit/internal_options.ts";
import { serf } from "../../tools/command.ts";
import { publicFolder } from "../../tools/folder.ts";
import { servePort } from "../../tools/http_port.ts";
import { BodiesCluster, syncConfig } from "./bodies_cluster.ts";

const SECRET = /plum-orchard/;
const HINT = /event:config:app/;
const WATCHING = ["read", "stream", "query:*", "rollout:*"];
const SCOPES = {
  watcher: [...WATCHING, "event:config:other"],
  pusher: [...WATCHING, "event:config:app"],
};

Deno.test("only those who may push a file see an error that may quote it", async () => {
  using folder = publicFolder();
  const tokens = Object.entries(SCOPES).map(([name, allow]) => ({
    name,
    allow,
    sha256: createHash("sha256").update(name).digest("hex"),
  }));
  const tokensFile = folder.write("tokens", JSON.stringify(tokens));
  const source = folder.write("source", "password=plum-orchard\n");
  Deno.chmodSync(source, 0o600);
  // The file in use is public, but the refused version is not.
  const file = folder.write("app.conf", "old\n");
  Deno.chmodSync(file, 0o644);
  await using cluster = await BodiesCluster.start(["a"], () => ({
    tokensFile,
    encryptKey: new Uint8Array(16).toBase64(),
  }));
  const agent = cluster.at(0);
  await syncConfig(agent, {
    file,
    mode: "0644",
    check: ["sh", "-c", '! grep password "$0"', "{file}"],
  });
  await using port = await servePort(agent.agent);
  const command = async (token: string, line: string) => {
    const args = [...line.split(" "), `-rpc-auth=${token}`];
    const { stdout, stderr } = await serf(
      args.map((word) => word === "FILE" ? source : word),
      { agent },
    );
    return stdout + stderr;
  };
  const http = async (token: string, path: string, body?: object) => {
    const response = await fetch(port.url + path, {
      headers: {
        Authorization: `Bearer ${token}`,
        "Content-Type": "application/json",
      },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
    return await response.text();
  };
  const query = async (token: string, isReliable: boolean) => {
    await using client = await agent.connect(token);
    const options = withInternal({ payload: "app" }, { isReliable });
    for await (const reply of await client.query("serf-config", options)) {
      if (reply.kind === "response") {
        return new TextDecoder().decode(reply.payload);
      }
    }
    return "";
  };
  const assertHidden = async (
    ask: (token: string) => Promise<string>,
    hint = HINT,
  ) => {
    assert.match(await ask("pusher"), SECRET);
    const shown = await ask("watcher");
    assert.doesNotMatch(shown, SECRET);
    assert.match(shown, hint);
  };

  assert.match(
    await command("pusher", "config push -canary=a app FILE"),
    SECRET,
  );
  await assertHidden((token) =>
    command(token, 'query -results serf-rollout {"do":"look"}')
  );
  await assertHidden((token) => command(token, "rollout -status config:app"));
  assert.doesNotMatch(await command("watcher", "rollout -status"), SECRET);

  assert.match(await command("pusher", "config push app FILE"), SECRET);
  for (const line of [
    "config status",
    "config status -format=json app",
    "query -results serf-config app",
  ]) {
    await assertHidden((token) => command(token, line));
  }
  await assertHidden((token) => query(token, false));
  await assertHidden((token) => query(token, true));
  const body = { name: "serf-config", payload: "app", timeout: "500ms" };
  await assertHidden((token) => http(token, "/v1/queries", body));
  await assertHidden((token) => http(token, "/v1/queries/results", body));
  await assertHidden((token) => command(token, "plugin status"), /may quote/);
  await assertHidden((token) => http(token, "/v1/plugins"), /may quote/);
  for (const line of ["doctor -all", "why a", "events", "timeline"]) {
    assert.doesNotMatch(await command("watcher", line), SECRET, line);
  }
  for (const path of ["/readyz", "/v1/roles", "/v1/doctor"]) {
    assert.doesNotMatch(await http("watcher", path), SECRET, path);
  }

  // The error about a public version of a public file is for all again.
  const open = folder.write("source", "password=none\n");
  Deno.chmodSync(open, 0o644);
  await command("pusher", "config push app FILE");
  assert.match(await command("watcher", "plugin status"), /password=none/);
});
