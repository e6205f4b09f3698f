/**
 * Requests and responses as endpoints see them. We do not use the web's `Request` and `Response`:
 * our responses can be written with one system call, and our streams need no queue.
 */

import type { OtherUser } from "../../access/permissions.ts";

/** Where a request comes from. */
export interface HttpPeer {
  /** `ip:port`, or `unix:///path` for a Unix socket. */
  readonly from: string;
  /** The source whose limits the request shares; see `kit/source.ts`. Empty for a Unix socket. */
  readonly source: string;
  /** Present for a loopback client that is neither root nor the agent's user. */
  readonly otherUser?: OtherUser | undefined;
}

export interface HttpRequest {
  /** The method as sent, such as `GET`. */
  readonly method: string;
  /** The path and query as sent, such as `/v1/members?status=alive`. */
  readonly target: string;
  /** The headers by lower-case name. The values of a repeated header are joined with `, `. */
  readonly headers: ReadonlyMap<string, string>;
  readonly peer: HttpPeer;
  /**
   * Reads the body. Call it at most once, and before the response starts.
   *
   * @throws {Problem} if the body is too long or malformed
   * @throws {Error} if the client disconnects meanwhile
   */
  body(): Promise<Uint8Array>;
  /** Calls the listener once if the client disconnects before its response ends. */
  onGone(listener: () => void): void;
}

/** A body in consecutive segments. Many responses may share a segment, so never modify it. */
export type BodySegments = readonly Uint8Array[];

/** The body of a response whose length is not known in advance. */
export interface ByteStream {
  /**
   * Waits for the next bytes, and returns `undefined` at the end. It is called only after the
   * previous bytes have been written, so a slow reader never fills our memory.
   */
  read(): Promise<Uint8Array | BodySegments | undefined>;
  /** Ends a pending `read`. It is called, maybe twice, at the end or when the client has gone. */
  close(): void;
}

export interface HttpResponse {
  /** The default is 200. */
  readonly status?: number;
  /** If the body is not empty, `Content-Type` defaults to JSON. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array | BodySegments | ByteStream;
}

export function isByteStream(body: HttpResponse["body"]): body is ByteStream {
  return typeof body === "object" && "read" in body;
}

/** Returns a response with a JSON body. */
export function json(
  value: unknown,
  more: Omit<HttpResponse, "body"> = {},
): HttpResponse {
  return { ...more, body: `${JSON.stringify(value)}\n` };
}
