import assert from "node:assert/strict";
import { ConfigError } from "../../../lib/system/start_error.ts";
import {
  explainError,
  mergeLayers,
  originsOf,
  overriddenChanges,
} from "../../../lib/agent/config/layers.ts";
import {
  DEFAULT_SETTINGS,
  type SettingsLayer,
} from "../../../lib/agent/config/table.ts";

Deno.test("mergeLayers() returns the defaults for empty layers", () => {
  assert.deepEqual(mergeLayers([]), DEFAULT_SETTINGS);
  assert.deepEqual(mergeLayers([{}, {}]), DEFAULT_SETTINGS);
});

/** The rule for each kind, layers, and the merged result. */
const RULES: readonly (readonly [string, SettingsLayer[], SettingsLayer])[] = [
  ["texts: the last that is not empty, but an empty one closes a port", [
    { nodeName: "a", bind: "x", httpAddr: "y", bodiesDir: "z" },
    { nodeName: "b", bind: "", httpAddr: "", bodiesDir: "" },
  ], { nodeName: "b", bind: "x" }],
  ["secrets: the last that is not empty", [
    { encryptKey: "a", keyringFile: "x" },
    { encryptKey: "b", keyringFile: "" },
  ], { encryptKey: "b", keyringFile: "x" }],
  ["integers: the last, and zero is the default of the original's", [
    { retryMaxAttempts: 5, queryBytesMax: 7 },
    { retryMaxAttempts: -1, queryBytesMax: 0 },
  ], { retryMaxAttempts: -1 }],
  ["the protocol: the last above zero", [
    { protocolVersion: 4 },
    { protocolVersion: -1 },
    { protocolVersion: 0 },
  ], { protocolVersion: 4 }],
  ["durations: likewise", [
    { retryIntervalMs: 5, broadcastTimeoutMs: 8 },
    { retryIntervalMs: 0, broadcastTimeoutMs: -9 },
  ], { broadcastTimeoutMs: -9 }],
  ["booleans: the last, whichever it is", [
    { crashEvidence: true, leaveOnTerminate: true, replayOnJoin: false },
    { crashEvidence: false, leaveOnTerminate: false, replayOnJoin: true },
  ], { crashEvidence: false, replayOnJoin: true }],
  ["tags: key by key", [
    { tags: new Map([["a", "1"], ["b", "1"]]) },
    { tags: new Map([["b", "2"], ["c", ""]]) },
  ], { tags: new Map([["a", "1"], ["b", "2"], ["c", ""]]) }],
  ["lists: appended, with duplicates", [
    { startJoin: ["a"], retryJoin: ["r"], eventHandlers: ["x"] },
    { startJoin: ["b", "a"], retryJoin: [], eventHandlers: [{ script: "y" }] },
  ], {
    startJoin: ["a", "b", "a"],
    retryJoin: ["r"],
    eventHandlers: ["x", { script: "y" }],
  }],
];

for (const [rule, layers, expected] of RULES) {
  Deno.test(`mergeLayers(): ${rule}`, () => {
    assert.deepEqual(mergeLayers(layers), { ...DEFAULT_SETTINGS, ...expected });
  });
}

const SOURCES: readonly SettingsLayer[] = [
  { origin: "a.json", profile: "moon", startJoin: ["a"] },
  { origin: "b.json", encryptKey: "", startJoin: ["b"], bind: "x" },
  { bind: "y", tags: new Map() },
];

Deno.test("originsOf() names the last source, or all sources of a list", () => {
  assert.deepEqual(originsOf("profile", SOURCES), ["a.json"]);
  assert.deepEqual(originsOf("encryptKey", SOURCES), []);
  assert.deepEqual(originsOf("startJoin", SOURCES), ["a.json", "b.json"]);
  assert.deepEqual(originsOf("bind", SOURCES), [undefined]);
  assert.deepEqual(originsOf("tags", SOURCES), []);
  assert.deepEqual(originsOf("nodeName", SOURCES), []);
});

Deno.test("explainError() names the file or the flag, and what it takes", () => {
  const explain = (setting: "profile" | "bind" | "rpcAuth") =>
    explainError(new ConfigError("No good", { setting }), SOURCES);
  assert.equal(
    explain("profile"),
    'No good\n    a.json: "profile" takes "lan", "wan" or "local"',
  );
  assert.match(
    explain("bind"),
    /^No good\n {4}-bind takes an address, such as /,
  );
  assert.equal(explain("rpcAuth"), "No good");
  assert.equal(explainError(new ConfigError("No good"), SOURCES), "No good");
});

Deno.test("explainError() says what helps if the system refuses an address", () => {
  const cases: [setting: "bind" | "rpcAddr", error: string, advice: string][] =
    [
      [
        "rpcAddr",
        "listen tcp 127.0.0.1:7373: bind: address already in use",
        "-rpc-addr must name another address; this one is taken, perhaps by another agent",
      ],
      [
        "bind",
        "listen tcp 10.0.0.1:7946: bind: cannot assign requested address",
        "-bind must name an address of this machine",
      ],
      [
        "bind",
        "no IP address to announce found for 0.0.0.0:7946, and explicit IP not provided",
        "-bind or -advertise must name an address; 127.0.0.1 is enough for a local test",
      ],
    ];
  for (const [setting, message, advice] of cases) {
    // The address is the default.
    const text = explainError(new ConfigError(message, { setting }), []);
    assert.equal(text, `${message}\n    ${advice}`);
  }
  const taken = new ConfigError("bind: address already in use", {
    setting: "rpcAddr",
  });
  assert.match(
    explainError(taken, [{ origin: "a.json", rpcAddr: "127.0.0.1:1" }]),
    /\n {4}a\.json: "rpc_addr" must name another address; /,
  );
});

Deno.test("overriddenChanges() warns only if the values are sure to differ", () => {
  const countOf = (file: SettingsLayer, flags: SettingsLayer): number =>
    overriddenChanges([{ logLevel: "warn" }, flags], [file, flags]).length;
  const role = (value: string): SettingsLayer => ({
    tags: new Map([["role", value]]),
  });
  const cases: [file: SettingsLayer, flags: SettingsLayer, count: number][] = [
    [{ logLevel: "INFO" }, { logLevel: "info" }, 0],
    [{ logLevel: "WARN" }, { logLevel: "info" }, 0],
    [{ bind: "10.0.0.1:7946" }, { bind: "10.0.0.1" }, 0],
    [{ tokensFile: "./tokens" }, { tokensFile: "tokens" }, 0],
    [{ retryIntervalMs: 500 }, { retryIntervalMs: 1_000 }, 0],
    [{ retryMaxAttempts: -1 }, { retryMaxAttempts: 0 }, 0],
    [role("db"), { ...role("web"), role: "db" }, 0],
    [role("db"), role("web"), 1],
    [{ logLevel: "err" }, { logLevel: "info" }, 1],
    [{ logJson: true }, { logJson: false }, 1],
    [{ nodeName: "A" }, { nodeName: "a" }, 1],
    [{ role: "db" }, { role: "web" }, 1],
    [{ rpcAuth: "new" }, { rpcAuth: "old" }, 1],
  ];
  for (const [file, flags, count] of cases) {
    assert.equal(countOf(file, flags), count, Deno.inspect(file));
  }
});
