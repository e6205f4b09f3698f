/** Runs commands of `serf`, logs them, and watches them for internal errors and hangs. */

import { SerfProcess } from "../../../test/tools/process.ts";
import { comesTrue, pause } from "../../../test/tools/until.ts";
import type { Agent } from "./agent.ts";
import type { Dice } from "./dice.ts";
import { INTERNAL_ERROR, type Run } from "./run.ts";
import { CA_FILE } from "./settings.ts";

/** No command takes this long, unless it hangs. */
const COMMAND_MS_MAX = 300_000;
/** The first SIGINT may only begin a clean-up, so it is repeated. */
const INTERRUPT_EVERY_MS = 20_000;
/** The log has this much of the end of a command's output. */
const LOGGED_CHARS = 2_000;

export interface CommandOptions {
  /** With dice, the command is frozen again and again. */
  readonly dice?: Dice;
  /** When it gets SIGINT; by default never. It needs `dice`. */
  readonly interruptAfterMs?: number;
  readonly usesTls?: boolean;
}

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  /** The command line, the exit code and the end of all output. */
  readonly summary: string;
}

/**
 * Runs a command against an agent. Any exit code is allowed.
 *
 * @param line the arguments, separated by blanks
 */
export async function runCommand(
  run: Run,
  { name, ports }: Agent,
  line: string,
  { dice, interruptAfterMs = Infinity, usesTls }: CommandOptions = {},
): Promise<CommandResult> {
  const env = usesTls
    ? { SERF_RPC_ADDR: `tls://127.0.0.1:${ports.rpcTls}`, SERF_RPC_CA: CA_FILE }
    : { SERF_RPC_ADDR: `127.0.0.1:${ports.rpc}` };
  const program = run.job.serf;
  await using command = new SerfProcess(line.split(" "), { program, env });
  run.count("commands");
  if (dice) void disturb(run, command, dice.split(), interruptAfterMs);
  await comesTrue(() => command.isOver, {
    withinMs: COMMAND_MS_MAX,
    everyMs: 50,
  });
  const { isOver, status, stdout, stderr } = command;
  const code = status?.code ?? -1;
  const output = stdout + stderr;
  const title = `${name}$ serf ${line}`;
  const summary = `${title} -> ${code}\n${output.slice(-LOGGED_CHARS)}`;
  const entry = `${new Date().toISOString()} ${summary}\n`;
  Deno.writeTextFileSync("commands.log", entry, { append: true });
  if (!isOver) run.fail(`A command hangs: ${summary}`);
  const error = INTERNAL_ERROR.exec(output)?.[0];
  if (error) run.fail(`A command has printed "${error}": ${summary}`);
  return { code, stdout, summary };
}

async function disturb(
  run: Run,
  command: SerfProcess,
  dice: Dice,
  interruptAfterMs: number,
): Promise<void> {
  let interruptAtMs = performance.now() + interruptAfterMs;
  while (true) {
    await pause(dice.between(20, 400));
    if (command.status !== undefined) return;
    run.count("freezes of commands");
    command.signal("SIGSTOP");
    await pause(dice.between(0, 300));
    command.signal("SIGCONT");
    if (performance.now() < interruptAtMs) continue;
    run.count("interrupts of commands");
    command.signal("SIGINT");
    interruptAtMs = performance.now() + INTERRUPT_EVERY_MS;
  }
}
