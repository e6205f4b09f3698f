/**
 * Compact storage for short byte strings, of which an agent keeps several for each member.
 *
 * A `Uint8Array` with a buffer of its own takes 400 bytes besides its content, and slows every
 * garbage collection. A view into a shared buffer takes 100 bytes, and a string 16.
 */

/** Maximum number of bytes that are passed to one call, whose arguments all lie on the stack. */
const ARGUMENTS_MAX = 8_192;

/** Stores bytes as a string with one character for each. */
export function packBytes(bytes: Uint8Array): string {
  if (bytes.length <= ARGUMENTS_MAX) {
    return String.fromCharCode.apply(null, bytes as unknown as number[]);
  }
  let text = "";
  for (let start = 0; start < bytes.length; start += ARGUMENTS_MAX) {
    text += packBytes(bytes.subarray(start, start + ARGUMENTS_MAX));
  }
  return text;
}

/** Whether a string equals `packBytes` of the bytes from `start` to `end`. */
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
 * Allocates byte arrays from a shared buffer. Memory is never reused: a full buffer is replaced,
 * and is freed when all its arrays are garbage. So the arrays should live about equally long.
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

  /** The inverse of `packBytes`. */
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
 * Memory for short-lived arrays, such as the layers of a packet. An array with a buffer of its own
 * takes twenty times as long to allocate. To keep such an array, copy it with `copyBytes`;
 * otherwise it keeps the whole buffer alive.
 */
export const transient: SharedBuffer = new SharedBuffer(8_192);
