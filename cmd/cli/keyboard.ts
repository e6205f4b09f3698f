/**
 * Takes over a terminal for a full-screen command, and restores it.
 *
 * While the keyboard is held, the terminal is in raw mode and shows its
 * alternate screen. Ctrl-C and Ctrl-Z then arrive as keys. A background job
 * does not take the keyboard, because the system would stop it.
 */

import { openLibc } from "../../lib/platform/libc.ts";
import { reportError } from "../../lib/platform/mod.ts";

export interface Keyboard {
  readonly isHeld: boolean;
  /**
   * Takes the keyboard if this process is in the foreground. Call it regularly,
   * because a shell's `fg` sends no signal to a running job.
   */
  take(listener: KeyboardListener): void;
  /** Restores the terminal. It does nothing if the keyboard is not held. */
  release(): void;
  /** Releases the keyboard and stops the job, as Ctrl-Z does. Returns when the job continues. */
  suspend(): void;
}

export interface KeyboardListener {
  onInput(text: string): void;
  /** The screen is blank or overwritten, and must be drawn again. */
  onScreenLost(): void;
  /** The terminal has gone away. */
  onEnd(): void;
}

/** Switches to the alternate screen, hides the cursor, and turns line wrapping off. */
const ENTER = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const LEAVE = "\x1b[?7h\x1b[?25h\x1b[?1049l";

const IS_WINDOWS = Deno.build.os === "windows";
const SIGTSTP = Deno.build.os === "darwin" ? 18 : 20;
/** The signals that end the process, with the exit codes that shells report for them. */
const FATAL_SIGNALS: readonly (readonly [Deno.Signal, number])[] = IS_WINDOWS
  ? [["SIGBREAK", 149]]
  : [["SIGHUP", 129], ["SIGQUIT", 131], ["SIGTERM", 143]];

const JOB_CONTROL = {
  getpgrp: { parameters: [], result: "i32" },
  tcgetpgrp: { parameters: ["i32"], result: "i32" },
  kill: { parameters: ["i32", "i32"], result: "i32" },
} as const;

export class ProcessKeyboard implements Keyboard {
  /** Without the C library, the process counts as the foreground job and Ctrl-Z does nothing. */
  readonly #libc = openJobControl();
  /** The signal handlers; non-empty if and only if the keyboard is held. */
  #handlers: (readonly [Deno.Signal, () => void])[] = [];
  #isReading = false;

  /** @param control writes to the terminal */
  constructor(private readonly control: (text: string) => void) {}

  get isHeld(): boolean {
    return this.#handlers.length > 0;
  }

  take(listener: KeyboardListener): void {
    if (this.isHeld || !this.#isForeground()) return;
    this.#handlers = FATAL_SIGNALS.map(([signal, code]) => [signal, () => {
      this.release();
      Deno.exit(code);
    }]);
    if (!IS_WINDOWS) {
      // After `kill -STOP`, the shell has reset the terminal and written on it.
      this.#handlers.push(["SIGCONT", () => {
        this.release();
        listener.onScreenLost();
      }]);
    }
    for (const each of this.#handlers) Deno.addSignalListener(...each);
    Deno.stdin.setRaw(true);
    this.control(ENTER);
    if (!this.#isReading) this.#read(listener).catch(reportError);
    listener.onScreenLost();
  }

  release(): void {
    if (!this.isHeld) return;
    try {
      if (this.#isForeground()) Deno.stdin.setRaw(false);
      this.control(LEAVE);
    } catch {
      // The terminal has gone away, so there is nothing to restore.
    }
    for (const each of this.#handlers) Deno.removeSignalListener(...each);
    this.#handlers = [];
  }

  suspend(): void {
    if (this.#libc === undefined) return;
    this.release();
    // The whole group stops, including a script that started us. Unlike SIGSTOP,
    // this signal is ignored if no shell could continue the job, as under `ssh -t`.
    this.#libc.kill(0, SIGTSTP);
  }

  #isForeground(): boolean {
    const group = this.#libc?.tcgetpgrp(0) ?? -1;
    return group < 0 || group === this.#libc?.getpgrp();
  }

  async #read(listener: KeyboardListener): Promise<void> {
    this.#isReading = true;
    const decoder = new TextDecoder();
    const buffer = new Uint8Array(1_024);
    while (this.isHeld) {
      const count = await Deno.stdin.read(buffer).catch(() => null);
      if (count === null) return listener.onEnd();
      const bytes = buffer.subarray(0, count);
      listener.onInput(decoder.decode(bytes, { stream: true }));
    }
    this.#isReading = false;
  }
}

function openJobControl():
  | Deno.DynamicLibrary<typeof JOB_CONTROL>["symbols"]
  | undefined {
  try {
    return openLibc(JOB_CONTROL).symbols;
  } catch {
    return undefined;
  }
}
