/** Draws on a terminal. Only changed lines are written, so it works well on a slow connection. */

import type { Terminal } from "../cli/terminal.ts";
import { CLEAR } from "../cli/watch.ts";

export interface Picture {
  /** The lines fit the window, and have no control characters. */
  readonly lines: readonly string[];
  /** The index of the line that is shown in reverse video. */
  readonly highlighted?: number;
}

export class Screen {
  #lines: readonly string[] = [];
  /** The size of the window at the last picture; empty if the screen must be cleared. */
  #size = "";

  constructor(private readonly terminal: Terminal) {}

  /** Makes the next `show` draw everything. */
  forget(): void {
    this.#size = "";
  }

  show(picture: Picture): void {
    const size = JSON.stringify(this.terminal.size());
    let output = "";
    if (size !== this.#size) {
      [this.#size, this.#lines, output] = [size, [], CLEAR];
    }
    const lines = picture.lines.map((line, i) =>
      i === picture.highlighted ? `\x1b[7m${line}\x1b[m` : line
    );
    for (let i = 0; i < Math.max(lines.length, this.#lines.length); i++) {
      const line = lines[i] ?? "";
      if (line === (this.#lines[i] ?? "")) continue;
      output += `\x1b[${i + 1};1H${line}\x1b[K`;
    }
    this.#lines = lines;
    // The cursor rests below the picture, where a shell's prompt can follow.
    if (output === "") return;
    this.terminal.control(`${output}\x1b[${lines.length + 1};1H`);
  }
}
