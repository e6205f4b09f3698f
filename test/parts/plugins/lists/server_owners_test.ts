/** Which servers of a load balancer lead to a drained member. */

import assert from "node:assert/strict";
import { ServerOwners } from "../../../../lib/parts/plugins/lists/server_owners.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

const PORTS = { port: "80", "port.tls": "443" };
const MEMBERS = [
  viewMember("lb", PORTS, { ip: "10.0.0.1" }),
  viewMember("alone", PORTS, { ip: "10.0.0.2" }),
  viewMember("replaced", PORTS, { ip: "10.0.0.2", status: "failed" }),
  viewMember("twin1", PORTS, { ip: "10.0.0.3" }),
  viewMember("twin2", { port: "81" }, { ip: "10.0.0.3" }),
  viewMember("tagged", { ...PORTS, addr: "10.0.1.4" }, { ip: "10.0.0.4" }),
];
/** What every member answers. The others are the balancer's and another member's. */
const ANSWER = ["10.0.9.9", "172.17.0.1", "10.0.0.4"];

/** Returns the servers that lead to a member, and whether it was asked for its addresses. */
async function serversOf(
  node: string,
  servers: readonly string[],
): Promise<[string[], boolean]> {
  let wasAsked = false;
  const owners = new ServerOwners(new Set([node]), {
    members: () => MEMBERS,
    local: () => ["10.0.0.1", "172.17.0.1"],
    ask() {
      wasAsked = true;
      return Promise.resolve(ANSWER);
    },
  });
  const endpointOf = (text: string) => {
    const [ip = "", port] = text.split(":");
    return { ip, port: Number(port) };
  };
  await owners.learn(servers.map(endpointOf));
  const own = servers.filter((each) =>
    owners.ownerOf(endpointOf(each), "8000") === node
  );
  return [own, wasAsked];
}

const CASES: Readonly<Record<string, { own: string[]; others: string[] }>> = {
  alone: {
    own: ["10.0.0.2:80", "10.0.0.2:22"],
    others: ["10.0.0.3:80", "127.0.0.1:80", "-:0"],
  },
  twin1: {
    own: ["10.0.0.3:80", "10.0.0.3:443", "10.0.0.3:8000", "10.0.0.3:0"],
    others: ["10.0.0.3:81", "10.0.0.3:22"],
  },
  lb: {
    own: ["10.0.0.1:80", "127.0.0.1:80", "172.17.0.1:80"],
    others: ["10.0.0.1:22", "127.0.0.1:8888", "127.0.0.2:80"],
  },
  tagged: { own: ["10.0.1.4:80", "10.0.0.4:80"], others: ["10.0.0.2:80"] },
};

for (const [node, { own, others }] of Object.entries(CASES)) {
  Deno.test(`ServerOwners finds the servers of the member ${node} without asking it`, async () => {
    assert.deepEqual(await serversOf(node, [...own, ...others]), [own, false]);
  });
}

Deno.test("ServerOwners asks a live member about an unknown address, and takes none that is another's", async () => {
  const servers = [...ANSWER, "10.0.9.8"].map((ip) => `${ip}:80`);
  assert.deepEqual(await serversOf("alone", servers), [["10.0.9.9:80"], true]);
  assert.deepEqual(await serversOf("replaced", servers), [[], false]);
});
