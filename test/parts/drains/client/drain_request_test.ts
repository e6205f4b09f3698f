import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import {
  type DrainClient,
  setDrain,
} from "../../../../lib/parts/drains/client/drain_request.ts";

for (const [foreign, kind] of [[["b"], "unsupported"], [[], "silent"]]) {
  Deno.test(`setDrain() goes by the tags of an agent that only acknowledges (${kind})`, async () => {
    const marks = {
      id: "",
      state: "unknown",
      gone: [],
      withBalancer: [],
      withoutLists: [],
      foreign,
    };
    async function* replies(name: string) {
      const payload = utf8Bytes(JSON.stringify(marks));
      yield name === "serf-drain"
        ? { kind: "ack", from: "b" } as const
        : { kind: "response", from: "a", payload } as const;
    }
    const b = {
      name: "b",
      addr: new Uint8Array(4),
      port: 1,
      status: "alive",
      tags: new Map(),
    };
    const client: DrainClient = {
      query: (name) => Promise.resolve(replies(name)),
      stats: () =>
        Promise.resolve(new Map([["agent", new Map([["name", "a"]])]])),
      members: () => Promise.resolve([b]),
      changeTags: () => Promise.resolve(),
    };
    await assert.rejects(
      setDrain(client, { node: "b", isDraining: true, reason: "" }),
      { kind },
    );
  });
}
