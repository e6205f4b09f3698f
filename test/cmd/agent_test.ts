/**
 * Compares `serf agent` with recorded output of HashiCorp's Serf. The recordings
 * name loopback addresses that may be missing or in use here. They are replaced
 * by free ones, in the arguments and in the expected output.
 */

import assert from "node:assert/strict";
import { trustedText } from "../tools/local_users.ts";
import { startUpRows, startUpTable } from "../../lib/agent/console.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { readSettings } from "../agent/read_settings.ts";
import { PortSource } from "../tools/e2e/ports.ts";
import { serf } from "../tools/command.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { tempFolder } from "../tools/folder.ts";
import { until } from "../tools/until.ts";

interface Recording {
  readonly name: string;
  readonly args: readonly string[];
  readonly exitCode: number;
  readonly stdout: string;
}

const { cases: RECORDINGS } = JSON.parse(
  Deno.readTextFileSync(
    new URL("../vectors/agent_output.json", import.meta.url),
  ),
) as { cases: readonly Recording[] };

/** Exit code of agents that were up, so that the recorder stopped them. */
const RAN_ON = -9;
const LOG_BEGINS = "==> Log data will now stream in as it occurs:\n\n";

/** The files that the recordings read. */
const FOLDER = tempFolder({
  "tags.json": '{\n  "n": "1",\n  "role": "web"\n}',
  "tarr.json": '["a"]',
  "tbad.json": "no json",
});
const folder = FOLDER.path;
Deno.test.afterAll(() => FOLDER[Symbol.dispose]());

/** Replaces each recorded loopback address by a free one. */
function relocate(recording: Recording): {
  args: string[];
  stdout: string;
  addresses: string[];
} {
  const addresses = new Map<string, string>();
  const take = (recorded: string, port: string): string => {
    const known = addresses.get(recorded);
    if (known !== undefined) return known;
    if (port === "1") return "127.0.0.1:1";
    const free = freeAddress();
    addresses.set(recorded, free);
    return free;
  };
  const args = recording.args.map((arg) =>
    arg.replace(/127\.0\.0\.\d+:(\d+)/g, take).replace("/tmp/x", folder)
  );
  const stdout = recording.stdout
    .replaceAll("/tmp/x", folder)
    .replace(/127\.0\.0\.\d+:(\d+)/g, take)
    .replace(/"(127\.0\.0\.\d+)" port (\d+)/g, (_, host, port) => {
      const [ip, free] = take(`${host}:${port}`, port).split(":");
      return `"${ip}" port ${free}`;
    })
    .replace(/Failed to join 127\.0\.0\.\d+:/g, "Failed to join 127.0.0.1:");
  return { args, stdout, addresses: [...addresses.values()] };
}

/** A reserved block, because other tests get ports from the system meanwhile. */
const ports = new PortSource();
// Takes hold of its block of ports before the first test begins.
ports.take("127.0.0.1");
Deno.test.afterAll(() => ports[Symbol.dispose]());

function freeAddress(): string {
  return ports.take("127.0.0.1").text;
}

function listenAt(address: string): Deno.TcpListener {
  const [hostname = "", port] = address.split(":");
  return Deno.listen({ hostname, port: Number(port) });
}

/**
 * Runs an agent until it has printed what is wanted, and lets it leave.
 *
 * @param whileUp called with a client of it
 * @returns all that it has printed
 */
async function runBriefly(
  args: readonly string[],
  rpcAddress: string,
  isUp: (stdout: string) => boolean = (text) => text.includes("agent starting"),
  whileUp: (client: RpcClient) => Promise<void> = async () => {},
): Promise<FakeTerminal> {
  const terminal = new FakeTerminal();
  const ended = serf(["agent", ...args], { terminal });
  await until("the agent", () => isUp(terminal.stdout));
  using client = await RpcClient.connect({ address: rpcAddress });
  await whileUp(client);
  await client.leave();
  assert.equal((await ended).code, 0);
  return terminal;
}

/** The lines of the log, without their times. */
function logOf({ stdout }: FakeTerminal): string[] {
  const [, log = ""] = stdout.split(LOG_BEGINS);
  return withoutTimes(log).split("\n");
}

function withoutTimes(log: string): string {
  return log.replace(/^ {4}\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d /gm, "    ");
}

Deno.test("agent fails like HashiCorp's Serf, with the same messages and exit code", async () => {
  for (const recording of RECORDINGS) {
    if (recording.exitCode === RAN_ON) continue;
    const { args, stdout, addresses } = relocate(recording);
    // In these recordings the second address, or the only one, was taken.
    using _busy = recording.name.includes("busy")
      ? listenAt(addresses.at(recording.name.includes("rpc") ? 1 : 0) as string)
      : undefined;
    const printed = await serf(["agent", ...args]);
    if (recording.name.includes("join-fail")) {
      assert.match(printed.stdout, /With -retry-join instead of -join/);
    }
    // Our additional line.
    const said = printed.stdout.replace(
      /^ {4}(did you mean|The agent has stopped\.|-[a-z-]+|\S+, line 1, column) .*\n/m,
      "",
    );
    assert.deepEqual(
      { ...printed, stdout: said },
      { code: recording.exitCode, stdout, stderr: "" },
      recording.name,
    );
  }
});

Deno.test("agent prints its settings, then the log", async () => {
  for (const recording of RECORDINGS) {
    if (recording.exitCode !== RAN_ON) continue;
    const { args, stdout, addresses } = relocate(recording);
    // HashiCorp's Serf does not say what it ignores.
    const warnings = recording.name === "agent-err-extra-positional" ? 1 : 0;
    const count = stdout.split("\n").length - 1 + warnings;
    const terminal = await runBriefly(
      args,
      addresses[1] as string,
      (text) => text.split("\n").length > count,
    );
    const [head = "", log = ""] = stdout.split(LOG_BEGINS);
    assert.equal(terminal.stdout.split(LOG_BEGINS)[0], head, recording.name);
    const lines = logOf(terminal);
    for (const warning of lines.splice(0, warnings)) {
      assert.match(warning, /\[WARN\] agent: Ignoring argument 5 /);
    }
    const expected = withoutTimes(log).trimEnd()
      .replace(/127\.0\.0\.\d+$/gm, "127.0.0.1").split("\n");
    assert.deepEqual(lines.slice(0, expected.length), expected);
    assert.deepEqual(lines.slice(-3), [
      "    [INFO] agent: requesting serf shutdown",
      "    [INFO] agent: shutdown complete",
      "",
    ]);
  }
});

Deno.test("agent lists all its ports, who may use them, and what is open to others", async () => {
  const [bind, rpc, http] = [freeAddress(), freeAddress(), freeAddress()];
  const open = rpc.replace("127.0.0.1", "0.0.0.0");
  const args = [`-bind=${bind}`, `-rpc-addr=${open}`, `-http-addr=${http}`];
  const all = "all addresses of this machine";
  const forAll = `no token: ${trustedText("exposed")}`;
  const lines = logOf(await runBriefly(args, rpc));
  assert.equal(
    lines[0],
    `    [WARN] agent: Anyone who can reach ${open} can control this ` +
      `agent: it listens on ${all} and 'rpc_auth' is not set`,
  );
  assert.deepEqual(lines.filter((line) => line.includes("agent: Open ")), [
    `    [INFO] agent: Open RPC port: ${open}, reachable at ${all}; ${forAll}`,
    `    [INFO] agent: Open HTTP port: ${http}, only for this machine; no token: anyone may read`,
    `    [INFO] agent: Open gossip: ${bind}, only for this machine; no key: anyone may join`,
  ]);
});

Deno.test("agent says what is wrong with its files at once, in its log, and at a reload", async () => {
  using files = tempFolder();
  const write = (text: string) => files.write("a.json", text);
  const path = write('{"profile": "wan",\n"profile": "lan"}');
  const rpc = freeAddress();
  const text =
    `${path}, line 2: "profile" appears twice; the first one, in line 1, is ignored`;
  const args = [`-bind=${freeAddress()}`, `-rpc-addr=${rpc}`];
  const { stdout, stderr } = await runBriefly(
    [...args, `-config-file=${path}`],
    rpc,
    undefined,
    async (client) => {
      assert.deepEqual((await client.reloadReport()).warnings, [text]);
      write('{"profile": "lan"}}');
      const { warnings = [] } = await client.reloadReport();
      assert.match(warnings.join(), /the text after them is ignored$/);
      write('{"event_handlers": ["/no/such.sh"], "tags": {"a": "1"}}');
      const { changed, warnings: later = [] } = await client.reloadReport();
      assert.deepEqual(changed, ["tags", "event_handlers"]);
      assert.match(later.join(), /\/no\/such\.sh/);
      for (
        const badSetting of [
          '"log_level": "loud"',
          '"profile": "moon"',
          `"tags": {"b": "${"x".repeat(600)}"}`,
        ]
      ) {
        write(
          `{"tags": {"c": "3"}, "leave_on_terminate": true, ${badSetting}}`,
        );
        await assert.rejects(client.reloadReport(), badSetting);
        const [self] = await client.members();
        assert.deepEqual(self?.tags, new Map([["a", "1"]]), badSetting);
      }
    },
  );
  assert.equal(stderr, `==> Warning: ${text}\n`);
  assert.ok(stdout.includes(`[WARN] agent: ${text}\n`));
});

Deno.test("agent reads its keys from a keyring file, and warns if others can", async () => {
  using files = tempFolder({ keys: `["${btoa("0123456789abcdef")}"]` });
  const path = files.at("keys");
  const rpc = freeAddress();
  if (Deno.build.os !== "windows") Deno.chmodSync(path, 0o644);
  const terminal = await runBriefly(
    [`-bind=${freeAddress()}`, `-rpc-addr=${rpc}`, `-keyring-file=${path}`],
    rpc,
  );
  assert.match(terminal.stdout, /^ {22}Encrypted: true$/m);
  const lines = logOf(terminal);
  if (Deno.build.os !== "windows") {
    assert.equal(
      lines.shift(),
      "    [WARN] agent: Every user of this machine can read the " +
        `encryption keys in ${path}: its mode is 0644`,
    );
  }
  assert.deepEqual(lines.slice(0, 2), [
    `    [INFO] agent: Restored keyring with 1 keys from ${path}`,
    "    [INFO] agent: Serf agent starting",
  ]);
});

/** The objects that an agent has written, one on each line. */
function readJsonLines(stdout: string): Record<string, unknown>[] {
  assert.ok(stdout.endsWith("\n"));
  return stdout.trimEnd().split("\n").map((line) => JSON.parse(line));
}

Deno.test("agent -log-json writes only JSON objects, even during start-up or if that fails", async () => {
  const [bind, rpc] = [freeAddress(), freeAddress()];
  const addresses = [`-bind=${bind}`, `-rpc-addr=${rpc}`];
  const args = ["-log-json", "-node=j", "-role=web", ...addresses];
  const { stdout } = await runBriefly(args, rpc);
  const entries = readJsonLines(stdout);
  const role = "Deprecation warning: 'Role' has been replaced with 'Tags'";
  assert.deepEqual(entries.slice(0, 5).map((entry) => entry["@message"]), [
    role,
    "Starting Serf agent...",
    "Starting Serf agent RPC...",
    "Serf agent running!",
    "Serf agent starting",
  ]);
  const { "@timestamp": _, ...introduction } = entries[3]!;
  assert.deepEqual(introduction, {
    "@level": "info",
    "@message": "Serf agent running!",
    node_name: "j",
    bind_addr: bind,
    rpc_addr: rpc,
    encrypted: false,
    snapshot: false,
    profile: "lan",
    message_compression_enabled: true,
  });
  assert.equal(entries[4]?.["@module"], "agent");

  const config = { log_json: true, role: "web", profile: "fast" };
  using files = tempFolder({ "a.json": JSON.stringify(config) });
  const failed = await serf(["agent", `-config-file=${files.at("a.json")}`]);
  assert.equal(failed.code, 1);
  const said = readJsonLines(failed.stdout).map((entry) => [
    entry["@level"],
    String(entry["@message"]).split("\n")[0],
  ]);
  assert.deepEqual(said, [["info", role], ["error", "Unknown profile: fast"]]);
});

Deno.test("agent reports wrong flags on standard error and names its help", async () => {
  assert.deepEqual(await serf(["agent", "-nope"]), {
    code: 1,
    stderr: "flag provided but not defined: -nope\n    Did you mean -node?\n",
    stdout:
      "==> Usage: serf agent [options]\nFor all options: serf agent -help\n",
  });
});

Deno.test("startUpTable() aligns all rows except one, like HashiCorp's Serf", async () => {
  const settings = await readSettings([{
    nodeName: "adv",
    bind: "[::1]:0",
    advertise: "127.0.0.50:12345",
    encryptKey: "AAECAwQFBgcICQoLDA0ODw==",
    profile: "wan",
    rpcAddr: "localhost:0",
    disableCompression: true,
    snapshotPath: "/var/lib/serf/snapshot",
  }], { hostname: () => "" });
  const rows = startUpTable(
    startUpRows(
      settings,
      { host: "::1", port: 29946 },
      { host: "127.0.0.1", port: 7374 },
      [{ label: "DNS addr", value: "127.0.0.1:7353", isQuoted: true }],
    ),
  );
  assert.deepEqual(rows, [
    "                  Node name: 'adv'",
    "                  Bind addr: '[::1]:29946'",
    "Advertise addr: '127.0.0.50:12345'",
    "                   RPC addr: '127.0.0.1:7374'",
    "                   DNS addr: '127.0.0.1:7353'",
    "                  Encrypted: true",
    "                   Snapshot: true",
    "                    Profile: wan",
    "Message Compression Enabled: false",
  ]);
});
