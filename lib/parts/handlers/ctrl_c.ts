/** On Windows, the Ctrl-C that stops the agent reaches all scripts, because they share its console. */

import { failureText, type ProgramEnd } from "../../process/program.ts";

/** `STATUS_CONTROL_C_EXIT`: Windows has ended the process for Ctrl-C, or with its console. */
const CONTROL_C_EXIT = 0xc000013a | 0;
/** Matches the scripts that may exit with 0 when they are interrupted, as `powershell -File` does. */
const HIDES_CTRL_C = /powershell|pwsh|\.(ps1|bat|cmd)\b/i;

/** Notes whether the agent gets a Ctrl-C or Ctrl-Break on Windows, until it is disposed. */
export function watchCtrlC(): Disposable & { hasCome: boolean } {
  const watch = { hasCome: false, [Symbol.dispose]() {} };
  if (Deno.build.os !== "windows") return watch;
  const note = () => watch.hasCome = true;
  const signals = ["SIGINT", "SIGBREAK"] as const;
  for (const signal of signals) Deno.addSignalListener(signal, note);
  watch[Symbol.dispose] = () => {
    for (const signal of signals) Deno.removeSignalListener(signal, note);
  };
  return watch;
}

/** @param sawCtrlC whether the agent got a Ctrl-C while the script ran */
export function isEndedByCtrlC(
  script: string,
  end: ProgramEnd,
  sawCtrlC: boolean,
): boolean {
  if (end.kind === "exited" && end.code === CONTROL_C_EXIT) return true;
  return sawCtrlC &&
    (failureText(end) !== undefined || HIDES_CTRL_C.test(script));
}
