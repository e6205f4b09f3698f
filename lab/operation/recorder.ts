/** Collects what happens on the machines of a site, for its history. */

import type {
  Arrival,
  Deploy,
  Failure,
  HandlerRun,
  ServiceStart,
  Trouble,
} from "./history.ts";
import type { Name } from "./names.ts";
import type { World } from "./world.ts";

type Mutable<Record> = { -readonly [Key in keyof Record]: Record[Key] };

export class Recorder {
  /** A trouble that has not ended lasts until `Infinity`. */
  readonly troubles: Mutable<Trouble>[] = [];
  readonly deploys: Mutable<Deploy>[] = [];
  readonly starts: ServiceStart[] = [];
  readonly handlerRuns: HandlerRun[] = [];
  readonly arrivals: Arrival[] = [];
  readonly failures: Failure[] = [];
  #originMs: number;

  constructor(private readonly world: World) {
    this.#originMs = world.nowMs();
  }

  readonly nowMs = (): number => this.world.nowMs() - this.#originMs;

  /** Makes this moment the time 0, and forgets what has happened while the site started. */
  begin(): void {
    this.#originMs = this.world.nowMs();
    this.starts.length = this.handlerRuns.length = 0;
  }

  /** @returns what notes its end */
  beginTrouble(kind: Trouble["kind"], machines: readonly Name[]): () => void {
    const trouble = { kind, machines, fromMs: this.nowMs(), untilMs: Infinity };
    this.troubles.push(trouble);
    return () => void (trouble.untilMs = this.nowMs());
  }
}
