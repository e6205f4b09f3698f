/**
 * The only place that starts processes. It tracks which children the runtime waits for, and handles
 * a deleted working directory.
 *
 * `lib/net/program.ts` adds time limits, process groups and output handling.
 */

/** By this time after its start, an agent has usually become idle, ms. */
const IDLE_AFTER_MS = 1_000;

const pids = new Set<number>();

/**
 * Starts a child process, and remembers its pid until it ends.
 *
 * @throws {Error} the runtime's, if the program cannot be started
 */
export function startChild(
  path: string,
  options: Deno.CommandOptions,
): Deno.ChildProcess {
  const child = commandOf(path, options).spawn();
  pids.add(child.pid);
  const forget = () => pids.delete(child.pid);
  // The caller handles a rejection of `status`.
  child.status.then(forget, forget);
  return child;
}

/**
 * Runs a short-lived system tool, such as `ps`, and blocks until it has ended.
 *
 * @returns its standard output; `undefined` if it cannot be run
 */
export function runSystemTool(
  path: string,
  args: readonly string[],
): string | undefined {
  try {
    const command = commandOf(path, { args: [...args], stderr: "null" });
    return new TextDecoder().decode(command.outputSync().stdout);
  } catch {
    return undefined;
  }
}

/**
 * Whether the runtime waits for this child. An agent that runs as process 1 reaps all other
 * children itself.
 */
export function isLeftToRuntime(pid: number): boolean {
  return pids.has(pid);
}

/**
 * Loads Deno's code for child processes once the agent is idle. Otherwise that would delay the
 * first child by 10 ms.
 */
export function expectChildren(): Disposable {
  const timer = setTimeout(() => Deno.Command, IDLE_AFTER_MS);
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

/**
 * Deno starts no program in a working directory that is gone, for example because a new
 * release has replaced it. The program then runs in the root directory, unless its path is
 * relative and would name another program there.
 */
function commandOf(path: string, options: Deno.CommandOptions): Deno.Command {
  const isRelative = path.indexOf("/") > 0;
  const runsInRoot = !isRelative && isWorkingDirectoryGone();
  return new Deno.Command(
    path,
    runsInRoot ? { ...options, cwd: "/" } : options,
  );
}

function isWorkingDirectoryGone(): boolean {
  try {
    Deno.cwd();
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}
