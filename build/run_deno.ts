/**
 * Runs `deno ARGS` with the Deno that runs the build, and returns its standard
 * output.
 *
 * @throws {Error} with its error output if it fails
 */
export async function runDeno(
  args: readonly string[],
  folder = ".",
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...args],
    cwd: folder,
    env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", ...env },
    stdin: "null",
  }).output();
  const text = new TextDecoder();
  if (success) return text.decode(stdout);
  throw new Error(`deno ${args[0]} has failed:\n${text.decode(stderr)}`);
}
