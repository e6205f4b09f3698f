/** What an entry of `checks` may say, and how its errors are reported. */

import assert from "node:assert/strict";
import {
  CHECKS_MAX,
  readCheck,
  readChecks,
} from "../../../lib/parts/checks/entry.ts";
import { rawCheck, specOf } from "./timeline.ts";

Deno.test("readCheck() fills in what operators expect", () => {
  assert.deepEqual(
    readCheck(rawCheck({ name: "web", http: "http://127.0.0.1:8080/health" })),
    {
      name: "web",
      service: undefined,
      target: {
        kind: "http",
        url: "http://127.0.0.1:8080/health",
        status: "200-299",
        text: undefined,
        headers: [],
        verifiesTls: true,
        caFile: undefined,
      },
      intervalMs: 10_000,
      timeoutMs: 5_000,
      rise: 2,
      fall: 3,
      startMs: 0,
    },
  );
  const { timeoutMs } = specOf({ name: "db", interval: "2s" });
  assert.equal(timeoutMs, 2_000, "a run ends before the next begins");
  assert.equal(specOf({ name: "db", fall: 100 }).fall, 100);
  const program = ["/usr/lib/nagios/plugins/check_disk", "-w", "10%"];
  for (const exec of ["df -h / | grep 9.%", program]) {
    const { target } = readCheck(rawCheck({ name: "disk", exec }));
    assert.deepEqual(target, { kind: "exec", command: exec });
  }
});

const INVALID_ENTRIES: readonly (readonly [Record<string, unknown>, string])[] =
  [
    [{ http: "http://a/" }, 'number 1: "name" is missing'],
    [{ name: "a b", tcp: "a:1" }, 'a b: "name" must be a string of at most 32'],
    [{ name: "more", tcp: "a:1" }, 'more: "more" is reserved'],
    [{ name: "a" }, 'a: it needs one of "http", "tcp", "exec" and "ttl"'],
    [{ name: "a", script: "x" }, 'did you mean "exec"?'],
    [{ name: "a", htp: "http://a/" }, 'did you mean "http"?'],
    [{ name: "a", tcp: "a:1", ttl: "9s" }, 'both "tcp" and "ttl"'],
    [{ name: "a", tcp: "a:1", intervall: "5s" }, 'did you mean "interval"?'],
    [{ name: "a", tcp: "a:1", retries: 3 }, '"retries" is called "fall" here'],
    [
      { name: "a", tcp: "a:1", status: 200 },
      'with "tcp" has no option "status"',
    ],
    [{ name: "a", ttl: "9s", rise: 2 }, 'with "ttl" has no option "rise"'],
    [{ name: "a", tcp: "a" }, '"tcp" must be HOST:PORT'],
    [{ name: "a", tcp: ":80" }, '"tcp" must be HOST:PORT'],
    [{ name: "a", http: "a/health" }, '"http" must be a URL'],
    [{ name: "a", http: "ftp://a/" }, '"http" must be a URL'],
    [{ name: "a", http: "http://u:p@a/" }, '"http" takes no password'],
    [{ name: "a", http: "http://a/", status: "2xx" }, '"status" must be a num'],
    [
      { name: "a", http: "http://a/", status: "299-200" },
      '"status" must be cod',
    ],
    [
      { name: "a", http: "http://a/", status: 20 },
      '"status" must be codes from',
    ],
    [
      { name: "a", http: "http://a/", status: "600,700" },
      '"status" must be cod',
    ],
    [
      { name: "a", http: "http://a/", headers: new Map([["a", "b\r\nc: d"]]) },
      '"headers" cannot have "a"',
    ],
    [{ name: "a", tcp: "a:1", interval: "100ms" }, 'be at least "1s"'],
    [{ name: "a", tcp: "a:1", interval: 5 }, 'a duration, such as "30s"'],
    [{ name: "a", tcp: "a:1", timeout: "0s" }, 'be at least "1ms"'],
    [{ name: "a", tcp: "a:1", fall: 0 }, '"fall" must be a whole number'],
    [{ name: "a", tcp: "a:1", fall: 101 }, "from 1 to 100"],
    [{ name: "a", tcp: "a:1", rise: 1.5 }, '"rise" must be a'],
    [{ name: "a", tcp: "a:1", timeout: "600h" }, "at most 596h"],
    [{ name: "a", ttl: "999ms" }, 'be at least "1s"'],
    [{ name: "a", tcp: "a:0" }, '"tcp" must be HOST:PORT'],
    [{ name: "a", http: "http://a:0/" }, "the port 0"],
    [{ name: "a", http: "http://u@a/" }, "no password"],
    [{ name: "a", http: "http://:p@a/" }, "no password"],
    [{ name: "", tcp: "a:1" }, "number 1: "],
    [{ name: "a", exec: [] }, '"exec" must be a command line, or a list'],
    [{ name: "a", exec: " " }, '"exec" must be a command line, or a list'],
    [{ name: "a", tcp: "a:1", service: "a b" }, '"service" must be the NAME'],
  ];

Deno.test("readCheck() says what is wrong, and what would be right", () => {
  for (const [fields, text] of INVALID_ENTRIES) {
    assert.throws(
      () => readCheck(rawCheck(fields)),
      (error: Error) =>
        error instanceof SyntaxError && error.message.includes(text) ||
        assert.fail(`${error.message}, not ${text}`),
    );
  }
});

Deno.test("readCheck() compares a check with those before it", () => {
  const again = rawCheck({ name: "web", tcp: "a:1" });
  const errors: Error[] = [];
  assert.equal(readChecks([again, again], (e) => errors.push(e)).length, 1);
  assert.match(errors.join(), /two checks have this name/);
  const many = Array.from({ length: CHECKS_MAX }, () => specOf({ name: "x" }));
  assert.throws(() => readCheck(again, many), /at most 64 checks/);
});
