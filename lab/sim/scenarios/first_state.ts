/** Reads the streams that reach one process, to find the first state of another member. */

import { runToCompletion } from "../../../lib/kit/incremental_tasks.ts";
import type { StreamId } from "../../../lib/swim/output.ts";
import type { CodecConfig } from "../../../lib/wire/codec_config.ts";
import { decodePushPull } from "../../../lib/wire/serf_messages.ts";
import { StreamReader } from "../../../lib/wire/stream_frame.ts";

const PLAINTEXT_CONFIG: CodecConfig = {
  label: "",
  keyring: undefined,
  compression: false,
  protocolVersion: 2,
  verifyIncoming: false,
  verifyOutgoing: false,
  nextNonce: () => new Uint8Array(12),
};

export class FirstState {
  /** The sender's query clock at the time of sending; `undefined` until a state has arrived. */
  queryClock: bigint | undefined;
  readonly #ownName: string;
  readonly #readers = new Map<StreamId, StreamReader>();

  constructor(ownName: string) {
    this.#ownName = ownName;
  }

  /** Takes the next bytes of a stream, which must have neither a label nor encryption. */
  read(id: StreamId, bytes: Uint8Array): void {
    if (this.queryClock !== undefined) return;
    // The roles differ only in the label.
    const reader = this.#readers.get(id) ??
      new StreamReader(PLAINTEXT_CONFIG, "dialing");
    this.#readers.set(id, reader);
    const decoding = reader.add(bytes.slice());
    if (decoding === undefined) return;
    reader.restart();
    const message = runToCompletion(decoding);
    if (message.kind !== "pushPull" || message.userState.length === 0) return;
    // A node that is its own seed gets its own state.
    if (message.states.every(({ node }) => node.name === this.#ownName)) return;
    this.queryClock =
      runToCompletion(decodePushPull(message.userState)).queryLTime;
  }
}
