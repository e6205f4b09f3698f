/** What `serf agent -check` says of who can reach the agent, and what they may do. */

import assert from "node:assert/strict";
import { trustedText } from "../../tools/local_users.ts";
import { fileURLToPath } from "node:url";
import { DEFAULT_SETTINGS } from "../../../lib/agent/config/table.ts";
import { summarizeSecurity } from "../../../cmd/agent/security.ts";
import { tempFolder } from "../../tools/folder.ts";
import type { Outcome } from "../../tools/run.ts";
import { check, KEY, messages } from "./check.ts";

const LOCAL = trustedText("local");
const EXPOSED =
  "Warning: Anyone who can reach ADDRESS can control this agent: " +
  "it listens WHERE and 'rpc_auth' is not set";

Deno.test("-check warns of an RPC port that is open to others", async () => {
  const all = "on all addresses of this machine";
  const cases: readonly (readonly [string, string | undefined])[] = [
    ["127.0.0.1:7373", undefined],
    ["127.9.9.9:7373", undefined],
    ["[::1]:7373", undefined],
    ["unix:///tmp/serf.sock", undefined],
    ["0.0.0.0:7373", all],
    [":7373", all],
    ["[::]:7373", all],
    ["10.1.2.3:7373", "beyond this machine"],
    ["[fe80::1]:7373", "beyond this machine"],
  ];
  for (const [address, where] of cases) {
    const open = await check([`-rpc-addr=${address}`]);
    assert.deepEqual(
      messages(open).filter((text) => text.startsWith("Warning")),
      where === undefined
        ? []
        : [EXPOSED.replace("ADDRESS", address).replace("WHERE", where)],
    );
    const closed = await check([`-rpc-addr=${address}`, "-rpc-auth=x"]);
    assert.ok(!closed.stdout.includes("Warning"), address);
  }
});

Deno.test("-check warns if anybody can send files to the agent", async () => {
  const warnings = async (...args: string[]) =>
    messages(await check(["-bodies-dir=DIR/bodies", ...args]))
      .filter((text) => text.startsWith("Warning"));
  assert.deepEqual(await warnings("-bind=10.0.0.1"), [
    "Warning: Anyone who can reach 10.0.0.1 can send files to this agent: " +
    "'bodies_dir' is set, but there is no encryption key",
  ]);
  assert.deepEqual(await warnings("-bind=127.0.0.1"), []);
  assert.deepEqual(await warnings("-bind=10.0.0.1", `-encrypt=${KEY}`), []);
});

Deno.test(
  "-check warns of secrets that other users can read, and of files they can change",
  { ignore: Deno.build.os === "windows" },
  async () => {
    const files = {
      "a.json": { rpc_auth: "x", keyring_file: "DIR/keys" },
      "b.json": { node_name: "n" },
      "c.json": {
        checks: [
          { name: "web", http: "http://a/", headers: { Authorization: "x" } },
          { name: "db", exec: "check_db --password=x" },
          { name: "disk", exec: "check_disk" },
        ],
      },
      "keys": [KEY],
    };
    const args = ["a", "b", "c"].map((name) => `-config-file=DIR/${name}.json`);
    const said = async (mode: number) =>
      messages(await check(args, files, mode))
        .filter((text) => text.startsWith("Warning"));
    // The group is the service's own, as docs/reference/install.md has it.
    assert.deepEqual(await said(0o640), []);
    assert.deepEqual(await said(0o644), [
      "Warning: Every user of this machine can read 'rpc_auth' in DIR/a.json: its mode is 0644",
      "Warning: Every user of this machine can read the secret of the check 'web' and the secret of the check 'db' in DIR/c.json: its mode is 0644",
      "Warning: Every user of this machine can read the encryption keys in DIR/keys: its mode is 0644",
    ]);
    assert.deepEqual(await said(0o602), [
      "Warning: Every user of this machine can change DIR/a.json: its mode is 0602",
      "Warning: Every user of this machine can change DIR/b.json: its mode is 0602",
      "Warning: Every user of this machine can change DIR/c.json: its mode is 0602",
      "Warning: Every user of this machine can change DIR/keys: its mode is 0602",
    ]);
  },
);

/** One of this machine that others can reach. */
const OWN_ADDRESS = Deno.networkInterfaces().find(({ address, family }) =>
  family === "IPv4" && !address.startsWith("127.")
)?.address;

/** The section on security, without indentation. */
function securityOf({ stdout }: Outcome): string[] {
  const [, section = ""] = stdout.split("==> Security\n");
  return section.trimEnd().split("\n").map((line) => line.trim());
}

Deno.test("-check summarizes the security of the agent", {
  ignore: OWN_ADDRESS === undefined,
}, async () => {
  assert.deepEqual(securityOf(await check([])), [
    "encryption  off: anyone who can reach the gossip port can take part",
    `RPC port    127.0.0.1:7373, only for this machine; no token: ${LOCAL}`,
    "gossip      0.0.0.0, reachable at all addresses of this machine; no key: anyone may join",
    "handlers    none",
    "discovery   off",
    "metrics     not sent",
    "log         INFO",
    "node names  any",
  ]);
  const mode = Deno.build.os === "windows" ? "" : ", mode 0600";
  const outcome = await check([
    "-config-file=DIR/a.json",
    "-rpc-addr=unix:///tmp/serf.sock",
    `-bind=${OWN_ADDRESS}`,
    "-advertise=192.0.2.1:7000",
    "-rpc-auth=x",
    "-discover=here",
  ], {
    "a.json": {
      keyring_file: "DIR/keys",
      event_handlers: ["/bin/true", "/bin/false"],
      statsd_addr: "10.0.0.9:8125",
      log_level: "debug",
      validate_node_names: true,
    },
    "keys": [KEY, KEY],
  });
  assert.deepEqual(securityOf(outcome), [
    `encryption  on, 2 keys from DIR/keys${mode}`,
    "RPC port    unix:///tmp/serf.sock, only for its owner; token from command line",
    `gossip      ${OWN_ADDRESS}, reachable from outside, announced as 192.0.2.1:7000; members with a key`,
    "handlers    2, with the agent's permissions",
    "discovery   here",
    "metrics     10.0.0.9:8125",
    "log         DEBUG",
    "node names  validated",
  ]);
  const merged = { ...DEFAULT_SETTINGS, enableSyslog: true };
  const { text } = await summarizeSecurity({ merged, layers: [] });
  assert.ok(text.includes("log         INFO, copied to syslog LOCAL0"));
});

Deno.test("-check says for each port who may use it", async () => {
  const flags = [
    "-rpc-addr=127.0.0.1:7373",
    "-http-addr=0.0.0.0:7380",
    "-dns-addr=127.0.0.1:7353",
    "-bodies-dir=DIR/bodies",
    "-bind=127.0.0.1:7000",
  ];
  const open = await check(flags);
  assert.match(
    messages(open)[0] ?? "",
    /^Warning: Anyone who can reach 0\.0\.0\.0:7380 can read members/,
  );
  assert.deepEqual(securityOf(open).slice(1, 6), [
    `RPC port    127.0.0.1:7373, only for this machine; no token: ${LOCAL}`,
    "HTTP port   0.0.0.0:7380, reachable at all addresses of this machine; no token: anyone may read",
    "DNS port    127.0.0.1:7353, only for this machine; anyone may ask for members",
    "file port   127.0.0.1:7001, only for this machine; no key: anyone may send files",
    "gossip      127.0.0.1:7000, only for this machine; no key: anyone may join",
  ]);
  using folder = tempFolder({ trusting: '{"http": {"trust_local": true}}' });
  const trusting = `-config-file=${folder.at("trusting")}`;
  for (
    const [more, users] of [
      [[trusting], `other machines may read, and on this one ${LOCAL}`],
      [[trusting, "-http-addr=127.0.0.1:7380"], LOCAL],
      [["-http-addr=unix://DIR/http.sock"], "anyone may do everything"],
    ] as const
  ) {
    const row = securityOf(await check([...flags, ...more]))
      .find((line) => line.startsWith("HTTP port"));
    assert.equal(row?.split("; ")[1], `no token: ${users}`);
  }
  const certificate = fileURLToPath(
    new URL("../../access/certificates/one", import.meta.url),
  );
  const tls = await check([
    "-rpc-tls-addr=0.0.0.0:7374",
    `-tls-cert-file=${certificate}.pem`,
    `-tls-key-file=${certificate}.key`,
  ]);
  assert.equal(
    securityOf(tls)[2],
    "RPC, TLS    0.0.0.0:7374, reachable at all addresses of this machine; " +
      `no token: ${trustedText("exposed")}`,
  );
  const closed = await check([...flags, "-rpc-auth=x", `-encrypt=${KEY}`]);
  assert.deepEqual(
    securityOf(closed).slice(1, 6).map((line) => line.split("; ")[1]),
    [
      "token from command line",
      "token from command line",
      "anyone may ask for members",
      "members with a key",
      "members with a key",
    ],
  );
});
