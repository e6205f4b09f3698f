/**
 * Clients of the HTTP and DNS ports that throw away what they get. They take less time than
 * `fetch`, because the agent is what is measured.
 */

import { encodeQuestion } from "../../../lib/wire/dns/response.ts";
import { DNS, HTTP } from "./agent.ts";

const READ_BYTES = 262_144;
const HEAD_BYTES_MAX = 1_024;
/** All clients share this buffer, because its content is never read. */
const discarded = new Uint8Array(READ_BYTES);

/** One connection to the HTTP port. */
export class HttpClient implements Disposable {
  readonly #conn: Deno.TcpConn;

  private constructor(conn: Deno.TcpConn) {
    this.#conn = conn;
  }

  static async open(): Promise<HttpClient> {
    return new HttpClient(await Deno.connect(HTTP));
  }

  /**
   * Asks, and reads the answer to its end.
   *
   * @returns its headers
   * @throws {Error} unless it is the status 200
   */
  async get(path: string): Promise<string> {
    await this.#send(path);
    const start = new Uint8Array(HEAD_BYTES_MAX);
    let count = await this.#read(start);
    const [head = ""] = new TextDecoder().decode(start).split("\r\n\r\n", 1);
    if (!head.startsWith("HTTP/1.1 200 ")) throw new Error(`${path}: ${head}`);
    const length = Number(/^Content-Length: (\d+)/im.exec(head)?.[1]);
    while (count < head.length + 4 + length) {
      count += await this.#read(discarded);
    }
    return head;
  }

  /**
   * Reads a stream.
   *
   * @throws {Error} when the connection is closed
   */
  async follow(path: string): Promise<never> {
    await this.#send(path);
    while (true) await this.#read(discarded);
  }

  async #send(path: string): Promise<void> {
    const head = `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
    await this.#conn.write(new TextEncoder().encode(head));
  }

  async #read(into: Uint8Array): Promise<number> {
    const count = await this.#conn.read(into);
    if (count === null) throw new Error("The agent has closed the connection");
    return count;
  }

  [Symbol.dispose](): void {
    this.#conn.close();
  }
}

/** Asks once, over a connection of its own. */
export async function get(path: string): Promise<void> {
  using client = await HttpClient.open();
  await client.get(path);
}

/**
 * Asks a question over TCP.
 *
 * @throws {Error} if the answer is shorter than so many bytes
 */
export async function askDns(
  name: string,
  type: number,
  bytesMin = 0,
): Promise<void> {
  using conn = await Deno.connect(DNS);
  const question = encodeQuestion(1, { name, type });
  await conn.write(Uint8Array.of(0, question.length, ...question));
  await conn.closeWrite();
  let total = 0;
  for (let count; (count = await conn.read(discarded)) !== null;) {
    total += count;
  }
  if (total < bytesMin) throw new Error(`${name}: an answer of ${total} bytes`);
}
