/**
 * Short byte strings in little memory, for an agent that keeps some of every member.
 *
 * A `Uint8Array` with a buffer of its own takes 400 bytes besides its content, and time whenever
 * the garbage is collected. A view into a buffer that many share takes 100, and a text 16.
 */

/** One character for each byte, of which there are at most some thousands. */
export function packBytes(bytes: Uint8Array): string {
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** Whether a text has been made of these bytes, or of some of them. */
export function isPacked(
  text: string,
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) !== bytes[start + i]) return false;
  }
  return true;
}

/**
 * Makes byte arrays that share a buffer. Its memory is free when all of them are garbage, so
 * they should live about equally long.
 */
export class SharedBuffer {
  readonly #size: number;
  #buffer: ArrayBuffer | undefined;
  #used = 0;

  /** @param size of the buffer; arrays of over a quarter of it have their own */
  constructor(size: number) {
    this.#size = size;
  }

  copy(bytes: Uint8Array): Uint8Array {
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }

  /** The bytes of which `packBytes` has made a text. */
  unpack(text: string): Uint8Array {
    const bytes = this.take(text.length);
    for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
    return bytes;
  }

  /** An array of zeros. */
  take(length: number): Uint8Array {
    if (length > this.#size / 4) return new Uint8Array(length);
    if (this.#buffer === undefined || this.#used + length > this.#size) {
      this.#buffer = new ArrayBuffer(this.#size);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += length;
    return new Uint8Array(this.#buffer, start, length);
  }
}

/**
 * For what is sent or read, and then forgotten. An array with a buffer of its own takes twenty
 * times as long to make, and a packet goes through several. To keep one, copy it with `slice`.
 */
export const transient: SharedBuffer = new SharedBuffer(8_192);
