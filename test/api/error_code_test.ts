/** Errors have the system's code, as those of Node do, whatever the runtime. */

import assert from "node:assert/strict";
import { HttpClient } from "../../lib/api/http_client.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { Nodes } from "./serf_nodes.ts";

Deno.test("an error says that a connection was refused", async () => {
  await using nodes = new Nodes();
  const node = await nodes.start("a");
  const address = freeAddress().text;
  const code = "ECONNREFUSED";
  await assert.rejects(RpcClient.connect({ address }), { code });
  await assert.rejects(node.join(address), { code, name: "JoinError" });
  await assert.rejects(
    node.join([address, "nosuch.invalid"]),
    (error) => !Object.hasOwn(error as Error, "code"),
  );
  const url = `http://${address}`;
  using client = new HttpClient({ address: `${url}/` });
  await assert.rejects(client.members(), {
    name: "TypeError",
    // Bun has words of its own.
    message: new RegExp(
      `^Cannot reach ${url}: .*(connection|CONN) ?refused`,
      "i",
    ),
    code,
  });
});

Deno.test("a stream says once that it reaches no agent", async () => {
  const stop = new AbortController();
  const { error } = console;
  const lines: string[] = [];
  console.error = (line: string) => {
    lines.push(line);
    stop.abort();
  };
  try {
    const address = `http://${freeAddress().text}`;
    using client = new HttpClient({ address });
    const { signal } = stop;
    assert.deepEqual(
      await Array.fromAsync(client.watchMembers({}, { signal })),
      [],
    );
    assert.equal(lines.length, 1);
    assert.match(
      lines[0] ?? "",
      /^Cannot reach http.* The stream keeps retrying$/,
    );
  } finally {
    console.error = error;
  }
});

Deno.test("an error says that there is no Unix socket", async () => {
  using client = new HttpClient({ address: "unix:///nosuch/socket" });
  await assert.rejects(client.members(), {
    message: /^Cannot reach unix:\/\/\/nosuch\/socket: /,
    code: "ENOENT",
  });
});

Deno.test("HttpClient reads HOST:PORT as http://HOST:PORT", async () => {
  const address = freeAddress().text;
  using client = new HttpClient({ address });
  await assert.rejects(client.members(), {
    message: new RegExp(`^Cannot reach http://${address}: `),
    code: "ECONNREFUSED",
  });
});
