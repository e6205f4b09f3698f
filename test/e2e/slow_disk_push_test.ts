/**
 * A staged push whose last step outlasts the lease of the command, because the sender's disk is slow.
 * If the lease expired, the servers would load the old file again, and then the new one.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { LEASE_MS } from "../../lib/parts/rollout/state_machine.ts";
import { runCli, testProgram } from "../tools/e2e/harness.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { untilTrue } from "../tools/until.ts";

const SERVERS = ["web1", "web2"] as const;
const NEW = "new\n";
/** Leaves the servers time to go back after the lease, ms. */
const FLUSH_MS = LEASE_MS + 5_000;
const COMMAND_MS_MAX = 300_000;

/** The flags of an agent that takes pushed files. */
function agentArgs(folder: Folder, name: string, settings: object): string[] {
  const config = JSON.stringify({
    node_name: name,
    bind: freeAddress().text,
    rpc_addr: freeAddress().text,
    bodies_dir: folder.at(`${name}/bodies`),
    bodies_port: freeAddress().port,
    ...settings,
  });
  return [
    "agent",
    `-config-file=${folder.write(`${name}/agent.json`, config)}`,
  ];
}

/** A plug-in whose service appends each file that it loads to the file `loads`. */
function serviceOf(folder: Folder, name: string): object {
  const file = folder.at(`${name}/app`);
  const loads = folder.write(`${name}/loads`, "");
  const reload = ["sh", "-c", 'cat "$0" >> "$1"', file, loads];
  return { use: "config-sync", config: "app", file, reload };
}

/** Starts a program so that each flush of this file is slow. The program keeps its process id. */
function withSlowFlushOf(path: string, logFile: string): string[] {
  return [
    ...["strace", "--daemonize", "--follow-forks", "--seccomp-bpf"],
    ...[`--output=${logFile}`, `--trace-path=${path}`],
    "--trace=fsync,fdatasync",
    `--inject=fsync,fdatasync:delay_enter=${FLUSH_MS}ms`,
  ];
}

testProgram("a staged push keeps its lease through a slow flush", async () => {
  using folder = tempFolder({ old: "old\n", new: NEW });
  await using agents = new AsyncDisposableStack();
  const [bind, rpc] = [freeAddress().text, freeAddress().text];
  const digest = createHash("sha256").update(NEW).digest("hex");
  const through = withSlowFlushOf(
    folder.at(`sender/bodies/${digest}`),
    folder.at("flushes"),
  );
  const args = agentArgs(folder, "sender", { bind, rpc_addr: rpc });
  await agents.use(new SerfProcess(args, { through })).ready();
  for (const name of SERVERS) {
    const settings = { retry_join: [bind], plugins: [serviceOf(folder, name)] };
    await agents.use(new SerfProcess(agentArgs(folder, name, settings)))
      .ready();
  }
  const serf = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await runCli("ours", args, {
      env: { SERF_RPC_ADDR: rpc },
      timeoutMs: COMMAND_MS_MAX,
    });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const loads = () => SERVERS.map((name) => folder.read(`${name}/loads`));
  await untilTrue("the servers have joined", async () => {
    const members = await serf("members", "-status=alive");
    return SERVERS.every((name) => members.includes(name));
  });
  await serf("config", "push", "app", folder.at("old"));
  await untilTrue(
    "the servers load the old file",
    () => loads().every((text) => text === "old\n") || loads(),
  );

  const waves = ["-canary=web1", "-batch=1", "-settle=0s"];
  await serf("config", "push", ...waves, "app", folder.at("new"));

  assert.match(folder.read("flushes"), /sync\(.*DELAYED/);
  assert.deepEqual(loads(), ["old\nnew\n", "old\nnew\n"]);
}, { needs: ["strace"] });
