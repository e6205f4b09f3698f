/** The options of embedded nodes. */

import assert from "node:assert/strict";
import { SerfNode } from "../../lib/api/serf_node.ts";
import type { SerfNodeOptions } from "../../lib/api/serf_node_options.ts";
import { PROFILES } from "../../lib/swim/config.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { isFree, Nodes, sees } from "./serf_nodes.ts";
import { catchUncaught } from "../tools/uncaught.ts";

Deno.test("each invalid option has its own error, and nothing stays open", async () => {
  const { text: bind } = freeAddress();
  const key = "QUJDREVGR0hJSktMTU5PUA==";
  const name = "A name must have 1 to 512 characters, not";
  const bad: readonly (readonly [SerfNodeOptions, string | RegExp])[] = [
    [{ name: "" }, `RangeError: ${name} 0`],
    [{ name: "x".repeat(513) }, `RangeError: ${name} 513`],
    [
      { bind: "127.0.0.1:x" },
      'SyntaxError: Cannot bind to "127.0.0.1:x": address tcp/x: unknown port',
    ],
    [
      { bind: "127.0.0.1:70000" },
      'RangeError: Cannot bind to "127.0.0.1:70000": address 70000: invalid port',
    ],
    [{ bind: "nosuch.invalid" }, /^BindError: .* lookup nosuch\.invalid: /],
    [{ bind: "192.0.2.1" }, /^BindError: .*cannot assign requested address$/],
    [
      { seeds: ["10.0.0.1", "file:/seeds"] },
      'SyntaxError: Only agents can ask the provider "file:/seeds" for seeds',
    ],
    [
      { bind, advertise: "a:b:c" },
      'SyntaxError: Cannot advertise "a:b:c": address a:b:c: too many colons in address',
    ],
    [
      { bind, tags: { text: "x".repeat(600) } },
      "RangeError: Encoded length of tags exceeds limit of 512 bytes",
    ],
    [
      { bind, profile: "moon" as "lan" },
      'RangeError: Unknown profile "moon", use one of lan, wan, local',
    ],
    [
      { bind, profile: { ...PROFILES.lan, gossipIntervalMs: NaN } },
      "RangeError: The profile field gossipIntervalMs cannot be NaN",
    ],
    [
      { bind, encryptKey: "not base64" },
      "SyntaxError: Cannot use encryptKey: illegal base64 data at input byte 3",
    ],
    ...[new Uint8Array(5), [key, "AAAA"]].map((encryptKey) =>
      [
        { bind, encryptKey },
        "RangeError: Cannot use encryptKey: key size must be 16, 24 or 32 bytes",
      ] as const
    ),
    [{ bind, encryptKey: "" }, /^RangeError: Cannot use encryptKey: empty/],
    [
      { bind, encryptKey: [] },
      "RangeError: Cannot use encryptKey: there is no key",
    ],
    [
      { bind, settings: { protocolVersion: 6 } },
      /^RangeError: Protocol version '6' too high/,
    ],
    [
      { bind, settings: { reapIntervalMs: -1 } },
      "RangeError: The setting reapIntervalMs cannot be -1",
    ],
    [
      { bind, settings: { label: "x".repeat(256) } },
      /^RangeError: .* as a label: too long$/,
    ],
    [
      { bind, onLog: () => {}, logLevel: "LOUD" as "ERR" },
      'RangeError: Unknown log level "LOUD", use one of TRACE, DEBUG, INFO, WARN, ERR',
    ],
  ];
  for (const [options, expected] of bad) {
    const error = String(
      await SerfNode.start({ name: "a", ...options }).catch((error) => error),
    );
    if (typeof expected === "string") assert.equal(error, expected);
    else assert.match(error, expected);
    assert.ok(await isFree(bind), Deno.inspect(options));
  }
  await using nodes = new Nodes();
  const owner = await nodes.start("a", { bind });
  await assert.rejects(nodes.start("b", { bind: owner.address }), {
    name: "BindError",
    code: "EADDRINUSE",
  });
});

Deno.test("SerfNode accepts settings of both layers and a custom profile", async () => {
  await using nodes = new Nodes();
  const profile = { ...PROFILES.local, gossipIntervalMs: 50 };
  const settings = {
    label: "blue",
    queryBytesMax: 80,
  };
  const a = await nodes.start("a", { profile, settings });
  const b = await nodes.start("b", { profile, settings });
  const green = await nodes.start("c", { settings: { label: "green" } });
  assert.equal(await b.join(a.address), 1);
  await assert.rejects(green.join(a.address), { name: "JoinError" });
  assert.throws(() => a.query("x", { payload: "y".repeat(80) }), {
    message: "query exceeds limit of 80 bytes",
  });
});

Deno.test("SerfNode logs the wanted levels, and survives an onLog that throws", async () => {
  await using nodes = new Nodes();
  const log: string[] = [];
  const a = await nodes.start("a", {
    onLog: (level, text) => log.push(`[${level}] ${text}`),
  });
  const warnings: string[] = [];
  const b = await nodes.start("b", {
    onLog: (level) => warnings.push(level),
    logLevel: "WARN",
  });
  await b.join(a.address);
  await sees(a, "a alive", "b alive");
  assert.ok(
    log.some((line) => line.startsWith("[INFO] serf: EventMemberJoin: b")),
  );
  assert.ok(
    !log.some((line) => /^\[(DEBUG|TRACE)\]/.test(line)),
    log.join("\n"),
  );
  assert.deepEqual(warnings.filter((level) => !/WARN|ERR/.test(level)), []);

  const reported: string[] = [];
  const stopCatching = catchUncaught((message) => reported.push(message));
  let isFull = true;
  try {
    const c = await nodes.start("c", {
      onLog: () => {
        if (isFull) throw new Error("disk full");
      },
    });
    await c.join(a.address);
    await sees(c, "a alive", "b alive", "c alive");
  } finally {
    isFull = false;
    stopCatching();
  }
  assert.ok(reported.length > 0);
  assert.match(reported[0] ?? "", /disk full/);
});
