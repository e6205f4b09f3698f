/**
 * The only place that starts processes. It knows which children the runtime waits for, and
 * what to do if our working directory is gone.
 *
 * Not for time limits, process groups and output: `lib/net/program.ts` adds them.
 */

/** Time from the start of an agent until it is at rest, ms. */
const REST_MS = 1_000;

const pids = new Set<number>();

/** @throws {Error} the runtime's, if the program cannot be started */
export function startChild(
  path: string,
  options: Deno.CommandOptions,
): Deno.ChildProcess {
  const child = commandOf(path, options).spawn();
  pids.add(child.pid);
  const forget = () => pids.delete(child.pid);
  // The caller handles an error of the status.
  child.status.then(forget, forget);
  return child;
}

/**
 * Runs a tool of the system that answers at once, such as `ps`, and blocks until it has ended.
 *
 * @returns its standard output; `undefined` if it cannot be run
 */
export function askSystemTool(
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

/** As process 1, the agent fetches the exit status of all other children itself. */
export function isLeftToRuntime(pid: number): boolean {
  return pids.has(pid);
}

/** Loads the runtime's part for processes early. With the first process, it takes 10 ms. */
export function expectChildren(): Disposable {
  const timer = setTimeout(() => Deno.Command, REST_MS);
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
