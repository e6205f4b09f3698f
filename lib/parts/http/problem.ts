/**
 * HTTP errors as problem documents, whose `detail` tells the client how to correct its request.
 *
 * Source: RFC 9457. We send no `type`, which means that the status identifies the problem.
 */

import { type HttpResponse, json } from "./message.ts";

/** Names of the statuses that we send. Source: RFC 9110, section 15; RFC 6585. */
export const STATUS_TEXTS: Readonly<Record<number, string>> = {
  200: "OK",
  202: "Accepted",
  204: "No Content",
  301: "Moved Permanently",
  302: "Found",
  304: "Not Modified",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  406: "Not Acceptable",
  408: "Request Timeout",
  409: "Conflict",
  410: "Gone",
  413: "Content Too Large",
  415: "Unsupported Media Type",
  421: "Misdirected Request",
  422: "Unprocessable Content",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  505: "HTTP Version Not Supported",
};

/** An error that an endpoint throws, and that the client gets as its response. */
export class HttpProblem extends Error {
  override name = "Problem";

  /** @param detail tells the author of the request what is wrong, and how to correct it */
  constructor(
    readonly status: number,
    detail: string,
    readonly options: {
      readonly headers?: Readonly<Record<string, string>>;
      /** Further fields of the document. */
      readonly more?: Readonly<Record<string, unknown>>;
      readonly cause?: unknown;
    } = {},
  ) {
    super(detail, { cause: options.cause });
  }

  /** @param fields what the endpoint adds to all its problem documents, unless `more` has it */
  toResponse(fields: Readonly<Record<string, unknown>> = {}): HttpResponse {
    const { status, message: detail, options } = this;
    const title = STATUS_TEXTS[status] ?? "Error";
    return json(
      { title, status, detail, ...fields, ...options.more },
      {
        status,
        headers: {
          ...options.headers,
          "Content-Type": "application/problem+json",
        },
      },
    );
  }
}
