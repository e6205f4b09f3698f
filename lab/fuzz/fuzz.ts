/**
 * Runs a target on mutated inputs and reports the first one that violates the target's contract.
 *
 * A run depends only on the name of the target and the seed, so a finding can
 * be repeated.
 */

import { Random } from "../../lib/kit/random.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import { mutated } from "./mutate.ts";
import type { FuzzTarget } from "./target.ts";

/**
 * No decoder may take longer over one small input, even on a busy machine, ms.
 */
const INPUT_MS_MAX = 2_000;
/** An input that seemed slow is timed this often again before it is a finding. */
const TIMED_AGAIN = 3;

/** An input that broke the promise. */
export interface Finding {
  readonly target: string;
  readonly hex: string;
  readonly why: string;
}

/** How a run went. */
export interface FuzzReport {
  /** Inputs that decoded. */
  readonly accepted: number;
  /** Inputs that raised a `WireError`. */
  readonly refused: number;
  readonly finding?: Finding;
}

/** Tries the seeds of a target, then so many inputs near to them. */
export function fuzz(
  target: FuzzTarget,
  seed: number,
  inputs: number,
): FuzzReport {
  const seeds = target.seeds();
  const random = new Random(seed * 1_000_003 + hashOf(target.name));
  let accepted = 0;
  let refused = 0;
  for (let i = 0; i < seeds.length + inputs; i++) {
    const bytes = seeds[i] ?? mutated(seeds, random);
    // The target may keep or change what it is given.
    const hex = bytes.toHex();
    const startMs = performance.now();
    const why = tryInput(target, bytes);
    const tookMs = performance.now() - startMs;
    if (why === "accepted") accepted++;
    else if (why === "refused") refused++;
    else {
      return {
        accepted,
        refused,
        finding: { target: target.name, hex, why },
      };
    }
    if (tookMs > INPUT_MS_MAX && isSlow(target, hex)) {
      const slow = `took ${Math.round(tookMs)} ms`;
      return {
        accepted,
        refused,
        finding: { target: target.name, hex, why: slow },
      };
    }
  }
  return { accepted, refused };
}

/** Whether an input takes too long each time: once may have been the machine. */
function isSlow(target: FuzzTarget, hex: string): boolean {
  return Array.from({ length: TIMED_AGAIN }).every(() => {
    const startMs = performance.now();
    tryInput(target, Uint8Array.fromHex(hex));
    return performance.now() - startMs > INPUT_MS_MAX;
  });
}

function tryInput(target: FuzzTarget, bytes: Uint8Array): string {
  try {
    target.run(bytes);
    return "accepted";
  } catch (error) {
    if (error instanceof WireError) return "refused";
    return error instanceof Error
      ? error.stack ?? String(error)
      : String(error);
  }
}

function hashOf(name: string): number {
  let hash = 7;
  for (let i = 0; i < name.length; i++) {
    hash = (hash * 31 + name.charCodeAt(i)) % 1_000_003;
  }
  return hash;
}
