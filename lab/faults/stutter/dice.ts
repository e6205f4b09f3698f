/** Seeded random choices. */

import { Random } from "../../../lib/kit/random.ts";

export class Dice extends Random {
  /** A number in [`low`, `high`). */
  between(low: number, high: number): number {
    return low + this.fraction() * (high - low);
  }

  /** @param items at least one */
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  /** New dice for work that runs concurrently with the owner of these. */
  split(): Dice {
    return new Dice(this.uint32());
  }
}
