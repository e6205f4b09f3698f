/** Fuzz targets for request heads from unauthenticated clients on the HTTP port. */

import assert from "node:assert/strict";
import { refuseForeignPages } from "../../lib/parts/http/browser_guard.ts";
import { parseHead } from "../../lib/parts/http/head.ts";
import { HttpProblem } from "../../lib/parts/http/problem.ts";
import { utf8Bytes, utf8Text } from "../../lib/kit/bytes.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import type { FuzzTarget } from "./target.ts";

const HOSTS = new Set(["localhost"]);
const PEER = { from: "10.0.0.1:1", source: "10.0.0.1" };

export const HTTP_TARGETS: readonly FuzzTarget[] = [
  {
    name: "http/parseHead and refuseForeignPages",
    seeds: () =>
      [
        "GET /v1/members?role=web HTTP/1.1\r\nHost: localhost:7380\r\nAccept: */*",
        "POST http://[::1]:80/v1/events HTTP/1.1\r\nHost: x\r\nContent-Length: 12",
        "GET /ui/ HTTP/1.1\r\nHost: 10.0.0.1\r\nOrigin: http://10.0.0.1\r\nA:  b\t ",
        "GET /healthz HTTP/1.0\r\nConnection: keep-alive",
      ].map(utf8Bytes),
    run(bytes) {
      try {
        const head = parseHead(utf8Text(bytes));
        assert.match(head.target, /^\/[^\s\p{Cc}]*$/u);
        for (const [name, value] of head.headers) {
          assert.match(name, /^[^\s:A-Z]+$/);
          assert.equal(value, value.trimStart());
        }
        refuseForeignPages({
          ...head,
          peer: PEER,
          body: () => Promise.reject(new Error("No body")),
          onGone: () => {},
        }, HOSTS);
      } catch (error) {
        if (!(error instanceof HttpProblem)) throw error;
        throw new WireError("badValue", error.message);
      }
    },
  },
];
