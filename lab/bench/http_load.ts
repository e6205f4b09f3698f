/** Clients that ask over HTTP as fast as they are answered. They do not decode the answers. */

const READ_BYTES = 65_536;
/** The length of the body comes within these first bytes. */
const HEAD_BYTES = 512;

/** One connection. */
export class HttpLoadClient {
  readonly #conn: Deno.TcpConn;
  readonly #request: Uint8Array;
  readonly #buffer = new Uint8Array(READ_BYTES);
  readonly #decoder = new TextDecoder();

  private constructor(conn: Deno.TcpConn, path: string) {
    this.#conn = conn;
    this.#request = new TextEncoder().encode(
      `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`,
    );
  }

  static async open(
    { host: hostname, port }: { readonly host: string; readonly port: number },
    path: string,
  ): Promise<HttpLoadClient> {
    const conn = await Deno.connect({ hostname, port });
    conn.setNoDelay(true);
    return new HttpLoadClient(conn, path);
  }

  /** Asks once, and reads the answer to its end. */
  async ask(): Promise<void> {
    await this.#conn.write(this.#request);
    const count = await this.#read();
    const head = this.#decoder.decode(this.#buffer.subarray(0, HEAD_BYTES));
    const length = /^HTTP\/1\.1 200 [^]*\r\nContent-Length: (\d+)/i.exec(head);
    const headBytes = this.#buffer.subarray(0, count).indexOf(0x7b);
    if (length === null || headBytes < 0) throw new Error(`Unusable: ${head}`);
    let missing = headBytes + Number(length[1]) - count;
    while (missing > 0) missing -= await this.#read();
  }

  /**
   * Asks until the time is over.
   *
   * @returns the number of answers
   */
  async repeat(endMs: number): Promise<number> {
    let answers = 0;
    while (performance.now() < endMs) {
      await this.ask();
      answers++;
    }
    return answers;
  }

  close(): void {
    this.#conn.close();
  }

  async #read(): Promise<number> {
    const count = await this.#conn.read(this.#buffer);
    if (count === null) throw new Error("The agent has closed the connection");
    return count;
  }
}
