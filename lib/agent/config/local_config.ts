/**
 * The environment variable that holds a configuration as JSON, as
 * `CONSUL_LOCAL_CONFIG` does in Consul's container image. Its text is read like
 * one more file, after all others (`files.ts`).
 */

/** The name of the variable, and the `origin` of its layer of settings. */
export const LOCAL_CONFIG = "SERF_LOCAL_CONFIG";

/** Whether the origin of a layer is a path, and not the variable or the command line. */
export function isFileOrigin(origin: string | undefined): origin is string {
  return origin !== undefined && origin !== LOCAL_CONFIG;
}

/**
 * Returns the text of the variable, and removes it from the environment of this
 * process. It may hold a key or a token, which child processes must not inherit.
 *
 * @returns `undefined` if the variable is not set, empty or blank
 */
export function takeLocalConfig(
  env: (name: string) => string | undefined,
): string | undefined {
  const text = env(LOCAL_CONFIG);
  if (text === undefined) return undefined;
  Deno.env.delete(LOCAL_CONFIG);
  return text.trim() === "" ? undefined : text;
}
