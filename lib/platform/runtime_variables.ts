/**
 * The environment variables that steer Deno. They are meant for the user's own programs, so a
 * launcher hides them from our runtime, and our child processes get them back.
 *
 *     user       NODE_OPTIONS=x
 *     runtime    SERF_KEPT_NODE_OPTIONS=x, until `takeKeptVariables`
 *     children   NODE_OPTIONS=x
 *
 * `docs/internals/packaging.md` lists their effects, and the variables that stay visible on purpose.
 * Source: Deno 2.9.5, each read of the environment in `cli`, `runtime`, `libs` and `ext`.
 */

/** The launcher saves the user's value of each hidden variable under this prefix. */
export const KEPT_PREFIX = "SERF_KEPT_";

/** The variables to which a launcher gives its own values. */
export const DENO_CONTROL_VARIABLES: readonly string[] = [
  "DENO_DIR",
  "DENO_DISABLE_NODE_SHIM",
  "DENO_NO_UPDATE_CHECK",
];

export const HIDDEN_VARIABLES: readonly string[] = [
  ...DENO_CONTROL_VARIABLES,
  // These run other code, or something else instead of ours.
  ...["COMPLETE", "DENO_AUTO_SERVE", "DENO_CONNECTED", "NODE_OPTIONS"],
  // These name descriptors or sockets of another program.
  ...["DENO_DONT_USE_INTERNAL_NODE_COMPAT_STATE_FD", "DENO_EXTRA_STDIO_FDS"],
  ...["DENO_PERMISSION_BROKER_PATH", "DENO_UNSTABLE_CONTROL_SOCK"],
  ...["DENO_UNSTABLE_CRON_SOCK", "NODE_CHANNEL_FD", "NODE_UNIQUE_ID"],
  "NODE_CHANNEL_SERIALIZATION_MODE",
  // These write files.
  ...["DENO_AUDIT_PERMISSIONS", "DENO_COVERAGE_DIR", "SSLKEYLOGFILE"],
  "DENO_SNAPSHOT_IMPORT_GRAPH",
  // These print into our output.
  ...["DENO_AUTH_TOKENS", "DENO_LOG", "DENO_LOG_LAZY_LOAD", "NODE_DEBUG"],
  ...["DENO_STARTUP_PHASES", "DENO_TOKIO_METRICS", "NODE_DEBUG_NATIVE"],
  ...["DENO_UNSTABLE_FFI_TRACE_TURBO", "DENO_UNSTABLE_OTEL_DETERMINISTIC"],
  // These tune the runtime.
  ...["DENO_CACHE_DB_MODE", "DENO_COMPAT", "DENO_PATCH_REACT_CVE"],
  ...["DENO_TOKIO_EVENT_INTERVAL", "DENO_TOKIO_GLOBAL_QUEUE_INTERVAL"],
  ...["DENO_TOKIO_MAX_IO_EVENTS_PER_TICK", "DENO_TRACE_PERMISSIONS"],
  ...["DENO_USE_CGROUPS", "DENO_USR2_MEMORY_TRIM", "DENO_V8_FLAGS"],
];

const kept: Record<string, string> = {};

/** The user's values of the hidden variables, for child processes. Empty without a launcher. */
export function keptVariables(): Readonly<Record<string, string>> {
  return kept;
}

/**
 * Removes what the launcher has set from our environment. The user's values do not return there,
 * because Deno reads some variables only when it first needs them.
 */
export function takeKeptVariables(): void {
  for (const name of DENO_CONTROL_VARIABLES) Deno.env.delete(name);
  for (const name of HIDDEN_VARIABLES) {
    try {
      const value = Deno.env.get(KEPT_PREFIX + name);
      if (value === undefined) continue;
      kept[name] = value;
    } catch {
      // Deno can neither read nor pass on a value that is not UTF-8.
    }
    Deno.env.delete(KEPT_PREFIX + name);
  }
}
