/**
 * Somebody without the key asks members to turn on encryption.
 *
 * Goal: no member takes a step. One that refuses plaintext before the others have the key would
 * be cut off. The members are ready for the step: one has a key and still sends plaintext, the
 * other finds one in its configuration.
 */

import assert from "node:assert/strict";
import { isProven, proofOf } from "../../lib/parts/keys/encryption.ts";
import {
  type EncryptionStage,
  STAGES,
} from "../../lib/parts/keys/encryption_stages.ts";
import {
  decodeStepAnswer,
  encodeStep,
  type StepAnswer,
} from "../../lib/parts/keys/steps.ts";
import { decodeMessage, encodeMessage } from "../../lib/wire/messages.ts";
import { PacketCodec } from "../../lib/wire/packet.ts";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  QueryFlag,
} from "../../lib/wire/serf_messages.ts";
import { type Agent, randomKey, testCluster } from "../tools/e2e/harness.ts";
import { until } from "../tools/until.ts";
import { codecConfig } from "../tools/wire/vectors.ts";

const KEY = new Uint8Array(32).fill(1);

testCluster(
  "members take no step for an unknown peer",
  async (cluster, step) => {
    const keyring_file = cluster.writeFile(
      "keyring.json",
      JSON.stringify([randomKey(32)]),
    );
    // An agent that is alone runs no query of others at all.
    const join = [
      (await cluster.start({ kind: "ours", name: "peer" })).gossip.text,
    ];
    const start = (name: string, settings: Record<string, unknown>) => {
      const config = cluster.writeFile(
        `${name}.json`,
        JSON.stringify(settings),
      );
      const extraArgs = [`-config-file=${config}`];
      return cluster.start({ kind: "ours", name, join, extraArgs });
    };
    using unknownPeer = new UnknownPeer();

    await step("a member that has the key, and sends plaintext", async () => {
      const agent = await start("prepared", {
        keyring_file,
        encrypt_verify_incoming: false,
        encrypt_verify_outgoing: false,
      });
      await refuses(agent, "prepared", "sending");
    });

    await step("a member that finds the key in its configuration", async () => {
      const agent = await start("plain", {});
      cluster.writeFile("plain.json", JSON.stringify({ keyring_file }));
      await refuses(agent, "plain", "prepared");
      cluster.writeFile("plain.json", '{"secret": ');
      const { problem } = await unknownPeer.ask(agent, "plain");
      assert.equal(
        problem,
        "its configuration cannot be used: `serf agent -check` there, with the agent's flags and as its user, says why",
        "a stranger learns neither the path nor the mistake",
      );
    });

    async function refuses(
      agent: Agent,
      at: EncryptionStage,
      next: EncryptionStage,
    ) {
      for (const wanted of STAGES.slice(STAGES.indexOf(next))) {
        const { stage, problem } = await unknownPeer.ask(agent, wanted);
        assert.equal(stage, at, `after it was asked for '${wanted}'`);
        const why = wanted === next
          ? /has not proven that it has the key/
          : /has not reached the previous stage/;
        assert.match(problem ?? "", why);
      }
    }
  },
);

Deno.test("a recorded proof is worth nothing for another step or time", () => {
  const proof = proofOf("sending", 7n, KEY);
  const other = new Uint8Array(32).fill(2);
  assert.ok(isProven({ stage: "sending", proof }, 7n, [other, KEY]));
  assert.ok(!isProven({ stage: "encrypted", proof }, 7n, [KEY]));
  assert.ok(!isProven({ stage: "sending", proof }, 8n, [KEY]));
  assert.ok(!isProven({ stage: "sending", proof }, 7n, [other]));
  for (const bad of [undefined, "", "%", proof.slice(0, 8), `${proof}AAAA`]) {
    const step = { stage: "sending", ...(bad && { proof: bad }) } as const;
    assert.ok(!isProven(step, 7n, [KEY]), bad);
  }
});

/** Sends queries from an address of its own, and reads the answers. */
class UnknownPeer implements Disposable {
  readonly #socket = Deno.listenDatagram({
    transport: "udp",
    hostname: "127.0.0.1",
    port: 0,
  });
  readonly #codec = new PacketCodec(codecConfig());
  #answers: StepAnswer[] = [];
  #lastId = 0;

  constructor() {
    this.#listen();
  }

  async ask({ gossip }: Agent, stage: EncryptionStage): Promise<StepAnswer> {
    const { port } = this.#socket.addr as Deno.NetAddr;
    const id = ++this.#lastId;
    const body = encodeSerfMessage({
      kind: "query",
      ltime: BigInt(id),
      id,
      sourceNode: "x",
      port,
      addr: Uint8Array.of(127, 0, 0, 1),
      filters: [],
      relayFactor: 0,
      flags: QueryFlag.noBroadcast,
      timeoutNs: 60_000_000_000n,
      name: "serf-encrypt",
      payload: encodeStep({ stage }),
    });
    this.#answers = [];
    const { host: hostname, port: to } = gossip;
    await this.#socket.send(encodeMessage({ kind: "user", body }), {
      transport: "udp",
      hostname,
      port: to,
    });
    await until("an answer", () => this.#answers.length > 0);
    return this.#answers[0] as StepAnswer;
  }

  async #listen(): Promise<void> {
    for await (const [bytes] of this.#socket) {
      for (const part of this.#codec.open(bytes).parts) {
        const message = decodeMessage(part);
        if (message.kind !== "user") continue;
        const reply = decodeSerfMessage(message.body);
        const answer = reply.kind === "queryResponse"
          ? decodeStepAnswer(reply.payload)
          : undefined;
        if (answer !== undefined) this.#answers.push(answer);
      }
    }
  }

  [Symbol.dispose](): void {
    this.#socket.close();
  }
}
