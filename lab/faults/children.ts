/**
 * Finds the processes that an agent has started, also through others.
 *
 * A process whose parent was killed has another parent, so the tree of processes does not
 * show it. But it still has the environment of the agent, in which we put a mark. Linux only.
 */

const VARIABLE = "LAB_STARTED_BY";

/** The variable that marks an agent of this run and all that it starts. */
export function markOf(agent: string): Record<string, string> {
  return { [VARIABLE]: `${Deno.pid}/${agent}` };
}

/**
 * The IDs of the processes that have the agent's mark, and of its own children. Those
 * include zombies, which have no environment.
 */
export function childrenOf(agent: string, agentPid: number): number[] {
  const mark = `${VARIABLE}=${markOf(agent)[VARIABLE]}\0`;
  const isChild = (pid: number): boolean =>
    procText(pid, "environ").includes(mark) ||
    procText(pid, "status").includes(`\nPPid:\t${agentPid}\n`);
  return [...Deno.readDirSync("/proc")]
    .map(({ name }) => Number(name))
    .filter((pid) => pid > 0 && pid !== agentPid && isChild(pid));
}

/** Empty if the process has ended, or belongs to another user. */
export function procText(pid: number, name: string): string {
  try {
    return Deno.readTextFileSync(`/proc/${pid}/${name}`);
  } catch {
    return "";
  }
}
