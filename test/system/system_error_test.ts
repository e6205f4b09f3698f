import assert from "node:assert/strict";
import {
  fileErrorText,
  isPassingError,
  isShortage,
  isSystemError,
  refusalText,
  systemErrorText,
} from "../../lib/system/system_error.ts";

Deno.test({
  name: "a refusal by the runtime says what a user can do",
  permissions: { read: true, write: false },
  fn() {
    const texts = ["/dev/stdin", "/tmp/x"].map((path) => {
      try {
        Deno.openSync(path, { read: true, write: path === "/tmp/x" }).close();
        return [];
      } catch (error) {
        return [systemErrorText(error), fileErrorText("open", path, error)];
      }
    });
    const special =
      "this program cannot open files in /dev (also /dev/shm), /proc and /sys. Use a file elsewhere";
    const lost = "this program has dropped the required permission. Restart it";
    assert.deepEqual(texts, [
      [special, `open /dev/stdin: ${special}`],
      [lost, `open /tmp/x: ${lost}`],
    ]);
  },
});

Deno.test("on Windows, a refusal is about network paths", () => {
  const error = new Error('Requires all access to "//host/share/a.json"');
  assert.match(refusalText(error, true), /cannot open network paths/);
});

Deno.test("systemErrorText() keeps other messages", () => {
  assert.equal(systemErrorText(new Error("No way")), "No way");
  assert.equal(systemErrorText("text"), "text");
});

Deno.test("systemErrorText() takes Go's words from the code, in any language", () => {
  const textOf = (message: string, code?: string): string =>
    systemErrorText(Object.assign(new Error(message), { code }));
  assert.equal(
    textOf("Keine Verbindung. (os error 10061)", "ECONNREFUSED"),
    "connection refused",
  );
  assert.equal(
    textOf("Can't assign requested address (os error 49)", "EADDRNOTAVAIL"),
    "cannot assign requested address",
  );
  assert.equal(textOf("Not ready. (os error 21)"), "not ready");
  // Our own errors take over the code of their cause, and keep their message.
  assert.equal(textOf("Failed to join", "ECONNREFUSED"), "Failed to join");
});

Deno.test("an error without a code is known by its number", {
  ignore: Deno.build.os === "windows",
}, () => {
  // The messages of Deno 2.9 on Linux.
  const [stale, quota, files, other] = [
    "Stale file handle (os error 116)",
    "Disk quota exceeded (os error 122)",
    "Too many open files in system (os error 23)",
    "Bad message (os error 74)",
  ].map((text) => new Error(`${text}: readfile '/a (os error 116)'`));
  assert.ok(isSystemError(quota, "EDQUOT") && isShortage(files));
  assert.deepEqual(
    [stale, quota, files, other, undefined].map(isPassingError),
    [true, false, true, false, false],
  );
});
