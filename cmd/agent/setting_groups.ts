/** Sorts the settings by subject, for `serf help agent` and `docs/reference/configuration.md`. */

import { type Setting, SETTINGS } from "../../lib/agent/config/table.ts";

/**
 * The keys of each group, in the order in which they are shown. `dns` stands for all keys
 * within it, such as `dns.ttl`.
 */
export const GROUP_KEYS: Readonly<Record<string, readonly string[]>> = {
  "Name and tags": ["node_name", "tags", "tags_file", "on_conflict"],
  "Network": ["bind", "advertise", "interface", "profile"],
  "Joining and leaving": [
    ...["retry_join", "retry_interval", "retry_max_attempts", "start_join"],
    ...["snapshot_path", "rejoin_after_leave", "leave_on_terminate"],
    ...[
      "skip_leave_on_interrupt",
      "cluster_name",
      "expect",
      "discover",
      "mdns",
    ],
  ],
  "Encryption and access": [
    ...["keyring_file", "encrypt_key", "encrypt_verify_incoming"],
    ...["encrypt_verify_outgoing", "rpc_auth", "tokens_file", "tls_cert_file"],
    "tls_key_file",
  ],
  "Ports for clients": [
    ...["rpc_addr", "rpc_tls_addr", "http_addr", "http", "dns_addr", "dns"],
  ],
  "Events and pushed files": [
    ...["event_handlers", "replay_on_join", "event_log", "event_log_mib"],
    ...["bodies_dir", "bodies_port"],
  ],
  "Checks and traffic": [
    "checks",
    "plugins",
    "allow_drain",
    "catch_up",
    "views",
  ],
  "Logs and metrics": [
    ...["log_level", "log_json", "enable_syslog", "syslog_facility"],
    ...["statsd_addr", "statsite_addr"],
  ],
};

/** The group of all settings that `GROUP_KEYS` does not name. */
const OTHERS = "Rarely needed";

/** Returns every setting once, by the title of its group. */
export function settingGroups(): Map<string, Setting[]> {
  const groups = new Map(
    Object.entries(GROUP_KEYS).map(([title, keys]) => [
      title,
      keys.flatMap((key) =>
        SETTINGS.filter(({ label }) => label.split(".")[0] === key)
      ),
    ]),
  );
  const named = new Set([...groups.values()].flat());
  return groups.set(OTHERS, SETTINGS.filter((each) => !named.has(each)));
}
