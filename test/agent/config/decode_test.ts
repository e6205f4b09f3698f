/** Valid files; `test/cmd/agent_config_test.ts` has invalid ones. */

import assert from "node:assert/strict";
import * as file from "../../../lib/agent/config/decode.ts";
import type { SettingsLayer } from "../../../lib/agent/config/table.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";

const decodeConfig = (text: string) =>
  file.decodeConfig(utf8Bytes(text), "FILE");

/** The layer of a valid file. */
function layerOf(value: unknown): SettingsLayer {
  const decoded = decodeConfig(JSON.stringify(value));
  assert.equal(decoded.problem, undefined);
  assert.equal(decoded.isUnreadable, false);
  const { lines: _, itemLines: __, ...layer } = decoded.layer;
  return layer;
}

Deno.test("decodeConfig() reads every kind of value", () => {
  assert.deepEqual(
    layerOf({
      node_name: "web-1",
      protocol: 4,
      retry_max_attempts: -2,
      leave_on_terminate: true,
      skip_leave_on_interrupt: false,
      retry_interval: "1m30s",
      broadcast_timeout: "-5s",
      start_join: ["a", null, "b"],
      tags: { role: "web", empty: "", none: null },
      interface: "eth0",
    }),
    {
      nodeName: "web-1",
      protocolVersion: 4,
      retryMaxAttempts: -2,
      leaveOnTerminate: true,
      skipLeaveOnInterrupt: false,
      retryIntervalMs: 90_000,
      broadcastTimeoutMs: -5_000,
      startJoin: ["a", "b"],
      tags: new Map([["role", "web"], ["empty", ""], ["none", ""]]),
      interfaceName: "eth0",
    },
  );
});

Deno.test("decodeConfig() accepts handlers as texts and objects", () => {
  const handlers = [
    "member-join=join.sh",
    { script: "x" },
    {
      filter: "user:deploy",
      script: "deploy.sh",
      timeout: "10s",
      concurrency: 2,
      on_full: "drop",
    },
  ];
  assert.deepEqual(layerOf({ event_handlers: handlers }), {
    eventHandlers: handlers,
  });
});

Deno.test("decodeConfig() matches keys in any case", () => {
  assert.deepEqual(
    layerOf({ Node_Name: "a", BIND: "b", MSGPACKusenewtimeformat: 5 }),
    { nodeName: "a", bind: "b" },
  );
  // The exact spelling wins, wherever it stands.
  const { layer, problem } = decodeConfig('{"BIND": "x", "bind": "y"}');
  assert.equal(layer.bind, "y");
  assert.match(problem ?? "", /\* '' has invalid keys: BIND\n/);
});

Deno.test("decodeConfig() ignores null and empty durations", () => {
  const layer = layerOf({ node_name: null, tags: null, retry_interval: "" });
  assert.deepEqual(
    Object.values(layer).filter((value) => value !== undefined),
    [],
  );
  assert.deepEqual(decodeConfig("null"), {
    layer: { lines: new Map() },
    isUnreadable: false,
  });
});

Deno.test("decodeConfig() keeps the valid settings of an invalid file", () => {
  const { layer, problem, isUnreadable } = decodeConfig(
    '{"node_name": "a", "protocol": "x", "start_join": ["b", 5], "bogus": 1}',
  );
  assert.equal(layer.nodeName, "a");
  assert.equal(layer.protocolVersion, undefined);
  assert.deepEqual(layer.startJoin, ["b"]);
  assert.match(problem ?? "", /^3 error\(s\) decoding:\n/);
  assert.equal(isUnreadable, false);
  // Keys that JavaScript's objects have.
  assert.match(
    decodeConfig('{"__proto__": {"bind": "x"}, "constructor": 1}').problem ??
      "",
    /\* '' has invalid keys: __proto__, constructor/,
  );
});

Deno.test("decodeConfig() returns no settings for a file that is not an object", () => {
  for (const text of ["", "[]", '{"node_name": "a"', '"a"']) {
    const { layer, isUnreadable } = decodeConfig(text);
    assert.deepEqual(layer, {}, text);
    assert.equal(isUnreadable, true, text);
  }
});

Deno.test("decodeConfig() reads inner objects, and reports their errors", () => {
  assert.deepEqual(
    layerOf({
      mdns: { interface: "eth0" },
      Views: { Hold: "1m", shrink_percent: 80 },
    }),
    { mdnsInterface: "eth0", viewHoldMs: 60_000, viewShrinkPercent: 80 },
  );
  const text = '{\n "mdns": true,\n "views": { "holds": "1m" }\n}';
  assert.equal(
    decodeConfig(text).problem,
    "2 error(s) decoding:\n\n" +
      "* 'mdns' expected a map, got 'bool'\n" +
      "* 'views' has invalid keys: holds\n" +
      '    line 2: "mdns" takes an object, such as {"interface": "eth0"}\n' +
      '    line 3: did you mean "hold" instead of "holds"?',
  );
});

Deno.test("decodeConfig() knows the keys that people bring from Consul", () => {
  const hints =
    "bind_addr=bind advertise_addr=advertise node=node_name node_meta=tags " +
    "encrypt=encrypt_key retry_max=retry_max_attempts retry_join_wan= " +
    "retry_join_ec2= client_addr= data_dir= datacenter= ports= server= " +
    "bootstrap_expect= telemetry= verify_incoming=";
  for (const hint of hints.split(" ")) {
    const [key] = hint.split("=");
    const { problem = "" } = decodeConfig(`{"${key}": 1}`);
    const [, meant = ""] = /did you mean "(.*)" instead/.exec(problem) ?? [];
    assert.equal(`${key}=${meant}`, hint);
  }
});

Deno.test("decodeConfig() says of a keyring that it belongs elsewhere", () => {
  const keyring = '["qf27hOROlYKW2yYE5FgCIPVpNZRxcjtBbSb6qbEBC5s="]';
  const { problem, isUnreadable } = decodeConfig(keyring);
  assert.ok(isUnreadable);
  assert.equal(
    problem,
    "'' expected a map, got 'slice'\n    this is a keyring; keep it outside of a " +
      '-config-dir, and name it in "keyring_file"',
  );
});
