/**
 * The receive buffer of a simulated node's UDP socket, with Linux's default size.
 *
 * The kernel charges a waiting packet for the memory that holds it, which is far more than its
 * length. A packet that arrives at a full buffer is dropped.
 *
 * Source: socket(7), `rmem_default`. The charges were measured on Linux's loopback interface.
 */

const BUFFER_BYTES = 212_992;

/** The charge for a packet, bytes. The buffer holds 256 short packets, or 92 of 1,400 bytes. */
function chargeOf(packetBytes: number): number {
  if (packetBytes <= 197) return 832;
  if (packetBytes <= 645) return 1_280;
  return packetBytes <= 1_669 ? 2_304 : 2 * packetBytes;
}

export class ReceiveBuffer {
  /** How many packets did not fit. */
  dropped = 0;
  #usedBytes = 0;

  /** @returns false if the packet is dropped */
  add(packetBytes: number): boolean {
    const usedBytes = this.#usedBytes + chargeOf(packetBytes);
    if (usedBytes > BUFFER_BYTES) {
      this.dropped++;
      return false;
    }
    this.#usedBytes = usedBytes;
    return true;
  }

  remove(packetBytes: number): void {
    this.#usedBytes -= chargeOf(packetBytes);
  }
}
