/**
 * Reads the head of an HTTP/1 request: the request line and the headers.
 *
 * Strict, because no useful client needs tolerance, and servers in front of us that
 * understand a malformed head differently could be deceived. Source: RFC 9112.
 */

import { Problem } from "./problem.ts";

export interface RequestHead {
  readonly method: string;
  /** Path and query as sent; `*` in `OPTIONS *`. */
  readonly target: string;
  readonly headers: ReadonlyMap<string, string>;
  /** Whether the client speaks HTTP/1.1, and so understands chunks. */
  readonly isHttp11: boolean;
  /** Length of the body, bytes; `undefined` if it comes in chunks. */
  readonly bodyLength: number | undefined;
  /** Whether the client keeps the connection for further requests. */
  readonly isKeepAlive: boolean;
}

const REQUEST_LINE = /^([A-Z]{1,32}) ([^\s\p{Cc}]+) HTTP\/(\d)\.(\d)$/u;
/**
 * A name, and a value without the control characters of ASCII. All bytes above ASCII are
 * allowed (RFC 9110, section 5.5), as in a cookie in UTF-8. No character may fit two parts of
 * the expression: thousands of spaces could otherwise be divided in millions of ways.
 */
const HEADER = /^([!#$%&'*+.^`|~\w\-]+):([\t -~\x80-\uffff]*)$/;
/** `http://host` in front of a path, as proxies send it. */
const ABSOLUTE = /^https?:\/\/([^/?#]*)/i;
/** These may not be repeated. */
const SINGLE = ["content-length", "host", "transfer-encoding"];

/**
 * @param text everything before the empty line, one character for each byte
 * @throws {Problem} if it is malformed; the connection is then useless
 */
export function parseHead(text: string): RequestHead {
  const lines = text.split("\r\n");
  const [, method = "", sentTarget = "", major, minor] =
    REQUEST_LINE.exec(lines[0] ?? "") ?? [];
  if (method === "") throw new Problem(400, "The request line is malformed");
  if (major !== "1") {
    throw new Problem(505, "Only HTTP/1.1 and HTTP/1.0 are spoken here");
  }
  const headers = readHeaders(lines);
  const isHttp11 = minor !== "0";
  const absolute = ABSOLUTE.exec(sentTarget);
  const path = sentTarget.slice(absolute?.[0].length ?? 0);
  // A proxy may leave the path out. Source: RFC 9112, section 3.2.2.
  const target = absolute === null || path.startsWith("/") ? path : `/${path}`;
  if (absolute !== null) headers.set("host", absolute[1] as string);
  const isForAll = method === "OPTIONS" && target === "*";
  if (!target.startsWith("/") && !isForAll) {
    throw new Problem(400, "The path of a request must begin with '/'");
  }
  if (isHttp11 && !headers.has("host")) {
    throw new Problem(400, "The header Host is missing");
  }
  const connection = headers.get("connection")?.toLowerCase() ?? "";
  return {
    method,
    target,
    headers,
    isHttp11,
    bodyLength: bodyLengthOf(headers),
    isKeepAlive: isHttp11
      ? !connection.includes("close")
      // Such a client should not know chunks. Source: RFC 9112, section 6.1.
      : connection.includes("keep-alive") && !headers.has("transfer-encoding"),
  };
}

function readHeaders(lines: readonly string[]): Map<string, string> {
  const headers = new Map<string, string>();
  for (let i = 1; i < lines.length; i++) {
    const [, sentName, value = ""] = HEADER.exec(lines[i] as string) ?? [];
    if (sentName === undefined) {
      throw new Problem(400, `Line ${i + 1} of the headers is malformed`);
    }
    const name = sentName.toLowerCase();
    const before = headers.get(name);
    if (before !== undefined && SINGLE.includes(name)) {
      throw new Problem(400, `The header ${sentName} is repeated`);
    }
    const trimmed = value.trim();
    headers.set(name, before === undefined ? trimmed : `${before}, ${trimmed}`);
  }
  return headers;
}

function bodyLengthOf(
  headers: ReadonlyMap<string, string>,
): number | undefined {
  const length = headers.get("content-length");
  const coding = headers.get("transfer-encoding");
  if (coding !== undefined) {
    if (length !== undefined) {
      throw new Problem(400, "A body has either a length or chunks, not both");
    }
    if (coding.toLowerCase() === "chunked") return undefined;
    throw new Problem(501, "The only transfer encoding known here is chunked");
  }
  if (length === undefined) return 0;
  if (!/^\d{1,15}$/.test(length)) {
    throw new Problem(400, "Content-Length must be a number of bytes");
  }
  return Number(length);
}
