/** A terminal for tests that keeps the output. */

import type { Keyboard } from "../../cmd/cli/keyboard.ts";
import {
  type Permission,
  Terminal,
  type TerminalSize,
  timeLeftText,
} from "../../cmd/cli/terminal.ts";

export class FakeTerminal extends Terminal {
  isTerminal = false;
  /** Whether the command believes that both outputs are read as one. */
  isMerged = false;
  stdout = "";
  stderr = "";
  /** By default so wide that no message is wrapped, whatever the length of its temporary paths. */
  fits: TerminalSize = { columns: 1_000, rows: 24 };
  /** What a person was told to wait for, the latest last. */
  readonly waits: string[] = [];
  isWaitShown = false;
  /** What the command has not given up; undefined when it gave up nothing. */
  kept: readonly Permission[] | undefined;
  #interrupt: (() => void) | undefined;

  /** @param variables those of the environment */
  constructor(readonly variables: Record<string, string> = {}) {
    super();
  }

  /** Whether the command would survive an interrupt. */
  get isListening(): boolean {
    return this.#interrupt !== undefined;
  }

  interrupt(): void {
    this.#interrupt?.();
  }

  size(): TerminalSize {
    return this.fits;
  }

  control(text: string): void {
    this.stdout += text;
  }

  protected outRaw(bytes: Uint8Array): void {
    this.stdout += new TextDecoder().decode(bytes);
  }

  protected errRaw(text: string): void {
    this.stderr += text;
  }

  protected hasOneOutput(): boolean {
    return this.isMerged;
  }

  showTimeLeft(what: string, leftMs: number): void {
    if (!this.isTerminal) return;
    this.waits.push(`${what}, ${timeLeftText(leftMs)}`);
    this.isWaitShown = true;
  }

  hideTimeLeft(): void {
    this.isWaitShown = false;
  }

  env(name: string): string | undefined {
    return this.variables[name];
  }

  onInterrupt(listener: () => void): () => void {
    this.#interrupt = listener;
    return () => this.#interrupt = undefined;
  }

  keyboard(): Promise<Keyboard | undefined> {
    return Promise.resolve(undefined);
  }

  keepOnly(permissions: readonly Permission[]): void {
    this.kept = permissions;
  }

  queueOutput(): void {
    // What is written here is read at once.
  }
}
