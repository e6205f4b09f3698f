/**
 * The files of the short tier that `deno task test` leaves out on Windows. Each has at least one
 * test that fails in Wine. All other files run there, which `deno task test:windows` checks.
 *
 * For a single new test, prefer `ignore: Deno.build.os === "windows"` to an entry here.
 */

import { projectPathOf } from "./tiers.ts";

/** Files by the reason, which completes "files that ...". */
export const NOT_ON_WINDOWS: Readonly<Record<string, readonly string[]>> = {
  "run sh or other programs of Unix": [
    "lab/record/record_test.ts",
    "test/cmd/check_test.ts",
    "test/job_process_test.ts",
    "test/parts/checks/endpoints_test.ts",
    "test/parts/handlers/event_handlers_test.ts",
    "test/parts/handlers/pending_result_test.ts",
    "test/parts/plugins/cycle/cycle_test.ts",
    "test/parts/plugins/drain_test.ts",
    "test/parts/plugins/kinds/config_sync_test.ts",
    "test/parts/plugins/kinds/exec_test.ts",
    "test/parts/plugins/kinds/template_test.ts",
    "test/parts/plugins/privacy_test.ts",
    "test/parts/pushed_files/exchange_test.ts",
    "test/parts/why/agent_doctor_live_test.ts",
    "test/smoke/cluster_test.ts",
  ],
  "expect the paths, file modes or messages of Unix": [
    "test/access/keyring_test.ts",
    "test/agent/check_test.ts",
    "test/agent/config/files_test.ts",
    "test/agent/config/image_files_test.ts",
    "test/agent/config/impossible_values_test.ts",
    "test/agent/metrics_text_test.ts",
    "test/agent/tags/tags_file_test.ts",
    "test/api/serf_node_snapshot_test.ts",
    "test/cmd/agent/check_test.ts",
    "test/cmd/agent_test.ts",
    "test/cmd/messages_test.ts",
    "test/cmd/plugin_test.ts",
    "test/disk/paths_test.ts",
    "test/disk/snapshot_disk_test.ts",
    "test/system/system_error_test.ts",
    "test/net/udp_test.ts",
    "test/parts/checks/warnings_test.ts",
    "test/parts/tls_control/rpc_tls_test.ts",
    "test/run_test.ts",
    "test/tidy_test.ts",
  ],
  "make symbolic links, or remove or replace open files": [
    "test/agent/agent_test.ts",
    "test/agent/config/path_conflicts_test.ts",
    "test/agent/file_locks_test.ts",
    "test/disk/atomic_file_test.ts",
    "test/net/driver_snapshot_test.ts",
    "test/parts/journal/journal_test.ts",
    "test/parts/plugins/entry_test.ts",
    "test/stored/paths_test.ts",
  ],
  "use Unix sockets": [
    "test/api/error_code_test.ts",
    "test/cmd/cli/command_test.ts",
    "test/rpc/port/connection_test.ts",
    "test/net/endpoint_test.ts",
    "test/parts/http/connection_test.ts",
    "test/parts/syslog/syslog_test.ts",
  ],
  "expect sockets to buffer, close and bind as on Unix": [
    "test/agent/open_parts_test.ts",
    "test/net/http_request_test.ts",
    "test/net/tcp_test.ts",
    "test/parts/discovery/discovery_test.ts",
    "test/platform/platform_test.ts",
  ],
};

/** Why Windows leaves a file of the short tier out; `undefined` if it runs there. */
export function whyNotOnWindows(file: string): string | undefined {
  const path = projectPathOf(file);
  return Object.keys(NOT_ON_WINDOWS)
    .find((reason) => NOT_ON_WINDOWS[reason]?.includes(path));
}

/** Tells the user about the files that a run has left out. */
export function notOnWindowsText(files: readonly string[]): string {
  const lines = [...Map.groupBy(files, whyNotOnWindows)]
    .map(([reason, { length }]) => `  files that ${reason}: ${length}\n`);
  return `Not run on Windows: ${files.length} files of the short tier (test/not_on_windows.ts):
${lines.join("")}`;
}
