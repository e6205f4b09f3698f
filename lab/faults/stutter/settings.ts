/**
 * The configuration of the agents, and the programs that it names.
 *
 * During the stutter, nearly every program is `nap`, which ends just before or after its timeout.
 * Before and after the stutter, `nap` ends at once and the timeouts are long, so everything must
 * succeed even on a slow machine.
 */

import { CERTIFICATES, type FailingWorkload } from "../failing_workload.ts";
import type { Agent } from "./agent.ts";
import type { Dice } from "./dice.ts";

/** The timeout of checks, handlers and plug-ins during the stutter. */
export const TIMEOUT_MS = 200;
/** The name that the agents announce by mDNS. */
export const CLUSTER = "stutter";
export const CA_FILE = `${CERTIFICATES}/ca.pem`;
/** While this file exists in the working directory, `nap` sleeps. */
export const SLOW_FILE = "slow";
/** How often a reload changes each of the settings that vary. */
const CHANGE_CHANCE = 0.25;

const NAP = "./nap";
const STAYS = "./stays";
const TEMPLATE = "list.liquid";

/** Ports on 127.0.0.1. The sink reads all that it gets. */
export type ServerPorts = Readonly<Record<"http" | "https" | "sink", number>>;

/** Writes the programs and the template into the working directory. */
export function writePrograms(): void {
  const write = (path: string, script: string): void =>
    Deno.writeTextFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  // The process id spreads the times. The start of the program adds a few milliseconds.
  const ms = `$((${TIMEOUT_MS - 35} + $$ * 7 % 40))`;
  // Some naps are long, so that even a slow agent finds a program to kill.
  const sleep = `[ $(($$ % 11)) = 0 ] && exec sleep 2 || exec sleep 0.${ms}`;
  write(NAP, `[ -e ${SLOW_FILE} ] || exit 0\n${sleep}`);
  write(STAYS, `while read -r line; do ${NAP}; echo '{"ok": true}'; done`);
  Deno.writeTextFileSync(
    TEMPLATE,
    "{% for server in servers %}{{ server.name }} {{ server.weight }}\n{% endfor %}",
  );
}

/** What differs between two configurations of an agent. */
interface Variant {
  readonly checkTiming: { readonly interval: string; readonly timeout: string };
  /** The timeout of a program that takes one nap. */
  readonly timeoutMs: number;
  /** Asked once for each setting that a reload may change. */
  isChanged(): boolean;
}

export class Settings {
  readonly #servers: ServerPorts;
  readonly #failing: FailingWorkload;

  constructor(servers: ServerPorts, failing: FailingWorkload) {
    this.#servers = servers;
    this.#failing = failing;
  }

  /** For the time before and after the stutter. */
  calm(agent: Agent): object {
    return this.#settings(agent, {
      checkTiming: { interval: "5s", timeout: "5s" },
      timeoutMs: 20_000,
      isChanged: () => false,
    });
  }

  /** With short timeouts, with checks and plug-ins that always hang, and with random changes. */
  hectic(agent: Agent, dice?: Dice): object {
    const settings = this.#settings(agent, {
      checkTiming: { interval: "1s", timeout: `${TIMEOUT_MS}ms` },
      timeoutMs: TIMEOUT_MS,
      isChanged: () => dice?.chance(CHANGE_CHANCE) ?? false,
    });
    const failingChecks = this.#failing.checks
      .map(({ entry }) => ({ ...entry, interval: "5s" }));
    return {
      ...settings,
      checks: [...settings.checks, ...failingChecks],
      plugins: [...settings.plugins, ...this.#failing.plugins],
    };
  }

  #settings(agent: Agent, variant: Variant): AgentSettings {
    const { name, ip, ports, hasHttps } = agent;
    const { isChanged } = variant;
    const optional = (value: string): string => isChanged() ? "" : value;
    const local = (port: number): string => `127.0.0.1:${port}`;
    return {
      node_name: name,
      bind: ip,
      retry_join: ["127.0.0.1"],
      retry_interval: "1s",
      reconnect_interval: "2s",
      discover: optional(CLUSTER),
      encrypt_key: "MDEyMzQ1Njc4OWFiY2RlZg==",
      log_level: "debug",
      enable_syslog: !isChanged(),
      tags: { role: "web", port: String(this.#servers.http) },
      allow_drain: true,
      snapshot_path: agent.path("snapshot"),
      event_log: agent.path("events"),
      bodies_dir: agent.path("bodies"),
      tls_cert_file: `${CERTIFICATES}/one.pem`,
      tls_key_file: `${CERTIFICATES}/one.key`,
      rpc_addr: local(ports.rpc),
      rpc_tls_addr: optional(local(ports.rpcTls)),
      dns_addr: optional(local(ports.dns)),
      http_addr: optional((hasHttps ? "https://" : "") + local(ports.http)),
      http: { trust_local: true },
      // Nothing listens on these two ports.
      statsd_addr: local(8_125),
      statsite_addr: local(isChanged() ? 8_126 : this.#servers.sink),
      checks: checksOf(this.#servers, variant),
      event_handlers: handlersOf(agent, variant),
      plugins: pluginsOf(agent, variant),
    };
  }
}

interface AgentSettings extends Record<string, unknown> {
  readonly checks: readonly object[];
  readonly plugins: readonly object[];
}

function checksOf(servers: ServerPorts, variant: Variant): object[] {
  const https = `https://127.0.0.1:${servers.https}/`;
  return [
    { name: "exec", exec: [NAP] },
    { name: "shell", exec: `${NAP} & ${NAP}; echo fine` },
    { name: "http", http: `http://127.0.0.1:${servers.http}/`, text: "fine" },
    { name: "https", http: https, tls_ca_file: CA_FILE, text: "fine" },
    { name: "lax", http: https, tls_verify: false },
    { name: "tcp", tcp: `127.0.0.1:${servers.sink}` },
  ].map((check) => ({
    ...check,
    ...variant.checkTiming,
    name: variant.isChanged() ? `${check.name}-renamed` : check.name,
    rise: 1,
    fall: 4,
  }));
}

function handlersOf(agent: Agent, variant: Variant): object[] {
  const { timeoutMs, isChanged } = variant;
  const limits = { timeout: `${timeoutMs}ms`, on_full: "drop-oldest" };
  const longAnswer = "head -c 30000 /dev/zero | tr '\\0' x";
  return [
    { filter: "user:note", script: `cat > ${agent.name}/note` },
    { filter: "user:nap", script: NAP, concurrency: 2, ...limits },
    // These two leave a process behind that holds their output or their input.
    { filter: "user:job", script: `${NAP} & echo begun`, ...limits },
    { filter: "user:file", script: `sleep 0.3 <&0 & ${NAP}`, ...limits },
    {
      filter: "user:nap",
      script: NAP,
      timeout: `${timeoutMs + (isChanged() ? 1 : 0)}ms`,
      resume: "naps",
    },
    {
      filter: "query:ask",
      script: `${NAP}; ${longAnswer}`,
      concurrency: 2,
      ...limits,
    },
    {
      filter: "query:deploy",
      script: `${NAP}; ${NAP}; ${NAP}; echo done`,
      timeout: `${3 * timeoutMs + 20}ms`,
    },
  ];
}

function pluginsOf(agent: Agent, variant: Variant): object[] {
  const timeout = `${variant.timeoutMs}ms`;
  // A new argument makes a reload replace the plug-in.
  const varying = (program: string): string[] =>
    variant.isChanged() ? [program, "changed"] : [program];
  const check = [NAP, "{file}"];
  return [
    {
      use: "template",
      template: `${Deno.cwd()}/${TEMPLATE}`,
      file: agent.path("list"),
      check,
      reload: varying(NAP),
    },
    {
      use: "config-sync",
      config: "app",
      file: agent.path("app"),
      check,
      reload: [NAP],
      verify: [NAP],
    },
    { use: "exec", name: "once", command: [NAP], timeout },
    {
      use: "exec",
      name: "stays",
      command: varying(STAYS),
      stays: true,
      timeout,
    },
  ];
}
