/** `serf agent -check`: the problems it finds and the settings it shows. */

import assert from "node:assert/strict";
import { trustedText } from "../../tools/local_users.ts";
import { fileURLToPath } from "node:url";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { check, KEY, messages, rowsOf } from "./check.ts";
import { LOOPBACK_INTERFACE } from "../../tools/loopback.ts";

Deno.test("-check shows the settings in force and their sources", async () => {
  const bind = freeAddress().text;
  const outcome = await check(
    ["-config-dir=DIR", "-tag", "dc=east", `-bind=${bind}`, "-role=web"],
    {
      "a.json": {
        node_name: "web-1",
        encrypt_key: KEY,
        rpc_auth: "s3cret",
        start_join: ["10.0.0.1"],
        retry_interval: "90s",
        leave_on_terminate: true,
      },
      "b.json": { tags: { x: "y" }, start_join: ["10.0.0.2:5"] },
    },
  );
  assert.equal(outcome.code, 0);
  assert.equal(outcome.stderr, "");
  assert.match(
    outcome.stdout,
    /^==> Deprecation warning: 'Role' .*\n==> The configuration is valid, with 1 warning\n {4}node_name/,
  );
  const expected: Record<string, [string, string]> = {
    node_name: ["web-1", "DIR/a.json"],
    tags: ["x=y, dc=east, role=web", "DIR/b.json, command line"],
    bind: [bind, "command line"],
    advertise: ["(none)", "default"],
    profile: ["lan", "default"],
    protocol: ["5", "default"],
    encrypt_key: ["(set)", "DIR/a.json"],
    rpc_auth: ["(set)", "DIR/a.json"],
    start_join: ["10.0.0.1, 10.0.0.2:5", "DIR/a.json, DIR/b.json"],
    retry_interval: ["1m30s", "DIR/a.json"],
    leave_on_terminate: ["true", "DIR/a.json"],
    "-disable-compression": ["false", "default"],
  };
  const rows = rowsOf(outcome);
  for (const [key, row] of Object.entries(expected)) {
    assert.deepEqual(rows.get(key), row, key);
  }
  const isDefault = [...rows.values()].map(([, source]) =>
    source === "default"
  );
  assert.ok(
    isDefault.lastIndexOf(false) < isDefault.indexOf(true),
    "the settings that were set come before the defaults",
  );
  assert.ok(!rows.has("role"), "it is a tag by now");
  assert.ok(!outcome.stdout.includes("s3cret"));
  assert.ok(!outcome.stdout.includes(KEY));
  const [shown = "", security = ""] = outcome.stdout.split("==> Security\n");
  assert.match(security, /^ {4}encryption {2}on, 1 key from DIR\/a\.json/);
  const columns = shown.split("\n").filter((line) => line.startsWith("    "))
    .map((line) => line.search(/(DIR|default$|command line$)/));
  assert.equal(new Set(columns).size, 1, "the sources stand in one column");
});

Deno.test("-check -format=json prints a file with the same settings, but no secrets", async () => {
  const first = await check(
    ["-config-file=DIR/a.json", "-format=json", "-node=n", "-log-level=debug"],
    {
      "a.json": {
        encrypt_key: KEY,
        rpc_auth: "s3cret",
        tags: { b: "2", a: "1" },
        retry_interval: "90s",
        event_handlers: ["x", { script: "y", concurrency: 2 }],
        user_event_size_limit: 100,
        disable_coordinates: true,
      },
    },
  );
  assert.equal(first.code, 0);
  assert.equal(first.stderr, "");
  const made = JSON.parse(first.stdout);
  assert.equal(made.node_name, "n");
  assert.equal(made.log_level, "debug");
  assert.equal(made.retry_interval, "1m30s");
  assert.deepEqual(made.tags, { a: "1", b: "2" });
  assert.deepEqual(made.event_handlers, ["x", { script: "y", concurrency: 2 }]);
  assert.equal(made.disable_coordinates, true);
  for (const key of ["encrypt_key", "rpc_auth", "role", "advertise"]) {
    assert.ok(!(key in made), key);
  }
  const again = await check(["-config-file=DIR/made.json", "-format=json"], {
    "made.json": made,
  });
  assert.deepEqual(again, first);
});

Deno.test("-check shows no secret in a header, a command or a URL", async () => {
  for (const format of ["text", "json", "report"]) {
    const { code, stdout, stderr } = await check(
      ["-config-file=DIR/a.json", `-format=${format}`],
      {
        "a.json": {
          retry_join: [
            "https://seeds.example.com/?token=k3y",
            "exec:x -H 'X: k3y'",
          ],
          event_handlers: ["user:a=notify --token k3y", {
            script: "PASSWORD=k3y y",
          }],
          checks: [{
            name: "web",
            http: "http://127.0.0.1:8080/?key=k3y",
            headers: { Authorization: "Bearer k3y" },
          }, {
            name: "app",
            exec: ["curl", "-H", "X-Key: k3y", "http://127.0.0.1/"],
          }],
        },
      },
    );
    assert.equal(code, 0, stdout + stderr);
    assert.doesNotMatch(stdout, /k3y/);
    assert.match(stdout, /notify --token \*\*\*/);
  }
});

Deno.test("-check lists all problems, of flags, files and values, in order", async () => {
  const outcome = await check(
    ["-config-dir=DIR", "-tag", "foo", "-retry-interval=x", "-iface=nope0"],
    {
      "a.json": { nodename: 1, protocol: 9, profile: "moon" },
      "b.json": {
        log_level: "loud",
        bind: "::1",
        advertise: "1.2.3",
        encrypt_key: "AAAA",
        user_event_size_limit: 10_000,
        tags: { big: "x".repeat(600) },
        rpc_addr: "nowhere",
        start_join: ["10.0.0.1:x", "/y"],
      },
    },
  );
  assert.equal(outcome.code, 1);
  assert.equal(outcome.stderr, "Error: Invalid tag: 'foo' (and 14 more)\n");
  const found = messages(outcome).map((text) => text.split("\n")[0]);
  const create = "Failed to start the Serf agent: Error creating Serf: ";
  assert.deepEqual(found, [
    "Error: Invalid tag: 'foo'",
    'Error: time: invalid duration "x"',
    "Error decoding 'DIR/a.json': 1 error(s) decoding:",
    "Invalid network interface: route ip+net: no such network interface",
    "Invalid log level: LOUD. Valid log levels are: [TRACE DEBUG INFO WARN ERR]",
    "Invalid bind address: address ::1: too many colons in address",
    "Invalid advertise address: lookup 1.2.3: no such host",
    "Unknown profile: moon",
    "Invalid address to join '10.0.0.1:x': it ends with 'x', which is not a port",
    "Invalid address to join '/y': it has no name before the slash",
    `${create}Protocol version '9' too high. Must be in range: [2, 5]`,
    `${create}user event size limit exceeds limit of 9216 bytes`,
    `${create}Encoded length of tags exceeds limit of 512 bytes`,
    `${create}Failed to create memberlist: key size must be 16, 24 or 32 bytes`,
    "Error starting RPC listener: listen tcp: address nowhere: missing port in address",
    "The configuration is not valid",
  ]);
  assert.match(
    outcome.stdout,
    /Unknown profile: moon\n {4}DIR\/a\.json, line 4: "profile" takes "lan", "wan" or "local"\n/,
  );
});

Deno.test("-check reports only certain problems if a file cannot be read", async () => {
  const outcome = await check([
    "-config-dir=DIR",
    "-config-file=DIR/none",
    "-log-level=loud",
    `-mdns-iface=${LOOPBACK_INTERFACE}`,
    "-keyring-file=DIR/keys",
  ], {
    "a.json": { profile: "moon" },
    "b.json": "{",
    "c.json": { bogus: 1 },
  });
  assert.equal(outcome.code, 1);
  assert.deepEqual(messages(outcome).map((text) => text.split("\n")[0]), [
    "Error decoding 'DIR/b.json': unexpected EOF",
    "Error decoding 'DIR/c.json': 1 error(s) decoding:",
    "Error reading 'DIR/none': open DIR/none: no such file or directory",
    "Invalid log level: LOUD. Valid log levels are: [TRACE DEBUG INFO WARN ERR]",
    "Unknown profile: moon",
    "Failed to setup the Serf agent: stat DIR/keys: no such file or directory",
    "The configuration is not valid; there may be more errors in files that cannot be read",
  ]);
});

Deno.test("-check passes before the first start, without the state directory", async () => {
  const outcome = await check(["-config-dir=DIR"], {
    "serf.json": {
      snapshot_path: "/var/lib/serf_none/snapshot",
      tags_file: "/var/lib/serf_none/tags.json",
      leave_on_terminate: true,
    },
  });
  assert.equal(outcome.code, 0);
  assert.equal(
    messages(outcome)[0],
    "Warning: The directory /var/lib/serf_none of 'snapshot_path' and 'tags_file' does " +
      "not exist; create it before the start, unless the service does " +
      "(StateDirectory= of systemd)",
  );
});

Deno.test("-check blames the setting whose file cannot be read", async () => {
  const outcome = await check(["-config-file=DIR/a.json"], {
    "a.json": {
      rpc_tls_addr: "127.0.0.1:7374",
      tls_cert_file: fileURLToPath(
        new URL("../../access/certificates/one.pem", import.meta.url),
      ),
      tls_key_file: "DIR/none",
    },
  });
  assert.match(
    messages(outcome)[0] ?? "",
    /open DIR\/none: no such file.*\n {4}.*, line 4: "tls_key_file" names that/,
  );
});

Deno.test("-check -format=report prints everything as one document", async () => {
  const address = `:${freeAddress().port}`;
  const good = await check([
    "-format=report",
    "-node=n",
    `-rpc-addr=${address}`,
  ]);
  assert.deepEqual([good.code, good.stderr], [0, ""]);
  const { valid, problems, notes, settings, security } = JSON.parse(
    good.stdout,
  );
  assert.deepEqual([valid, problems, settings.node_name], [true, [], "n"]);
  assert.match(
    notes[0],
    new RegExp(`^Warning: Anyone who can reach ${address} can control`),
  );
  const { ports, rpc, gossip, ...others } = security;
  const reach = "all addresses";
  const everybody = `no token: ${trustedText("exposed")}`;
  assert.deepEqual(ports, [
    { name: "rpc", address, reach, users: everybody },
    {
      name: "gossip",
      address: "0.0.0.0",
      reach,
      users: "no key: anyone may join",
    },
  ]);
  assert.deepEqual(
    [rpc.address, rpc.reach, rpc.token],
    [address, reach, false],
  );
  assert.deepEqual(gossip, { bind: "0.0.0.0", reach, advertise: null });
  assert.deepEqual(others, {
    encryption: { on: false, keys_from: null, keys: null, mode: null },
    handlers: 0,
    discover: null,
    metrics_to: [],
    log_level: "INFO",
    syslog: null,
    validates_names: false,
  });
  const bad = await check(["-format=report", "-profile=x"]);
  assert.deepEqual([bad.code, bad.stderr], [1, "Unknown profile: x\n"]);
  assert.deepEqual(JSON.parse(bad.stdout), {
    valid: false,
    problems: [
      'Unknown profile: x\n    -profile takes "lan", "wan" or "local"',
    ],
    notes: [],
  });
});

Deno.test("-check notes ignored settings, for JSON on standard error", async () => {
  const files = { "a.json": { enable_compression: false, node_name: "n" } };
  const text = await check(["-config-file=DIR/a.json"], files);
  assert.match(
    text.stdout,
    /^==> Note: 'enable_compression' in DIR\/a\.json: /,
  );
  assert.equal(text.code, 0);
  const json = await check(["-config-file=DIR/a.json", "-format=json"], files);
  assert.match(json.stderr, /^==> Note: 'enable_compression' .*\n==> The conf/);
  assert.ok(!("enable_compression" in JSON.parse(json.stdout)));
  assert.equal(
    (await check(["-format=yaml"])).stdout,
    '==> Invalid output format "yaml"\n',
  );
  const bad = await check(["-format=json", "-profile=x"]);
  assert.deepEqual(bad, {
    code: 1,
    stdout: "",
    stderr: "==> Unknown profile: x\n" +
      '    -profile takes "lan", "wan" or "local"\n' +
      "==> The configuration is not valid\n",
  });
});

Deno.test("-check refuses seeds if none can be an address, each at its place", async () => {
  const outcome = await check([
    "-config-file=DIR/a.json",
    "-join=10.0.0.1:http",
  ], {
    "a.json": {
      start_join: ["", "10.0.0.1,10.0.0.2"],
      retry_join: ["consul://me:k3y@10.0.0.1"],
    },
  });
  const takes = 'takes a list of addresses, such as ["10.0.0.1:7946"]';
  assert.deepEqual(messages(outcome), [
    "Warning: 'start_join' has an empty address",
    "Invalid address to join '10.0.0.1,10.0.0.2': it has several addresses\n" +
    "    write each by itself\n" +
    `    DIR/a.json, line 4: "start_join" ${takes}`,
    "Invalid address to join '10.0.0.1:http': it ends with 'http', which is not a port\n" +
    "    a port is a number from 1 to 65535",
    "Invalid address to join 'consul://***@10.0.0.1': it is a URL\n" +
    "    write HOST, HOST:PORT or [IPV6]:PORT\n" +
    `    DIR/a.json, line 7: "retry_join" ${takes}`,
    "The configuration is not valid",
  ]);
  const usable = await check([
    "-retry-join=File:DIR/seeds",
    "-retry-join=consul://me:k3y@10.0.0.1",
    "-retry-join=fd00::1:7946",
  ], { "seeds": "10.0.0.1\n" });
  assert.equal(usable.code, 0);
  assert.deepEqual(messages(usable).slice(0, 2), [
    "Warning: 'retry_join': 'consul://***@10.0.0.1' is a URL; " +
    "write HOST, HOST:PORT or [IPV6]:PORT",
    "Warning: 'retry_join': 'fd00::1:7946' is an IPv6 address without a port. " +
    "If 7946 is the port, write [fd00::1]:7946",
  ]);
});
