/** A drain behind a real HAProxy in `mode tcp`, whose clients keep their connections. */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { Process } from "../tools/process.ts";

testCluster(
  "a drain in mode tcp accounts for open connections",
  async (cluster, step) => {
    await using stack = new AsyncDisposableStack();
    const start = (name: string, settings: object) =>
      cluster.start({
        kind: "ours",
        name,
        join: cluster.agents.map(({ gossip }) => gossip.text),
        extraArgs: [
          `-snapshot=${cluster.writeFile(`${name}.snapshot`, "")}`,
          `-config-file=${
            cluster.writeFile(`${name}.json`, JSON.stringify(settings))
          }`,
        ],
      });
    for (const name of ["w1", "w2"]) {
      const { host: hostname, port } = cluster.takeAddress();
      stack.use(
        Deno.serve({ hostname, port, onListen() {} }, () => new Response(name)),
      );
      await start(name, {
        allow_drain: true,
        tags: { role: "web", port: `${port}` },
        event_handlers: ["query:deploy=true"],
      });
    }
    const [front, http] = [cluster.takeAddress(), cluster.takeAddress()];
    const file = cluster.writeFile("haproxy.cfg", "");
    const socket = `${file}.sock`;
    Deno.writeTextFileSync(
      file,
      `global
  stats socket ${socket} level admin
defaults
  mode tcp
  timeout connect 1h
  timeout client 1h
  timeout server 1h
frontend all
  bind ${front.text}
  default_backend web
backend web
`,
    );
    stack.use(new Process(["haproxy", "-db", "-f", file]));
    const where = { role: "web" };
    const lb = await start("lb", {
      http_addr: http.text,
      http: { trust_local: true },
      plugins: [{ use: "haproxy", backend: "web", where, file, socket }],
    });

    /** Returns a connection through HAProxy that leads to w1. */
    const connect = async (): Promise<Deno.Conn> => {
      let found: Deno.Conn | undefined;
      await cluster.eventually("a client reaches w1", async () => {
        const conn = await Deno.connect({
          hostname: front.host,
          port: front.port,
        });
        if ((await request(conn)).endsWith("w1")) found = conn;
        else conn.close();
        return found !== undefined;
      });
      return found as Deno.Conn;
    };
    const serf = (command: string, ...args: string[]) =>
      lb.command("ours", command, args, { timeoutMs: 300_000 });
    const undo = async () =>
      assert.equal((await serf("drain", "-wait", "-undo", "w1")).code, 0);

    await step("it exits with 3, and its advice ends them", async () => {
      using conn = await connect();
      const args = ["-wait", "-timeout=1s"];
      const { code, stdout, stderr } = await serf("drain", ...args, "w1");
      assert.deepEqual(
        [code, stdout],
        [
          3,
          "w1 is drained, but can still get requests over 1 open connection at lb\n",
        ],
      );
      assert.match(await request(conn), /w1$/);
      const json = await serf("drain", ...args, "-format=json", "w1");
      assert.equal(JSON.parse(json.stdout).open_connections, 1);
      const flags = /command with (.*)/.exec(stderr)?.[1]?.split(" ") ?? [];
      assert.equal((await serf("drain", ...args, ...flags, "w1")).code, 0);
      assert.equal(await request(conn), "");
      await undo();
    });
    await step("it succeeds when they have ended", async () => {
      const conn = await connect();
      let hasEnded = false;
      const drain = serf("drain", "-wait", "-timeout=1h", "w1")
        .finally(() => hasEnded = true);
      // A second command shows that HAProxy has confirmed the drain.
      assert.equal((await serf("drain", "-wait", "-timeout=2s", "w1")).code, 3);
      assert.equal(hasEnded, false);
      conn.close();
      assert.equal((await drain).code, 0);
      await undo();
    });
    await step("a rollout goes on, and names their number", async () => {
      using _conn = await connect();
      const { code, stderr } = await serf(
        "rollout",
        ...["-where=role=web", "-drain", "-drain-wait=3s", "-settle=0s"],
        "deploy",
      );
      assert.equal(code, 0);
      assert.deepEqual(stderr.match(/.* open .*/g), [
        "Warning: w1 still had 1 open connection at lb when -drain-wait ended.",
      ]);
    });
    await step("HTTP answers 200 with a warning", async () => {
      using _conn = await connect();
      const response = await fetch(
        `http://${http.text}/v1/members/w1/actions`,
        {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ action: "drain" }),
        },
      );
      const { warnings } = await response.json();
      assert.equal(response.status, 200);
      assert.match(warnings.join(), /^1 open connection at lb /);
    });
  },
  { needs: ["haproxy"] },
);

/** Sends a request over an open connection. The answer is empty if the connection has ended. */
async function request(conn: Deno.Conn): Promise<string> {
  const buffer = new Uint8Array(1_024);
  try {
    await conn.write(
      new TextEncoder().encode("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
    );
    return new TextDecoder().decode(
      buffer.subarray(0, await conn.read(buffer) ?? 0),
    );
  } catch {
    return "";
  }
}
