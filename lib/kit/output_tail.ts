/** Keeps the last bytes of an output of any length. */

import { concatBytes, EMPTY_BYTES } from "./bytes.ts";

export class OutputTail {
  readonly #bytesMax: number;
  #kept = EMPTY_BYTES;
  #bytesTotal = 0;

  /** @param bytesMax number of bytes to keep, at least 1 */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Bytes ever pushed. */
  get bytesTotal(): number {
    return this.#bytesTotal;
  }

  push(chunk: Uint8Array): void {
    this.#bytesTotal += chunk.length;
    const max = this.#bytesMax;
    const surplus = this.#kept.length + chunk.length - max;
    this.#kept = concatBytes([
      this.#kept.subarray(Math.max(0, surplus)),
      chunk.subarray(-max),
    ]);
  }

  /** The kept bytes. Later pushes do not change the result. */
  toBytes(): Uint8Array {
    return this.#kept;
  }
}
