import assert from "node:assert/strict";
import { serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";

async function seeds(
  seedsReport: FakeTarget["seedsReport"],
): Promise<[number, string]> {
  const agent = new FakeTarget({ seedsReport });
  const { code, stdout } = await serf(["seeds"], { agent });
  return [code, stdout];
}

Deno.test("serf seeds shows seeds, their addresses and the members there", async () => {
  const place = (n: number, member = "") => ({
    address: `10.0.0.${n}:7946`,
    member,
    status: member === "" ? "" : "alive",
  });
  const report = {
    expected: 5,
    alive: 3,
    seeds: [
      { seed: "web1", error: "", places: [place(1, "web1")] },
      {
        seed: "srv:_serf._udp.example.com",
        error: "connection refused",
        places: [place(2, "web2"), place(3)],
      },
    ],
  };
  assert.deepEqual(await seeds(report), [
    2,
    "web1                        10.0.0.1:7946       web1       alive\n" +
    "srv:_serf._udp.example.com  10.0.0.2:7946       web2       alive\n" +
    "srv:_serf._udp.example.com  10.0.0.3:7946       no member\n" +
    "srv:_serf._udp.example.com  connection refused\n" +
    "\n3 of 5 expected members are alive\n",
  ]);
  assert.deepEqual(await seeds({ expected: 0, alive: 1, seeds: [] }), [
    0,
    "This agent has no seeds. Other agents may use it as their seed.\n",
  ]);
});
