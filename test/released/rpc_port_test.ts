/**
 * The RPC port between releases: today's agent gives the clients of the last release what
 * they got from their own agent, and today's commands understand that agent.
 *
 * What the release says is in its `conversations.json`.
 */

import assert from "node:assert/strict";
import { decodeMulti, encode } from "@msgpack/msgpack";
import { COMMANDS } from "../../cmd/mod.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";
import type { Conversation } from "./conversations.ts";
import { readRecorded } from "./releases.ts";
import { pathsIn, pathsOf, startAgents } from "./surface.ts";

const CONVERSATIONS = readRecorded<readonly Conversation[]>(
  "conversations.json",
);

/** Longest wait for all answers to a client, ms. */
const ANSWER_MS_MAX = 20_000;

interface Header {
  readonly Seq: number;
  readonly Command?: string;
  readonly Error?: string;
}

interface Message {
  readonly header: Header;
  readonly body?: unknown;
}

/** Puts the records of one direction together; the last may be incomplete. */
function messagesIn(bytes: Uint8Array): Message[] {
  const messages: { header: Header; body?: unknown }[] = [];
  try {
    for (const record of decodeMulti(bytes)) {
      const header = record as Header;
      const isHeader = typeof header === "object" && header !== null &&
        "Seq" in header && ("Command" in header || "Error" in header);
      if (isHeader) messages.push({ header });
      else messages.at(-1)!.body = record;
    }
  } catch (error) {
    // The rest is still on its way.
    if (!(error instanceof RangeError)) throw error;
  }
  return messages;
}

/** For each request, by its number: the fields of all answers, and their errors. */
function answersIn(bytes: Uint8Array): Map<number, Set<string>> {
  const answers = new Map<number, Set<string>>();
  for (const { header: { Seq, Error }, body } of messagesIn(bytes)) {
    const seen = answers.get(Seq) ?? new Set();
    answers.set(Seq, seen);
    seen.add(`error: ${Error}`);
    for (const path of pathsOf(body)) seen.add(path);
  }
  return answers;
}

/**
 * Sends what an old client sent.
 *
 * @returns what the old client missed in the answers
 */
async function replay(
  { sent, received }: Conversation,
  { rpc }: Agent,
): Promise<string[]> {
  const expected = answersIn(Uint8Array.fromBase64(received));
  const missing = (bytes: Uint8Array) => {
    const answers = answersIn(bytes);
    return [...expected].flatMap(([seq, paths]) =>
      [...paths].filter((path) => !answers.get(seq)?.has(path))
        .map((path) => `request ${seq}: ${path}`)
    );
  };
  const connection = await Deno.connect({ hostname: rpc.host, port: rpc.port });
  // Later than any answer of a query.
  const timer = setTimeout(() => connection.close(), ANSWER_MS_MAX);
  let bytes = new Uint8Array();
  try {
    await connection.write(Uint8Array.fromBase64(sent));
    const buffer = new Uint8Array(65_536);
    while (missing(bytes).length > 0) {
      const count = await connection.read(buffer);
      if (count === null) break;
      bytes = new Uint8Array([...bytes, ...buffer.subarray(0, count)]);
    }
  } catch (error) {
    const { BadResource, Interrupted } = Deno.errors;
    const isLate = error instanceof BadResource || error instanceof Interrupted;
    if (!isLate) throw error;
  }
  clearTimeout(timer);
  try {
    connection.close();
  } catch {
    // The timer was faster.
  }
  return missing(bytes);
}

testCluster(
  "an agent answers the clients of the last release",
  async (cluster) => {
    const { a } = await startAgents(cluster);
    for (const conversation of CONVERSATIONS) {
      const missing = await replay(conversation, a);
      assert.deepEqual(missing, [], conversation.args.join(" "));
    }
  },
);

/** Counts the members that have replied to a query. */
function countSenders(messages: readonly Message[]): number {
  const names = messages.map(({ body }) =>
    (body as { From?: string } | undefined)?.From
  );
  return new Set(names.filter(Boolean)).size;
}

/** Answers each request as an agent of a release did, and refuses others as it would. */
class OldAgent implements Disposable {
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #answers = new Map<string, Message[]>();

  /**
   * @param conversations for two answers to one request, the last one counts. But within a
   *   conversation, a query to fewer members does not, because the others would seem silent
   */
  constructor(conversations: readonly Conversation[]) {
    for (const { sent, received } of conversations) {
      const answers = Map.groupBy(
        messagesIn(Uint8Array.fromBase64(received)),
        ({ header }) => header.Seq,
      );
      let sendersMax = 0;
      for (const { header } of messagesIn(Uint8Array.fromBase64(sent))) {
        const { Command = "", Seq } = header;
        const messages = answers.get(Seq) ?? [];
        if (Command === "query") {
          const senders = countSenders(messages);
          if (senders < sendersMax) continue;
          sendersMax = senders;
        }
        this.#answers.set(Command, messages);
      }
    }
    this.#serve();
  }

  get address(): string {
    return `127.0.0.1:${this.#listener.addr.port}`;
  }

  async #serve(): Promise<void> {
    for await (const connection of this.#listener) this.#talk(connection);
  }

  async #talk(connection: Deno.TcpConn): Promise<void> {
    let bytes = new Uint8Array();
    let answered = 0;
    const writer = connection.writable.getWriter();
    try {
      for await (const part of connection.readable) {
        bytes = new Uint8Array([...bytes, ...part]);
        for (const { header } of messagesIn(bytes).slice(answered)) {
          answered++;
          const { Seq, Command = "" } = header;
          const answers = this.#answers.get(Command) ??
            [{ header: { Seq, Error: "Unsupported command" } }];
          for (const { header: { Error }, body } of answers) {
            await writer.write(encode({ Error, Seq }));
            if (body !== undefined) await writer.write(encode(body));
          }
          if (!this.#answers.has(Command)) return;
        }
      }
    } catch {
      // The client has gone.
    } finally {
      await writer.close().catch(() => {});
    }
  }

  [Symbol.dispose](): void {
    this.#listener.close();
  }
}

Deno.test("commands understand the agent of the last release", async () => {
  for (const conversation of CONVERSATIONS) {
    const { args: [name = "", ...args], printed } = conversation;
    using agent = new OldAgent([...CONVERSATIONS, conversation]);
    const terminal = new FakeTerminal({ SERF_RPC_ADDR: agent.address });
    await (await COMMANDS.get(name)?.())?.run(args, terminal);
    const now = new Set(pathsIn(terminal.stdout));
    const missing = pathsIn(printed).filter((path) => !now.has(path));
    assert.deepEqual(missing, [], `${name}: ${terminal.stdout}`);
  }
});
