/** Keeps the last bytes of an output of any length. */

import { concatBytes, EMPTY_BYTES } from "./bytes.ts";

export class OutputTail {
  readonly #bytesMax: number;
  /** A ring buffer: byte `n` of the output is at `n % bytesMax`. It grows with the output. */
  #ring = EMPTY_BYTES;
  #bytesTotal = 0;

  /** @param bytesMax number of bytes to keep, at least 1 */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Bytes ever pushed. */
  get bytesTotal(): number {
    return this.#bytesTotal;
  }

  /** Copies the chunk. The time that this takes does not depend on how much is kept. */
  push(chunk: Uint8Array): void {
    const max = this.#bytesMax;
    this.#bytesTotal += chunk.length;
    if (this.#ring.length < Math.min(this.#bytesTotal, max)) {
      const larger = new Uint8Array(Math.min(2 * this.#bytesTotal, max));
      larger.set(this.#ring);
      this.#ring = larger;
    }
    const kept = chunk.subarray(-max);
    const at = (this.#bytesTotal - kept.length) % max;
    this.#ring.set(kept.subarray(0, max - at), at);
    this.#ring.set(kept.subarray(max - at));
  }

  /** A copy of the kept bytes. */
  toBytes(): Uint8Array {
    const ring = this.#ring;
    if (this.#bytesTotal <= this.#bytesMax) {
      return ring.slice(0, this.#bytesTotal);
    }
    const oldest = this.#bytesTotal % this.#bytesMax;
    return concatBytes([ring.subarray(oldest), ring.subarray(0, oldest)]);
  }
}
