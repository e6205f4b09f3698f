import assert from "node:assert/strict";
import {
  emptyValueWarnings,
  mergeLayers,
} from "../../../lib/agent/config/layers.ts";
import {
  mergeSettings,
  parseTags,
  resolveSettings,
} from "../../../lib/agent/config/settings.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import type { AgentSettings } from "../../../lib/agent/config/agent_settings.ts";
import { readSettings } from "../read_settings.ts";

// `test/cmd/agent_config_test.ts` compares the complaints with those of HashiCorp's Serf.
const WORLD = { hostname: () => "this-machine" };

const read = (...layers: SettingsLayer[]) => readSettings(layers, WORLD);

/** Defaults that are neither empty nor zero. Clusters with HashiCorp's agents rely on them. */
const DEFAULTS: Partial<AgentSettings> = {
  nodeName: "this-machine",
  bind: { host: "0.0.0.0", port: 7946 },
  profile: "lan",
  protocolVersion: 5,
  rpcAddr: "127.0.0.1:7373",
  logLevel: "INFO",
  httpMaxStreams: 256,
  dnsDomain: "serf",
  dnsNegativeTtlMs: 1_000,
  retryIntervalMs: 30_000,
  syslogFacility: "LOCAL0",
  broadcastTimeoutMs: 5_000,
  reconnectIntervalMs: 30_000,
  reconnectTimeoutMs: 86_400_000,
  tombstoneTimeoutMs: 86_400_000,
  queryBytesMax: 1_024,
  queryResponseBytesMax: 1_024,
  userEventBytesMax: 512,
  crashEvidence: true,
  silenceEvidence: true,
  facts: true,
  viewWaitMinMs: 250,
  viewWaitMaxMs: 5_000,
  viewShrinkPercent: 50,
  viewShrinkWindowMs: 30_000,
  viewAlonePercent: 50,
  viewPortProbes: true,
  viewFlapFailures: 3,
  viewFlapWindowMs: 600_000,
  viewFlapWaitMinMs: 60_000,
  viewFlapWaitMaxMs: 600_000,
  viewHoldMs: 600_000,
  onConflict: "stop",
  eventLogMib: 64,
  verifyIncoming: true,
  verifyOutgoing: true,
};

Deno.test("readSettings() fills in the defaults of Serf's agent", async () => {
  const isSet = (value: unknown) =>
    value instanceof Map || Array.isArray(value)
      ? [...value].length > 0
      : Boolean(value);
  const settings = Object.entries(await read({}))
    .filter(([, value]) => isSet(value));
  const unlisted = settings.map(([name]) => name).filter((name) =>
    !(name in DEFAULTS)
  );
  assert.deepEqual(
    unlisted,
    [],
    `Add the default of ${unlisted.join(", ")} to DEFAULTS in this file`,
  );
  assert.deepEqual(Object.fromEntries(settings), DEFAULTS);
});

Deno.test("readSettings() resolves texts to values", async () => {
  const settings = await read({
    nodeName: "n1",
    bind: "[::1]",
    advertise: "127.0.0.50:12345",
    encryptKey: "AAEC",
    keyringFile: "keys.json",
    logLevel: "debug",
    profile: "wan",
    protocolVersion: 4,
  });
  assert.deepEqual(settings.bind, { host: "::1", port: 7946 });
  assert.deepEqual(settings.advertise, { host: "127.0.0.50", port: 12345 });
  assert.deepEqual(settings.encryptKey, Uint8Array.of(0, 1, 2));
  // The agent refuses a key beside a keyring file when it starts.
  assert.equal(settings.keyringFile, "keys.json");
  assert.equal(settings.logLevel, "DEBUG");
  assert.equal(settings.profile, "wan");
  assert.equal(settings.protocolVersion, 4);
});

Deno.test("mergeLayers() lets later layers take back what earlier ones say", () => {
  const layers: SettingsLayer[] = [
    {
      origin: "a.json",
      nodeName: "a",
      leaveOnTerminate: true,
      reconnectIntervalMs: 9_000,
      viewFlapFailures: 9,
      rpcAuth: "secret",
    },
    {
      origin: "b.json",
      nodeName: "",
      leaveOnTerminate: false,
      reconnectIntervalMs: 0,
      viewFlapFailures: 0,
      rpcAuth: "",
    },
  ];
  const merged = mergeLayers(layers);
  assert.equal(merged.nodeName, "a");
  assert.equal(merged.leaveOnTerminate, false);
  assert.equal(merged.reconnectIntervalMs, 30_000, "0 means the default");
  assert.equal(merged.viewFlapFailures, 0);
  assert.equal(merged.rpcAuth, "secret", "no variable takes a token away");
  const notes = emptyValueWarnings(layers);
  assert.equal(notes.length, 4);
  assert.deepEqual(notes.slice(0, 2), [
    "'node_name' in b.json is empty and has no effect, so the value in a.json applies",
    "'leave_on_terminate' in b.json overrides the value in a.json, which " +
    "HashiCorp's agent would keep",
  ]);
});

Deno.test("readSettings() ignores an error that a later layer replaces", async () => {
  const settings = await read({ profile: "moon" }, { profile: "local" });
  assert.equal(settings.profile, "local");
});

Deno.test("parseTags() refuses a text without a key", () => {
  for (const text of ["foo", "=y", ""]) {
    assert.throws(() => parseTags(["a=b", text]), {
      name: "ConfigError",
      message: `Error: Invalid tag: '${text}'`,
    });
  }
});

Deno.test("readSettings() refuses addresses without brackets or a host", async () => {
  const refused = [
    ...["::1", "::", "::1:7946", "fd00::1"].flatMap((address) =>
      (["advertise", "bind"] as const).map((setting) =>
        [setting, address, "too many colons"] as const
      )
    ),
    ["advertise", "[]:7946", "missing host"],
    ["advertise", ":7946", "missing host"],
  ] as const;
  for (const [setting, address, what] of refused) {
    await assert.rejects(read({ [setting]: address }), {
      message:
        `Invalid ${setting} address: address ${address}: ${what} in address`,
    });
  }
  const { advertise } = await read({ advertise: "[::1]:7946" });
  assert.deepEqual(advertise, { host: "::1", port: 7946 });
});

Deno.test("readSettings() takes no pause below a second", async () => {
  for (const ms of [-5, 999, 1_000]) {
    const { retryIntervalMs, broadcastTimeoutMs } = await read({
      retryIntervalMs: ms,
      broadcastTimeoutMs: ms,
    });
    assert.deepEqual([retryIntervalMs, broadcastTimeoutMs], [1_000, 1_000]);
  }
});

Deno.test("readSettings() prefers the role to a tag named role", async () => {
  const { tags } = await read(
    { role: "web", tags: new Map([["role", "db"], ["dc", "east"]]) },
    { tags: new Map([["role", "lb"]]) },
  );
  assert.deepEqual(tags, new Map([["role", "web"], ["dc", "east"]]));
});

Deno.test("resolveSettings() finds all errors if `report` returns", async () => {
  const found: (string | undefined)[] = [];
  const merged = mergeSettings(
    [{
      logLevel: "x",
      bind: "x:y",
      advertise: "1.2.3",
      encryptKey: "@",
      profile: "x",
      interfaceName: "nope0",
    }],
    WORLD,
    ({ setting }) => found.push(setting),
  );
  const settings = await resolveSettings(
    merged,
    WORLD,
    ({ setting }) => found.push(setting),
  );
  assert.equal(settings, undefined);
  assert.deepEqual(found, [
    "interfaceName",
    "logLevel",
    "bind",
    "advertise",
    "encryptKey",
    "profile",
  ]);
});
