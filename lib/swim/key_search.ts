/**
 * Looks for a key that we share with a peer whose answer we cannot decrypt.
 *
 * If both sides of a network cut change the key, each encrypts with a key that the other lacks,
 * although both still have the old one. Not even the refusal of the other side can be read. So
 * we ping the peer with one key of our ring after the other:
 *
 *     unreadable answer ──▶ ping with the next key ──ack──▶ the errand again, with that key
 *                              ▲            │
 *                              └─unreadable─┴──no key or no time left──▶ the errand fails
 *
 * The search uses pings, because they change nothing at the peer. HashiCorp's agents always
 * answer with their primary key. They would merge a state that we sent in a shared key, and
 * then list members with which they cannot talk.
 *
 * `other_keys.ts` remembers the key that was found.
 */

import type { Ping } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import type { OutboundRequest, Stream } from "./stream.ts";

/** What a search needs of `Streams`. */
interface SearchStreams {
  open(outbound: OutboundRequest, deadlineMs: number): void;
  write(stream: Stream, message: Ping): void;
  end(stream: Stream): void;
}

/** Most keys that one search tries. Each costs a connection, and a ring rarely has three. */
const KEYS_TRIED_MAX = 8;

/**
 * Ends a stream whose answer could not be decrypted. Its errand is repeated if a shared key is
 * found before the deadline of the stream, and fails with `why` otherwise.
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
      return outbound.failed(stream, why);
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
        if (kind !== "ack") return tryNext();
        core.otherKeys.heard(target.address, pingStream.reader.otherKey);
        streams.open({ ...outbound, isLastTry: true }, deadlineMs);
      },
      failed: tryNext,
    }, deadlineMs);
  };
  tryNext();
}
