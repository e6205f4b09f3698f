/**
 * Defines the agent's own settings, in the order in which `serf agent -check` lists them. The
 * engine's settings are defined in `lib/serf/config.ts` and `lib/swim/config.ts`, and a part's
 * settings in its `part.ts`.
 *
 * Source: serf `config.go` (Config, DefaultConfig), and `docs/agent/options`.
 */

import { PATH, type SettingDefinition } from "../../kit/setting.ts";
import { VIEW_SETTINGS } from "../../views/settings.ts";
import type { KindValues } from "../../parts/part.ts";
import { SERF_SETTINGS } from "../../serf/config.ts";
import { SWIM_SETTINGS } from "../../swim/config.ts";

export type AgentSettingDefinition = SettingDefinition<KindValues>;

const ADDRESS =
  'an address, such as "10.0.0.1", "10.0.0.1:7946" or "[::1]:7946"';
const ADDRESSES = 'a list of addresses, such as ["10.0.0.1:7946"]';
const INTERFACE = 'the name of a network interface, such as "eth0"';

/**
 * The engine's definitions, destructured so that each can take its own position in the
 * table.
 */
const {
  protocolVersion,
  broadcastTimeoutMs,
  reconnectIntervalMs,
  reconnectTimeoutMs,
  tombstoneTimeoutMs,
  queryBytesMax,
  queryResponseBytesMax,
  userEventBytesMax,
  crashEvidence,
  silenceEvidence,
  validateNodeNames,
  clusterName,
  label,
  verifyIncoming,
  verifyOutgoing,
  ...otherEngineSettings
} = { ...SWIM_SETTINGS, ...SERF_SETTINGS };

export const AGENT_SETTINGS = {
  nodeName: {
    kind: "text",
    key: "node_name",
    foreignKeys: ["hostname", "name"],
    flag: "node=HOSTNAME",
    takes: 'a string, such as "web-1"',
    effect: "Name of this member, unique in the cluster",
    appliedBy: "restart",
  },
  tags: {
    kind: "map",
    key: "tags",
    foreignKeys: ["node_meta"],
    flag: "tag KEY=VALUE",
    takes: 'an object of strings, such as {"role": "web"}',
    effect: "Tags of this member, which filters and handlers see",
    help: "Tag of this member. May be given several times",
    appliedBy: "reload",
  },
  tagsFile: {
    kind: "text",
    key: "tags_file",
    flag: "tags-file=FILE",
    takes: PATH,
    effect: "File that stores the tags across restarts",
    needs: ["read", "write"],
    lock: { kind: "shared", effect: "'serf tags' and 'serf drain' fail here" },
    appliedBy: "restart",
  },
  role: {
    kind: "text",
    key: "role",
    flag: "role=ROLE",
    takes: 'a string, such as "web"',
    effect: "Deprecated way to set the `role` tag; prints a warning",
    help: "Deprecated: use -tag role=ROLE",
    appliedBy: "reload",
  },
  bind: {
    kind: "text",
    default: "0.0.0.0",
    key: "bind",
    foreignKeys: ["bind_addr", "bind_address"],
    flag: "bind=0.0.0.0:7946",
    takes: ADDRESS,
    effect:
      "Address for gossip, over UDP and TCP. Write IPv6 addresses in brackets: [::1] or [::1]:7946; [::] listens on IPv6 and IPv4. Port 0 lets the system choose",
    limitsAccess: true,
    guard: "gossipAddress",
    appliedBy: "restart",
  },
  interfaceName: {
    kind: "text",
    key: "interface",
    flag: "iface=NAME",
    takes: INTERFACE,
    effect:
      "Network interface to bind to, by its first address; if -bind names an address, the interface must have it",
    limitsAccess: true,
    guard: "gossipAddress",
    appliedBy: "restart",
  },
  advertise: {
    kind: "text",
    key: "advertise",
    foreignKeys: ["advertise_addr", "advertise_address"],
    flag: "advertise=ADDRESS",
    takes: ADDRESS,
    effect:
      "Address that other members use to reach this one, if it differs from the bind address",
    appliedBy: "restart",
  },
  profile: {
    kind: "text",
    default: "lan",
    key: "profile",
    flag: "profile",
    takes: '"lan", "wan" or "local"',
    effect: "Timing for the network between the members: lan, wan or local",
    appliedBy: "restart",
  },
  protocolVersion,
  rpcAddr: {
    kind: "text",
    default: "127.0.0.1:7373",
    key: "rpc_addr",
    flag: "rpc-addr",
    takes:
      'an address with a port, such as "127.0.0.1:7373", or "unix:///run/serf/rpc.sock"',
    effect:
      "Address of the RPC port: HOST:PORT, or unix:///PATH for a socket that only its owner may use",
    limitsAccess: true,
    guard: "rpcAddress",
    appliedBy: "restart",
  },
  rpcAuth: {
    kind: "text",
    key: "rpc_auth",
    flag: "rpc-auth=TOKEN",
    effect: "Token that commands must present",
    help:
      "Token that commands must present. Other users of this machine can see flags in the process list, so prefer a configuration file",
    isSecret: true,
    guard: "tokens",
    appliedBy: "reload",
  },
  tlsCertFile: {
    kind: "text",
    key: "tls_cert_file",
    flag: "tls-cert-file=FILE",
    takes: PATH,
    effect:
      "Certificate chain for the TLS ports, in PEM. A reload reads it again",
    appliedBy: "reload",
    needs: ["read"],
  },
  tlsKeyFile: {
    kind: "text",
    key: "tls_key_file",
    flag: "tls-key-file=FILE",
    takes: PATH,
    effect: "Private key of the TLS certificate, in PEM",
    guard: "tlsKey",
    appliedBy: "reload",
    holds: "the private key",
  },
  logLevel: {
    kind: "text",
    default: "INFO",
    key: "log_level",
    flag: "log-level=info",
    takes: '"trace", "debug", "info", "warn" or "err"',
    effect: "Lowest level that is logged: trace, debug, info, warn or err",
    appliedBy: "reload",
  },
  logJson: {
    kind: "boolean",
    key: "log_json",
    flag: "log-json",
    effect:
      "Writes all standard output as JSON, one object per line, with the same keys as Consul's logs",
    appliedBy: "reload",
  },
  startJoin: {
    kind: "list",
    key: "start_join",
    flag: "join=ADDRESS",
    takes: ADDRESSES,
    effect:
      "Members to join at start, or sources of their addresses, such as `srv:_serf._udp.example.com`. The agent exits if it reaches none",
    help:
      "Member to join at start: HOST, HOST:PORT or NAME/HOST:PORT; or a source of addresses: srv:NAME, dns:NAME, file:PATH, exec:COMMAND, a URL or k8s:service=NAME. May be given several times. The agent exits if it reaches none",
    appliedBy: "reload",
  },
  retryJoin: {
    kind: "list",
    key: "retry_join",
    flag: "retry-join=ADDRESS",
    takes: ADDRESSES,
    effect:
      "Members to join, or sources of their addresses as in `start_join`. Retried until a member is reached",
    help:
      "Member to join, tried again until one is reached: HOST, HOST:PORT, or a source of addresses as for -join. May be given several times",
    appliedBy: "reload",
  },
  retryIntervalMs: {
    kind: "duration",
    default: 30_000,
    key: "retry_interval",
    flag: "retry-interval",
    effect: "Pause between the attempts of -retry-join, at least 1s",
    appliedBy: "reload",
  },
  retryMaxAttempts: {
    kind: "integer",
    key: "retry_max_attempts",
    flag: "retry-max",
    takes: "a whole number, such as 5",
    effect:
      "How many times -retry-join retries before the agent exits; 0 for no limit",
    appliedBy: "reload",
  },
  replayOnJoin: {
    kind: "boolean",
    key: "replay_on_join",
    flag: "replay",
    effect: "Delivers user events from before a join",
    appliedBy: "reload",
  },
  leaveOnTerminate: {
    kind: "boolean",
    key: "leave_on_terminate",
    effect: "Leaves the cluster on SIGTERM",
    appliedBy: "reload",
  },
  skipLeaveOnInterrupt: {
    kind: "boolean",
    key: "skip_leave_on_interrupt",
    effect: "Does not leave the cluster on SIGINT",
    appliedBy: "reload",
  },
  broadcastTimeoutMs,
  reconnectIntervalMs,
  reconnectTimeoutMs,
  tombstoneTimeoutMs,
  queryBytesMax,
  queryResponseBytesMax,
  userEventBytesMax,
  disableNameResolution: {
    kind: "boolean",
    key: "disable_name_resolution",
    effect:
      "Only warns when two members have the same name, instead of letting the cluster vote",
    appliedBy: "reload",
  },
  disableCoordinates: {
    kind: "boolean",
    key: "disable_coordinates",
    effect: "Turns off network coordinates, which `serf rtt` uses",
    appliedBy: "restart",
  },
  crashEvidence,
  silenceEvidence,
  validateNodeNames,
  enableCompression: {
    kind: "boolean",
    key: "enable_compression",
    effect:
      "Has no effect, as in HashiCorp's Serf. Compression is on, unless you give the flag `-disable-compression`",
    isIgnored: true,
    appliedBy: "restart",
  },
  facts: {
    kind: "boolean",
    default: true,
    key: "facts",
    effect:
      "Records observations about other members for `serf why`, in 90 kB of memory",
    appliedBy: "restart",
  },
  disableCompression: {
    kind: "boolean",
    flag: "disable-compression",
    effect:
      "Does not compress outgoing messages. Compressed messages are still accepted",
    appliedBy: "restart",
  },
  ...VIEW_SETTINGS,
  clusterName,
  label,
  onConflict: {
    kind: "text",
    default: "stop",
    key: "on_conflict",
    takes: '"stop", "rename" or "wait"',
    effect:
      "What to do when this member loses a name conflict: exit with 1 (stop), rejoin with digits appended to the name (rename), or retry until the name is free (wait)",
    appliedBy: "reload",
  },
  verifyIncoming,
  verifyOutgoing,
  ...otherEngineSettings,
} satisfies Readonly<Record<string, AgentSettingDefinition>>;
