/**
 * CRC-32 as in Ethernet, ZIP and memberlist's checksum layer: reflected
 * polynomial EDB88320, initial and final inversion. It detects damage, not forgery.
 *
 * Our own code, because loading `node:zlib` takes tens of milliseconds at each
 * start, and this takes a few microseconds per packet.
 *
 * Source: IEEE 802.3; the check value of "123456789" is cbf43926.
 */

/** Four tables of 256 entries, to process four bytes at a time ("slicing by four"). */
const TABLES = makeTables();

/** Builds the tables. The entries are signed, because V8 allocates larger numbers on its heap. */
function makeTables(): Int32Array {
  const tables = new Int32Array(4 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) {
      crc = (crc & 1) !== 0 ? (crc >>> 1) ^ 0xedb8_8320 : crc >>> 1;
    }
    tables[byte] = crc;
  }
  for (let i = 256; i < tables.length; i++) {
    const crc = tables[i - 256] as number;
    tables[i] = (crc >>> 8) ^ (tables[crc & 0xff] as number);
  }
  return tables;
}

/** The checksum of the bytes, as an unsigned 32-bit number. */
export function crc32(bytes: Uint8Array): number {
  const tables = TABLES;
  const aligned = bytes.length & ~3;
  let crc = ~0;
  let i = 0;
  for (; i < aligned; i += 4) {
    crc ^= (bytes[i] as number) | ((bytes[i + 1] as number) << 8) |
      ((bytes[i + 2] as number) << 16) | ((bytes[i + 3] as number) << 24);
    crc = (tables[0x300 | (crc & 0xff)] as number) ^
      (tables[0x200 | ((crc >>> 8) & 0xff)] as number) ^
      (tables[0x100 | ((crc >>> 16) & 0xff)] as number) ^
      (tables[crc >>> 24] as number);
  }
  for (; i < bytes.length; i++) {
    const index = (crc ^ (bytes[i] as number)) & 0xff;
    crc = (crc >>> 8) ^ (tables[index] as number);
  }
  return ~crc >>> 0;
}
