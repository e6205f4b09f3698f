/**
 * Assembles the files that RPC clients upload in chunks.
 *
 * The chunks of a file arrive in order. If several clients upload the same file at the same time, a
 * client whose chunk does not continue the file gets an error, and must start again.
 */

import { isFileSize, isSha256 } from "./file_reference.ts";
import { FILE_BYTES_MAX } from "./limits.ts";
import type { FileStore } from "./store.ts";
import type { RpcEventPart } from "../../rpc/requests.ts";

export type UploadChunk = Pick<
  RpcEventPart,
  "sha256" | "size" | "offset" | "payload"
>;

/** The maximum number of unfinished uploads. Beyond this, the oldest is deleted. */
const UNFINISHED_MAX = 4;

export class Uploads {
  readonly #store: FileStore;
  /** The digests of the unfinished uploads, the oldest first. */
  readonly #unfinished = new Set<string>();
  /** Each write waits for this promise, so that only one runs at a time. */
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(store: FileStore) {
    this.#store = store;
  }

  /**
   * Appends one chunk to its file. A chunk at offset 0 starts the file anew.
   *
   * @returns whether the file is now complete, verified and stored
   * @throws {Error} with a message for the user
   */
  async add(chunk: UploadChunk): Promise<boolean> {
    const { sha256, size, offset, payload } = chunk;
    if (!isSha256(sha256)) {
      throw new TypeError("The digest must be 64 hexadecimal digits");
    }
    if (!isFileSize(size)) {
      throw new RangeError(
        `The payload has ${size} bytes; at most ${FILE_BYTES_MAX} can be sent`,
      );
    }
    if (offset + payload.length > size) {
      throw new RangeError("The payload is longer than announced");
    }
    const written = this.#lastWrite.then(() => this.#write(chunk));
    this.#lastWrite = written.catch(() => {});
    return await written;
  }

  async #write(
    { sha256, size, offset, payload }: UploadChunk,
  ): Promise<boolean> {
    if (offset === 0) await this.#begin(sha256);
    using partial = await this.#store.continue(sha256, size, "new");
    if (offset === 0) await partial.restart();
    if (partial.offset !== offset || !this.#unfinished.has(sha256)) {
      throw new Error(
        "Another client sends the same payload, or this agent has got more " +
          `than ${UNFINISHED_MAX} large payloads at once; try again`,
      );
    }
    await partial.append(payload);
    if (partial.offset < size) return false;
    this.#unfinished.delete(sha256);
    if (await partial.finish()) return true;
    await this.#store.forget(sha256, "new");
    throw new Error("The payload does not have the announced digest");
  }

  /** Registers an upload as the newest, and deletes the oldest if there are too many. */
  async #begin(sha256: string): Promise<void> {
    this.#unfinished.delete(sha256);
    this.#unfinished.add(sha256);
    const [oldest = ""] = this.#unfinished;
    if (this.#unfinished.size <= UNFINISHED_MAX) return;
    this.#unfinished.delete(oldest);
    await this.#store.forget(oldest, "new");
  }
}
