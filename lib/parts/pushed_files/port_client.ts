/**
 * The client side of the file port, at which members fetch files from each other. Each request has
 * its own connection. Aborting the signal closes the connection, and counts as no answer.
 */

import {
  decodeAnswer,
  encodeRequest,
  type FileAnswer,
  type FileRequest,
  type FrameSealer,
  SESSION_BYTES,
} from "./frames.ts";
import { INVITED_MS_MAX } from "./spread.ts";
import type { HostPort } from "../../kit/address.ts";
import { connectTcp } from "../../net/connect.ts";
import { FrameConn } from "./frame_conn.ts";
import {
  decodePushedTable,
  lastEntryIn,
  type PeerTable,
} from "./pushed_table.ts";
import type { PartialFile } from "./store.ts";

/** Timeout for connecting to another member, ms. */
const CONNECT_MS_MAX = 3_000;
/** The longest wait for an invited member, ms. The largest file takes 45 minutes at 6 KiB/s. */
const TAKE_MS_MAX = 3_600_000;
/** How many times per timeout period an invitation polls whether the file is being sent. */
const POLLS_PER_TIMEOUT = 30;

/**
 * Downloads the missing end of a file from a member, and appends it to `into`. The caller checks
 * the digest.
 *
 * @returns `whole` if all bytes have arrived; `missing` if the member does not have the file;
 *   `unfinished` if it refused otherwise, or the connection broke; `wrong` if the member's data
 *   does not fit the size of the file
 * @throws {Error} a system error if the file cannot be written
 */
export async function downloadFile(
  from: HostPort,
  sha256: string,
  into: PartialFile,
  sealer: FrameSealer,
  signal: AbortSignal,
): Promise<"whole" | "missing" | "unfinished" | "wrong"> {
  const request = { kind: "send", sha256, offset: into.offset } as const;
  const { answer, conn } = await sendRequest(from, request, sealer, signal);
  using _ = conn;
  if (answer?.kind === "no" && answer.isMissing) return "missing";
  if (answer?.kind !== "here") return "unfinished";
  if (answer.size !== into.size) return "wrong";
  while (into.offset < into.size) {
    const chunk = await conn?.read().catch(() => undefined);
    if (chunk === undefined) return "unfinished";
    if (chunk.length === 0 || chunk.length > into.size - into.offset) {
      return "wrong";
    }
    await into.append(chunk);
  }
  return "whole";
}

/**
 * Invites a member to fetch a file from us, and waits until it has done so. That can take long on a
 * slow link, so `quietMs` limits only the time in which we are not sending the file.
 *
 * @returns whether the member now has the file
 */
export async function inviteToFetch(
  to: HostPort,
  file: Omit<Extract<FileRequest, { kind: "take" }>, "kind">,
  sealer: FrameSealer,
  signal: AbortSignal,
  { isSending, quietMs = INVITED_MS_MAX }: {
    isSending(): boolean;
    readonly quietMs?: number;
  },
): Promise<boolean> {
  const quiet = new AbortController();
  // Polls are counted instead of time, so that a stall of this process counts as one poll.
  let quietPolls = 0;
  const watch = setInterval(() => {
    quietPolls = isSending() ? 0 : quietPolls + 1;
    if (quietPolls >= POLLS_PER_TIMEOUT) quiet.abort();
  }, quietMs / POLLS_PER_TIMEOUT);
  const { answer, conn } = await sendRequest(
    to,
    { kind: "take", ...file },
    sealer,
    AbortSignal.any([signal, quiet.signal]),
    TAKE_MS_MAX,
  );
  clearInterval(watch);
  conn?.close();
  return answer?.kind === "taken";
}

/** Asks a member which version of each config it has. Returns `undefined` if it does not answer. */
export async function fetchPushedTable(
  from: HostPort,
  sealer: FrameSealer,
  signal: AbortSignal,
): Promise<Omit<PeerTable, "from"> | undefined> {
  const { answer, conn } = await sendRequest(
    from,
    { kind: "configs" },
    sealer,
    signal,
  );
  conn?.close();
  if (answer?.kind !== "configs") return undefined;
  return {
    versions: decodePushedTable(answer.text),
    used: Object(lastEntryIn(answer.text).used),
  };
}

/**
 * Connects, sends a request, and reads the first frame of the answer.
 *
 * @param limitMs timeout for that frame
 * @returns the answer and the open connection, which the caller must close; neither after any error
 */
async function sendRequest(
  to: HostPort,
  request: FileRequest,
  sealer: FrameSealer,
  signal: AbortSignal,
  limitMs?: number,
): Promise<{ readonly answer?: FileAnswer; readonly conn?: FrameConn }> {
  let conn: FrameConn | undefined;
  try {
    const tcp = await connectTcp([to], { timeoutMs: CONNECT_MS_MAX });
    conn = new FrameConn(tcp, sealer, signal);
    const session = crypto.getRandomValues(new Uint8Array(SESSION_BYTES));
    await conn.write(encodeRequest(request, session));
    conn.setSession(session);
    return { answer: decodeAnswer(await conn.read(limitMs)), conn };
  } catch {
    conn?.close();
    return {};
  }
}
