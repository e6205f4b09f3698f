/** The step that all cycles share: gives the members to the other program, and verifies them. */

import type { ViewMember } from "../../../views/member.ts";
import type { CycleOutcome } from "./cycle_outcome.ts";
import { type Plugin, PluginError, type VerifyResult } from "../plugin.ts";

export class Applier {
  /**
   * Whether the other program has read the current file. It is unknown after a start if the
   * previous agent had no place for a mark.
   */
  phase: "unknown" | "changed" | "applied" = "unknown";
  readonly #plugin: Plugin;
  #isApplying = false;

  constructor(plugin: Plugin) {
    this.#plugin = plugin;
  }

  /** Whether the plug-in's `apply` is running. */
  get isApplying(): boolean {
    return this.#isApplying;
  }

  /** Calls `apply` unless the other program already has the members, and verifies the result. */
  async run(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    const ask = async (): Promise<VerifyResult> =>
      outcome.verifyResult = await this.#plugin.verify?.(members) ??
        { is: "unknown" };
    if (this.phase !== "changed") {
      const { is } = await ask();
      const isApplied = is === "unknown" && this.phase === "applied";
      if (is !== "same" && !isApplied) this.phase = "changed";
    }
    if (this.phase === "changed") {
      outcome.hasApplied = true;
      await this.apply(members);
      const verifyResult = await ask();
      if (verifyResult.is === "different") {
        throw new PluginError(verifyResult.text, verifyResult);
      }
    }
    this.phase = "applied";
  }

  /** Only calls the plug-in's `apply`. */
  async apply(members: readonly ViewMember[]): Promise<void> {
    this.#isApplying = true;
    try {
      await this.#plugin.apply?.(members);
    } finally {
      this.#isApplying = false;
    }
  }
}
