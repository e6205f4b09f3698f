/** The file of `serf query -file` may be private, so all but its handlers see only this summary. */

export interface FileSummary {
  readonly payload_bytes: number;
  /** In hexadecimal. */
  readonly payload_sha256: string;
}

export function summaryOf(file: Uint8Array): FileSummary {
  // It is loaded only now, because it takes several MB.
  const { createHash } = process.getBuiltinModule("node:crypto");
  return {
    payload_bytes: file.length,
    payload_sha256: createHash("sha256").update(file).digest("hex"),
  };
}
