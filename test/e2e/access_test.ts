/**
 * An agent that runs reads its tokens and its certificate again at a reload, also after
 * it has given up permissions.
 */

import assert from "node:assert/strict";
import {
  type Agent,
  type Cluster,
  runCli,
  testCluster,
} from "../tools/e2e/harness.ts";

const CERTIFICATES = new URL("../access/certificates/", import.meta.url);
const certificate = (file: string) =>
  Deno.readTextFileSync(new URL(file, CERTIFICATES));

/** Reloads, and waits for the agent to say this. */
async function reload(cluster: Cluster, agent: Agent, until: string) {
  const before = agent.output.length;
  agent.signal("SIGHUP");
  await cluster.eventually(`the agent says ${until}`, () => {
    const said = agent.output.slice(before);
    return said.includes(until) || said;
  });
}

testCluster(
  "tokens and certificates are read again at a reload",
  async (cluster) => {
    const tokensFile = cluster.writeFile("tokens", "[]");
    const ca = cluster.writeFile("ca.pem", certificate("ca.pem"));
    const cert = cluster.writeFile("node.pem", certificate("one.pem"));
    const key = cluster.writeFile("node.key", certificate("one.key"));
    const tls = cluster.takeAddress();
    const token = async (...args: string[]) => {
      const flags = [`-tokens-file=${tokensFile}`];
      const { code, stdout } = await runCli("ours", [
        "token",
        ...args,
        ...flags,
      ]);
      assert.equal(code, 0, stdout);
      return stdout.trim();
    };
    const first = await token("create", "first", "-allow=read");
    const agent = await cluster.start({
      kind: "ours",
      name: "n1",
      extraArgs: [
        `-tokens-file=${tokensFile}`,
        `-rpc-tls-addr=${tls.text}`,
        `-tls-cert-file=${cert}`,
        `-tls-key-file=${key}`,
      ],
    });
    const members = async (auth: string) => {
      const { stdout } = await runCli("ours", [
        "members",
        `-rpc-addr=tls://${tls.text}`,
        `-rpc-ca=${ca}`,
        `-rpc-auth=${auth}`,
      ]);
      return stdout.split(/\s/)[0] === "n1" ? "listed" : stdout;
    };
    assert.equal(await members(first), "listed");

    const second = await token("create", "second", "-allow=read");
    await token("revoke", "first");
    assert.match(await members(second), /Invalid authentication token/);
    cluster.writeFile("node.key", certificate("two.key"));
    await reload(cluster, agent, "Failed to reload configs");
    assert.match(
      agent.output,
      /node.key does not belong to the certificate of CN=one/,
    );
    // The commands have ended without the `close_notify` of TLS, which is no error.
    assert.doesNotMatch(agent.output, /failed to decode/);
    assert.match(await members(second), /Invalid authentication token/);
    assert.equal(await members(first), "listed");

    cluster.writeFile("node.pem", certificate("two.pem"));
    await reload(cluster, agent, "Using 1 tokens");
    // The port is closed for a moment, to be opened again with the new certificate.
    await cluster.eventually("the first token is refused", async () => {
      const said = await members(first);
      return said.includes("Invalid authentication token") || said;
    });
    assert.equal(await members(second), "listed");
  },
);
