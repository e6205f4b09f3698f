/** Reads and writes the frames of `frames.ts` on a connection. */

import {
  FrameCodec,
  frameLength,
  type FrameSealer,
  LENGTH_BYTES,
} from "./frames.ts";
import type { TcpConn } from "../../platform/contract.ts";
import { WireError } from "../../wire/wire_error.ts";
import { closeQuietly, disableDelay, writeAll } from "../../net/conn.ts";

/** Longest time for one frame in either direction, ms; 6 KiB a second are enough. */
const FRAME_MS_MAX = 10_000;

export class FrameConn implements Disposable {
  readonly #conn: TcpConn;
  readonly #codec: FrameCodec;
  readonly #signal: AbortSignal | undefined;
  readonly #onAbort = (): void => this.close();
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** @param signal closes the connection */
  constructor(conn: TcpConn, sealer: FrameSealer, signal?: AbortSignal) {
    this.#conn = conn;
    this.#codec = new FrameCodec(sealer);
    this.#signal = signal;
    disableDelay(conn);
    if (signal?.aborted) this.close();
    else signal?.addEventListener("abort", this.#onAbort);
  }

  /** To be set after the request, whose session it is. */
  set session(session: Uint8Array) {
    this.#codec.session = session;
  }

  /**
   * Reads the content of one frame. The connection closes if it takes too long.
   *
   * @throws {WireError} if the frame is not valid, or the connection ends before
   * @throws {Error} the system's
   */
  read(limitMs: number = FRAME_MS_MAX): Promise<Uint8Array> {
    return this.#withTimeout(limitMs, async () => {
      const length = frameLength(await this.#readExactly(LENGTH_BYTES));
      return this.#codec.open(await this.#readExactly(length));
    });
  }

  /** @throws {Error} the system's, also if the peer takes too long */
  write(content: Uint8Array): Promise<void> {
    const frame = this.#codec.pack(content);
    return this.#withTimeout(FRAME_MS_MAX, () => writeAll(this.#conn, frame));
  }

  /** Fulfilled when the peer has closed the connection, or after a moment. */
  async waitForEnd(): Promise<void> {
    try {
      await this.#withTimeout(FRAME_MS_MAX, async () => {
        await this.#conn.closeWrite();
        const discarded = new Uint8Array(LENGTH_BYTES);
        while (await this.#conn.read(discarded) !== null);
      });
    } catch {
      // It is gone.
    }
  }

  close(): void {
    this.#signal?.removeEventListener("abort", this.#onAbort);
    clearTimeout(this.#timer);
    closeQuietly(this.#conn);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Closes the connection if something takes longer. */
  async #withTimeout<T>(ms: number, work: () => Promise<T>): Promise<T> {
    this.#timer = setTimeout(() => closeQuietly(this.#conn), ms);
    try {
      return await work();
    } finally {
      clearTimeout(this.#timer);
    }
  }

  async #readExactly(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length;) {
      const count = await this.#conn.read(bytes.subarray(at));
      if (count === null) throw new WireError("truncated", "EOF");
      at += count;
    }
    return bytes;
  }
}
