/**
 * Looks for a key that we share with a peer whose answer we cannot decrypt.
 *
 * If both sides of a network partition change the primary key, each encrypts with a key that the
 * other lacks, although both still have the old one. We cannot even read the error that the peer
 * returns. So we ping the peer with each key of our keyring in turn:
 *
 *     unreadable answer ──▶ ping with the next key ──ack──▶ repeat the request with that key
 *                              ▲            │
 *                              └─unreadable─┴──no key or no time left──▶ the request fails
 *
 * The search uses pings, because they change nothing at the peer. HashiCorp's agents always
 * answer with their primary key. They would merge a state that we sent in a shared key, and
 * then list members with which they cannot talk.
 *
 * `other_keys.ts` remembers the key that was found.
 */

import type { Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { OutboundRequest, Stream } from "./stream.ts";

/** What a search needs of `Streams`. */
interface SearchStreams {
  open(outbound: OutboundRequest, deadlineMs: number): void;
  write(stream: Stream, message: Ping): void;
  end(stream: Stream): void;
}

/**
 * Maximum number of keys that one search tries. Each costs a connection, and a keyring rarely has
 * three keys.
 */
const KEYS_TRIED_MAX = 8;

/**
 * Ends a stream whose answer could not be decrypted, and starts the search. The request is repeated
 * if a shared key is found before the stream's deadline, and fails with `why` otherwise.
 */
export function startKeySearch(
  core: SwimCore,
  streams: SearchStreams,
  { stream, outbound, why }: {
    stream: Stream;
    outbound: OutboundRequest;
    why: string;
  },
): void {
  const { target } = outbound;
  const deadlineMs = stream.timer.atMs;
  const { keyring } = core.codecConfig;
  const refused = stream.key ?? keyring?.primary;
  const untried = (keyring?.keys() ?? []).filter((key) => key !== refused)
    .slice(0, KEYS_TRIED_MAX);
  streams.end(stream);

  const tryNext = (): void => {
    const key = untried.shift();
    if (key === undefined || core.nowMs >= deadlineMs) {
      outbound.failed(stream, why);
      return;
    }
    streams.open({
      target,
      key,
      isLastTry: true,
      onDial: () => {},
      begin: (pingStream) =>
        streams.write(pingStream, core.pingTo("", core.acks.nextSeqNo())),
      answered: (pingStream, { kind }) => {
        streams.end(pingStream);
        if (kind !== "ack") {
          tryNext();
          return;
        }
        core.otherKeys.recordKey(target.address, pingStream.reader.otherKey);
        streams.open({ ...outbound, isLastTry: true }, deadlineMs);
      },
      failed: tryNext,
    }, deadlineMs);
  };
  tryNext();
}
