/** Clients that send an agent requests as fast as it answers. */

import { RESPONSE_LIMITS, ValueCutter } from "../../lib/control/protocol.ts";
import { RpcWriter } from "../../lib/control/writer.ts";
import {
  decodeValue,
  type MsgpackValue,
} from "../../lib/wire/msgpack_value.ts";

const READ_BYTES = 65_536;

export interface LoadRequest {
  readonly bytes: Uint8Array;
  /** Whether the answer has a body besides its header. */
  readonly hasBody: boolean;
}

/** @param body writes the body of the request, if it has one */
export function loadRequest(
  command: string,
  hasBody: boolean,
  body?: (writer: RpcWriter) => void,
): LoadRequest {
  const writer = new RpcWriter().map(2).text("Command").text(command)
    .text("Seq").uint(1);
  body?.(writer);
  return { bytes: writer.finish(), hasBody };
}

const HANDSHAKE = loadRequest(
  "handshake",
  false,
  (writer) => writer.map(1).text("Version").uint(1),
);
export const MEMBERS: LoadRequest = loadRequest("members", true);

/** One connection that has shaken hands. */
export class LoadClient {
  readonly #conn: Deno.TcpConn;
  readonly #buffer = new Uint8Array(READ_BYTES);
  readonly #cutter = new ValueCutter(RESPONSE_LIMITS);

  private constructor(conn: Deno.TcpConn) {
    this.#conn = conn;
  }

  static async open(
    at: { readonly host: string; readonly port: number },
  ): Promise<LoadClient> {
    const { host: hostname, port } = at;
    const conn = await Deno.connect({ hostname, port });
    conn.setNoDelay(true);
    const client = new LoadClient(conn);
    await client.ask(HANDSHAKE);
    return client;
  }

  /**
   * Sends one request.
   *
   * @returns the header and the body of the answer
   */
  async ask(request: LoadRequest): Promise<MsgpackValue[]> {
    await this.#write(request.bytes);
    const values: Uint8Array[] = [];
    while (values.length < (request.hasBody ? 2 : 1)) {
      values.push(...await this.#readValues());
    }
    return values.map(decodeValue);
  }

  async memberNames(): Promise<string[]> {
    const [, body] = await this.ask(MEMBERS);
    const members = (body as ReadonlyMap<string, MsgpackValue>)
      .get("Members") as readonly ReadonlyMap<string, MsgpackValue>[];
    return members.map((member) => String(member.get("Name"))).sort();
  }

  /**
   * Repeats a request until the time is over.
   *
   * @param inFlight how many requests wait for their answers
   * @returns the number of answers
   */
  async repeat(
    request: LoadRequest,
    inFlight: number,
    endMs: number,
  ): Promise<number> {
    const valuesEach = request.hasBody ? 2 : 1;
    let sent = 0;
    let values = 0;
    const send = async (count: number) => {
      sent += count;
      await this.#write(repeated(request.bytes, count));
    };
    await send(inFlight);
    while (values < sent * valuesEach) {
      const answersBefore = Math.floor(values / valuesEach);
      values += (await this.#readValues()).length;
      const answers = Math.floor(values / valuesEach) - answersBefore;
      if (answers > 0 && performance.now() < endMs) await send(answers);
    }
    return sent;
  }

  close(): void {
    this.#conn.close();
  }

  /** The values that the next bytes complete, perhaps none. */
  async #readValues(): Promise<Uint8Array[]> {
    const count = await this.#conn.read(this.#buffer);
    if (count === null) throw new Error("The agent has closed the connection");
    this.#cutter.push(this.#buffer.subarray(0, count));
    const values: Uint8Array[] = [];
    for (let value; (value = this.#cutter.next()) !== undefined;) {
      values.push(value);
    }
    return values;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    let rest = bytes;
    while (rest.length > 0) rest = rest.subarray(await this.#conn.write(rest));
  }
}

function repeated(bytes: Uint8Array, count: number): Uint8Array {
  const all = new Uint8Array(bytes.length * count);
  for (let i = 0; i < count; i++) all.set(bytes, i * bytes.length);
  return all;
}
