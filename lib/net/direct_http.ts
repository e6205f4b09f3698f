/**
 * A small HTTP client for the direct requests of `http_request.ts`, which says why `fetch`
 * cannot make them. It sends one GET request on a connection of its own.
 *
 * It is not meant for long responses, because it parses all bytes again after each read.
 *
 * Source: RFC 9112 for the response format.
 */

import { concatBytes, EMPTY_BYTES, utf8Bytes } from "../kit/bytes.ts";
import type { Conn } from "../platform/contract.ts";
import { closeQuietly, writeAll } from "../system/io.ts";
import { connectHost } from "./connect_host.ts";
import type { HttpGetResponse, HttpOptions } from "./http_options.ts";
import { relayed } from "./relay.ts";
import { connectTls } from "./tls_client.ts";

/** Matches the final status line and its headers, after any informational (1xx) responses. */
const HEAD =
  /^(?:HTTP\/1\.\d 1.*\r?\n(?:.+\r?\n)*\r?\n)*HTTP\/1\.\d ([2-9]\d\d.*)\r?\n((?:.+\r?\n)*)\r?\n/;
/** Matches a final status code. */
const STATUS = /^HTTP\/1\.\d [2-9]\d\d/m;
const LATIN_1 = new TextDecoder("latin1");

/**
 * Sends one GET request, reads the response, and closes the connection.
 *
 * @throws {Error} if no response arrives, or the signal is aborted
 */
export async function requestDirectly(
  url: URL,
  options: HttpOptions,
): Promise<HttpGetResponse> {
  const { signal } = options;
  const headers = new Map([
    ["host", url.host],
    ["accept", "*/*"],
    ...(options.headers ?? [])
      .map(([name, value]) => [name.toLowerCase(), value] as const),
    ["connection", "close"],
  ]);
  const conn = await connect(url, options);
  const close = (): void => closeQuietly(conn);
  signal.addEventListener("abort", close);
  try {
    signal.throwIfAborted();
    // A server that does not read the request may have answered and closed already.
    const failure = await writeAll(conn, requestFor(url, headers))
      .then(() => undefined, (error: Error) => error);
    return await readResponse(conn, options).catch((error) => {
      throw failure ?? error;
    });
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

function requestFor(
  url: URL,
  headers: ReadonlyMap<string, string>,
): Uint8Array {
  const lines = [...headers].map(([name, value]) => `${name}: ${value}`);
  const path = url.pathname + url.search;
  return utf8Bytes([`GET ${path} HTTP/1.1`, ...lines, "", ""].join("\r\n"));
}

function connect(
  url: URL,
  { signal, headers, ca, direct }: HttpOptions,
): Promise<Conn> {
  const isTls = url.protocol === "https:";
  const host = withoutBrackets(url.hostname);
  const port = Number(url.port) || (isTls ? 443 : 80);
  const dial = () => connectHost({ host, port }, signal);
  if (!isTls) return dial();
  // The certificate must match the Host header, if the caller has set one.
  const given = headers?.find(([name]) => /^host$/i.test(name))?.[1];
  const name = given === undefined
    ? host
    : withoutBrackets(given.replace(/:\d+$/, ""));
  return connectTls(
    { host, port, name, ca, verifies: direct?.verifiesTls },
    async () => await relayed(await dial(), signal),
    signal,
  );
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}

/** Reads until the response is complete, the connection ends, or `bytesMax` is reached. */
async function readResponse(
  conn: Conn,
  { signal, bytesMax }: HttpOptions,
): Promise<HttpGetResponse> {
  const buffer = new Uint8Array(16_384);
  let bytes = EMPTY_BYTES;
  while (true) {
    let count: number;
    try {
      count = await conn.read(buffer).catch(endWithoutNotice) ?? 0;
    } catch (error) {
      // A server that answers without reading the request ends with a reset, as scripts behind
      // inetd do. So a reset counts as a close, and ends a body that has no stated length.
      if (signal.aborted || !STATUS.test(LATIN_1.decode(bytes))) throw error;
      return parseResponse(bytes, "closed") as HttpGetResponse;
    }
    // Our own close may look like the end of the answer.
    signal.throwIfAborted();
    bytes = concatBytes([bytes, buffer.subarray(0, count)])
      .subarray(0, bytesMax);
    const input = count === 0
      ? "closed"
      : bytes.length === bytesMax
      ? "full"
      : "open";
    const answer = parseResponse(bytes, input);
    if (answer !== undefined) return answer;
  }
}

/**
 * Many servers close a connection without the `close_notify` of TLS, such as Python's. Like
 * curl, we treat that as a normal end.
 */
function endWithoutNotice(error: Error): null {
  if (error.name === "UnexpectedEof") return null;
  throw error;
}

/**
 * Parses the bytes received so far.
 *
 * @param input whether more bytes may follow, the server has closed or reset the connection, or
 * our limit is reached
 * @returns `undefined` if more bytes are needed; if none can follow, the incomplete response
 */
function parseResponse(
  bytes: Uint8Array,
  input: "open" | "closed" | "full",
): HttpGetResponse | undefined {
  const isEnd = input !== "open";
  const text = LATIN_1.decode(bytes) + (isEnd ? "\r\n\r\n" : "");
  const [head, statusText = "", lines = ""] = HEAD.exec(text) ?? [];
  if (head === undefined) {
    const [line = "", next] = text.split(/\r?\n/, 2);
    const isHttp = next === undefined || /^HTTP\/1\.\d \d{3}/.test(line);
    if (isHttp && !isEnd) return undefined;
    throw new Error(
      line === ""
        ? "The server closed the connection without an answer"
        : `The answer is not HTTP: ${line.slice(0, 100)}`,
    );
  }
  const headers = new Map(
    Array.from(
      lines.matchAll(/^([^:\n]+):(.*)$/gm),
      ([, name = "", value = ""]) => [name.toLowerCase(), value.trim()],
    ),
  );
  const status = Number(statusText.slice(0, 3));
  const length = status === 204 || status === 304
    ? 0
    : Number(headers.get("content-length") ?? Infinity);
  const rest = bytes.subarray(head.length, head.length + length);
  const [body, isBodyWhole] =
    /chunked/i.test(headers.get("transfer-encoding") ?? "")
      ? joinChunks(bytes, text, head.length)
      : [
        rest,
        length === Infinity ? input === "closed" : rest.length === length,
      ];
  // Scripts behind netcat often close after their last header line, and curl accepts that.
  const isHeadWhole = head.length <= bytes.length ||
    input === "closed" && text[bytes.length - 1] === "\n";
  const isWhole = isBodyWhole && isHeadWhole;
  if (!isWhole && !isEnd) return undefined;
  return {
    status,
    statusText: statusText.trim(),
    location: headers.get("location"),
    body,
    end: isWhole ? "whole" : input === "full" ? "tooLong" : "brokenOff",
  };
}

/** Decodes the chunks received so far, and reports whether the final chunk was among them. */
function joinChunks(
  bytes: Uint8Array,
  text: string,
  start: number,
): [body: Uint8Array, isWhole: boolean] {
  const parts: Uint8Array[] = [];
  const head = /(?:\r?\n)?([\da-f]+).*\r?\n/iy;
  head.lastIndex = start;
  while (true) {
    const size = parseInt(head.exec(text)?.[1] ?? "", 16);
    if (!(size > 0)) return [concatBytes(parts), size === 0];
    const from = head.lastIndex;
    head.lastIndex = from + size;
    parts.push(bytes.subarray(from, head.lastIndex));
  }
}
