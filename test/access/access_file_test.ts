import assert from "node:assert/strict";
import { fc, VALID_TEXT } from "../properties.ts";
import {
  decodeTokens,
  encodeTokens,
  readTokensFile,
  timeText,
  writeTokensFile,
} from "../../lib/access/access_file.ts";
import { utf8Text } from "../../lib/kit/bytes.ts";
import { tempFolder } from "../tools/folder.ts";

const HASH = "ab".repeat(32);

Deno.test("decodeTokens() reads what encodeTokens() wrote", async () => {
  const entry = fc.record(
    {
      name: fc.stringMatching(/^[a-z][\w.-]{0,63}$/),
      digest: fc.uint8Array({ minLength: 32, maxLength: 32 }),
      allow: fc.array(fc.oneof(
        fc.constantFrom("read", "tags:*"),
        VALID_TEXT.map((name) => `event:<${name}>`),
      )),
      expiresMs: fc.oneof(
        fc.constant(Infinity),
        fc.integer({ min: 0, max: 4e9 }).map((seconds) => seconds * 1_000),
      ),
    },
    { noNullPrototype: true },
  );
  const entries = fc.uniqueArray(entry, {
    selector: ({ name }) => name === "anonymous" ? "a" : name,
  });
  await fc.assert(fc.property(entries, (given) => {
    const valid = given.filter(({ name }) =>
      name !== "rpc_auth" && name !== "anonymous"
    );
    assert.deepEqual(decodeTokens(utf8Text(encodeTokens(valid))), valid);
  }));
  const anonymous = {
    name: "anonymous",
    digest: undefined,
    allow: ["read"],
    expiresMs: Infinity,
  };
  assert.deepEqual(decodeTokens(utf8Text(encodeTokens([anonymous]))), [
    anonymous,
  ]);
});

Deno.test("decodeTokens() says which token is wrong, and why", () => {
  const token = { name: "ci", sha256: HASH, allow: ["read"] };
  const cases: [contents: unknown, message: RegExp][] = [
    [token, /not a list of tokens/],
    [[{ ...token, expire: "" }], /did you mean 'expires'/],
    [[{ ...token, sha256: "ab" }], /'sha256' must be the hash/],
    [
      [{ ...token, expires: "2027-13-01T00:00:00Z" }],
      /must be a time of RFC 3339/,
    ],
    [["x"], /^token 1: not an object/],
    [[token, {}], /^token 2: 'name' is missing/],
    [[{ ...token, name: "-" }], /the name "-" must have/],
    [[{ ...token, name: "rpc_auth" }], /and not be rpc_auth/],
    [[{ name: "ci", allow: [] }], /'sha256' must be the hash/],
    [[{ ...token, name: "anonymous" }], /so it has no 'sha256'/],
    [[{ name: "ci", sha256: HASH }], /'allow' must be a list/],
    [[{ ...token, allow: "read" }], /'allow' must be a list/],
    [[{ ...token, allow: [1] }], /not a string/],
    [[{ ...token, allow: ["event"] }], /needs a name/],
    [
      [{ ...token, expires: "2027-02-30T00:00:00Z" }],
      /must be a time of RFC 3339/,
    ],
    [[{ ...token, expires: 5 }], /must be a time of RFC 3339/],
    [[token, { ...token, name: "b" }], /^token 2: (ab)+ appears twice/],
    [[token, { ...token, sha256: "cd".repeat(32) }], /ci appears twice/],
    [Array(1_001).fill(token), /1001 tokens, at most 1000/],
  ];
  for (const [contents, message] of cases) {
    const text = JSON.stringify(contents);
    assert.throws(() => decodeTokens(text), {
      name: "TextSyntaxError",
      message,
    });
  }
  assert.throws(() => decodeTokens("[{"), SyntaxError);
});

Deno.test("decodeTokens() says where the error is", () => {
  const entry = `"name": "ci",\n "sha256": "${HASH}"`;
  for (
    const [text, line, column] of [
      [`[{${entry},\n  "allow": ["read", "event"]}]`, 3, 3],
      [`[{${entry},\n "allow": [],\n "expires": 5}]`, 4, 2],
      [`[\n{${entry}}]`, 2, 1],
      // The last one would count.
      [`[{${entry},\n"allow": ["read"],\n"allow": ["admin"]}]`, 4, 1],
    ] as const
  ) {
    assert.throws(() => decodeTokens(text), { line, column }, text);
  }
});

Deno.test("decodeTokens() reads every time of RFC 3339, and no impossible one", () => {
  const read = (expires: string) =>
    decodeTokens(JSON.stringify([{ name: "anonymous", allow: [], expires }]))[0]
      ?.expiresMs;
  for (
    const time of [
      "31T00:00:00+00:00",
      "31T05:30:00+05:30",
      "30T16:00:00-08:00",
      "31T00:00:00.000Z",
      "31T00:00:00.000000000001-00:00",
      "31t00:00:00z",
      "31 00:00:00+00:00",
    ]
  ) {
    assert.equal(read(`2027-01-${time}`), Date.UTC(2027, 0, 31), time);
  }
  assert.equal(read("1970-01-01T00:00:01.25Z"), 1_250);
  assert.equal(read("2016-12-31T23:59:60Z"), Date.UTC(2017, 0));
  assert.equal(read("2016-12-31T15:59:60.5-08:00"), Date.UTC(2017, 0) + 500);
  for (
    const time of ["9999-12-31T23:59:59-08:00", "0000-01-01T00:00:00+01:00"]
  ) {
    // `serf token` must be able to write it back.
    const expiresMs = read(time) ?? assert.fail();
    assert.equal(read(timeText(expiresMs)), expiresMs, time);
  }
  for (
    const time of [
      "2027-02-30T00:00:00+01:00",
      "2027-02-29T00:00:00.000Z",
      "2027-01-31T24:00:00Z",
      "2027-01-31T12:00:60Z",
      "2027-01-31T23:59:61Z",
      "2027-01-31T00:00:00.Z",
      "2027-01-31T00:00:00+24:00",
      "2027-01-31T00:00:00+25:00",
      "2027-01-31T00:00:00",
      "+010000-01-01T00:00:00+05:00",
    ]
  ) {
    assert.throws(() => read(time), /'expires' must be/, time);
  }
});

const ENTRY = {
  name: "ci",
  digest: Uint8Array.fromHex(HASH),
  allow: ["read"],
  expiresMs: Infinity,
};

Deno.test("readTokensFile() refuses a file that is too large, or of a newer format", async () => {
  using folder = tempFolder({
    full: "[]".padEnd(1_048_576),
    large: "[]".padEnd(1_048_577),
    newer: '{"format": 2, "serf": "9.0.0"}',
  });
  assert.deepEqual(await readTokensFile(folder.at("full")), []);
  await assert.rejects(readTokensFile(folder.at("large")), /Failed to read/);
  await assert.rejects(readTokensFile(folder.at("newer")), /by Serf 9\.0\.0/);
});

Deno.test("writeTokensFile() writes nothing that an agent would refuse to read", async () => {
  using folder = tempFolder({ tokens: "[]" });
  const write = (entries: typeof ENTRY[]) =>
    writeTokensFile(folder.at("tokens"), entries);
  await assert.rejects(write(Array(1_001).fill(ENTRY)), /room for 1000 tokens/);
  const allow = Array(2_100).fill(`event:${"x".repeat(500)}`);
  await assert.rejects(write([{ ...ENTRY, allow }]), /room for 1048576 bytes/);
  await assert.rejects(write([ENTRY, ENTRY]), /ci appears twice/);
  assert.equal(folder.read("tokens"), "[]");
});

Deno.test("writeTokensFile() lets only the owner read a new file", {
  ignore: Deno.build.os === "windows",
}, async () => {
  using folder = tempFolder();
  await writeTokensFile(folder.at("tokens"), [ENTRY]);
  assert.equal((Deno.statSync(folder.at("tokens")).mode ?? 0) & 0o777, 0o600);
});

Deno.test("writeTokensFile() does not take a file that it cannot examine for a new one", async () => {
  using folder = tempFolder({ tokens: "[]" });
  const { stat } = Deno;
  Deno.stat = (path) =>
    path === folder.at("tokens")
      ? Promise.reject(new Error("Input/output error (os error 5)"))
      : stat(path);
  try {
    await assert.rejects(
      writeTokensFile(folder.at("tokens"), [ENTRY]),
      /input/,
    );
  } finally {
    Deno.stat = stat;
  }
  assert.equal(folder.read("tokens"), "[]");
});
