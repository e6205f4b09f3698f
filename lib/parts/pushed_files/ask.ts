/**
 * Asks another member at its port of files: one connection for each request. An abort of
 * the signal closes it, which counts as no answer.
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
import { decodePushedTable, type PushedVersion } from "./pushed_table.ts";
import type { PartialFile } from "./store.ts";

const CONNECT_MS_MAX = 3_000;

/**
 * Appends the rest of a file from a member.
 *
 * @returns `wrong` if the member has another file under this digest
 * @throws {Error} the system's if the file cannot be written
 */
export async function askForFile(
  from: HostPort,
  sha256: string,
  into: PartialFile,
  sealer: FrameSealer,
  signal: AbortSignal,
): Promise<"whole" | "unfinished" | "wrong"> {
  const request = { kind: "send", sha256, offset: into.offset } as const;
  const { answer, conn } = await ask(from, request, sealer, signal);
  using _ = conn;
  if (answer?.kind !== "here") return "unfinished";
  if (answer.size !== into.size) return "wrong";
  while (into.offset < into.size) {
    const part = await conn?.read().catch(() => undefined);
    if (part === undefined) return "unfinished";
    if (part.length === 0 || part.length > into.size - into.offset) {
      return "wrong";
    }
    await into.append(part);
  }
  return "whole";
}

/** Lets a member fetch a file from us. @returns whether it has it now */
export async function askToTake(
  to: HostPort,
  file: Omit<Extract<FileRequest, { kind: "take" }>, "kind">,
  sealer: FrameSealer,
  signal: AbortSignal,
): Promise<boolean> {
  const request = { kind: "take", ...file } as const;
  const { answer, conn } = await ask(
    to,
    request,
    sealer,
    signal,
    INVITED_MS_MAX,
  );
  conn?.close();
  return answer?.kind === "taken";
}

/** Asks for a member's table of configs; `undefined` if it does not answer. */
export async function askForPushedTable(
  from: HostPort,
  sealer: FrameSealer,
  signal: AbortSignal,
): Promise<PushedVersion[] | undefined> {
  const { answer, conn } = await ask(from, { kind: "configs" }, sealer, signal);
  conn?.close();
  return answer?.kind === "configs"
    ? decodePushedTable(answer.text)
    : undefined;
}

/** @returns the answer, and the connection with what follows; neither if that fails */
async function ask(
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
    conn.session = session;
    return { answer: decodeAnswer(await conn.read(limitMs)), conn };
  } catch {
    conn?.close();
    return {};
  }
}
