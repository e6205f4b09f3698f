/** Defines a situation: a fault scenario that yields one row of the comparison table. */

import type { Measure } from "./anomalies.ts";
import type { Site } from "./site.ts";

/** Longer than the interval of push/pull, which repairs what gossip has missed. */
export const TIMEOUT_SECONDS = 35;

export interface Situation {
  /** For `--only`, and the directory of its logs. */
  readonly name: string;
  /** What happens, for the table. */
  readonly title: string;
  /** Whether the suite runs it: it is short, and a busy machine does not change its counts. */
  readonly isQuick?: boolean;
  /** The measures in which we guarantee no anomalies, even if HashiCorp's agent has some. */
  readonly promises?: readonly Measure[];
  /**
   * Where ours is known to be worse, which "Where it can be worse" in COMPATIBILITY.md
   * must say. The table marks these cells, but the comparison does not fail because of them.
   */
  readonly knownWorse?: readonly Measure[];
  /** How long the members have to recover after `play`; less where one program never does. */
  readonly timeoutSeconds?: number;
  /** The same steps for both programs. */
  readonly play: (site: Site) => Promise<void>;
}
