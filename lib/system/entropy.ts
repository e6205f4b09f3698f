/** Random numbers from the operating system. */

import { Random } from "../kit/random.ts";

const NONCE_BYTES = 12;
/** How many nonces to fetch at a time; one by one would cost ten times as much. */
const NONCES_PER_FETCH = 85;

/** A generator with an unpredictable seed. Its output is not secret. */
export function seededRandom(): Random {
  const words = crypto.getRandomValues(new Uint32Array(2));
  const high = (words[0] as number) & 0x1f_ffff;
  return new Random(high * 0x1_0000_0000 + (words[1] as number));
}

/** Returns eight random hex digits that distinguish this run of a program from others. */
export function newRunId(): string {
  return crypto.getRandomValues(new Uint8Array(4)).toHex();
}

/**
 * Makes a source of nonces for AES-GCM. Each call of it returns 12 new random bytes that are
 * never overwritten. NIST SP 800-38D, section 8.3, allows 2^32 random nonces per key.
 */
export function nonceSource(): () => Uint8Array {
  let pool = new Uint8Array(0);
  let offset = 0;
  return () => {
    if (offset === pool.length) {
      // A new buffer each time: callers may still hold nonces of the old one.
      pool = crypto.getRandomValues(
        new Uint8Array(NONCES_PER_FETCH * NONCE_BYTES),
      );
      offset = 0;
    }
    offset += NONCE_BYTES;
    return pool.subarray(offset - NONCE_BYTES, offset);
  };
}
