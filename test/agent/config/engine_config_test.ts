import assert from "node:assert/strict";
import { engineConfig } from "../../../lib/agent/config/engine_config.ts";
import { readSettings } from "../read_settings.ts";

Deno.test("engineConfig() passes every setting to the engine", async () => {
  const passed = {
    tags: new Map([["a", "1"]]),
    protocolVersion: 4,
    userEventBytesMax: 101,
    queryBytesMax: 102,
    queryResponseBytesMax: 103,
    broadcastTimeoutMs: 1_004,
    reconnectIntervalMs: 105,
    reconnectTimeoutMs: 106,
    tombstoneTimeoutMs: 107,
    validateNodeNames: true,
  };
  const settings = await readSettings([{
    ...passed,
    nodeName: "n1",
    profile: "local",
    disableNameResolution: true,
    disableCoordinates: true,
    disableCompression: true,
    crashEvidence: false,
  }], { hostname: () => "" });
  const { swim, ...serf } = engineConfig(settings, {});
  const expected = {
    ...passed,
    coalescePeriodMs: 3_000,
    quiescentPeriodMs: 1_000,
    userCoalescePeriodMs: 3_000,
    userQuiescentPeriodMs: 1_000,
    enableNameConflictResolution: false,
    enableCoordinates: false,
    clusterName: "",
  };
  const found = Object.entries(serf).filter(([name]) => name in expected);
  assert.deepEqual(Object.fromEntries(found), expected);
  assert.equal(swim.name, "n1");
  assert.equal(swim.compression, false);
  assert.equal(swim.crashEvidence, false);
  assert.equal(swim.profile?.probeTimeoutMs, 200);
});
