/** A `AutoJoiner` with a SWIM layer that only takes notes. */

import { AutoJoiner } from "../../../lib/serf/member/auto_join.ts";
import type { JoinListener } from "../../../lib/swim/engine.ts";
import { Parts, type SerfOptions } from "../../tools/serf/parts.ts";
import { readText } from "../../tools/serf/snapshots.ts";

export class AutoJoinerBench {
  readonly parts: Parts;
  /** When each address was tried, ms. */
  readonly tries: [atMs: number, address: string][] = [];
  readonly givenUp: string[] = [];
  readonly finder: AutoJoiner;
  /** Lets the last try pass its handshake. */
  passHandshake = () => {};
  readonly #joins: (JoinListener | undefined)[] = [];
  #ended = 0;

  /** @param snapshot what the node has saved in its last life */
  constructor(snapshot = "", options: SerfOptions = {}) {
    const restored = readText(snapshot);
    this.parts = new Parts({ snapshot: { restored }, ...options });
    this.finder = new AutoJoiner(
      this.parts.core,
      {
        seek: ({ address, refusePeer }, _ignoreOld, onEnd) => {
          this.passHandshake = () => void refusePeer?.([]);
          this.tries.push([this.parts.core.nowMs, address]);
          this.#joins.push(onEnd);
        },
      },
      { isInherited: false, forget: (name) => this.givenUp.push(name) },
    );
    this.finder.start();
  }

  get tried(): string[] {
    return this.tries.map(([, address]) => address);
  }

  /** Lets time pass, in which no try succeeds. */
  run(untilMs: number): void {
    const { deadlines } = this.parts.core;
    for (let atMs; (atMs = deadlines.nextMs() ?? Infinity) <= untilMs;) {
      this.parts.nowMs = atMs;
      deadlines.takeDue(atMs)?.(atMs);
      this.failAll();
    }
    this.parts.nowMs = untilMs;
  }

  /** Lets all timers fire, while no try ends. */
  waitInSilence(): void {
    const { deadlines } = this.parts.core;
    for (let atMs; (atMs = deadlines.nextMs()) !== undefined;) {
      this.parts.nowMs = atMs;
      deadlines.takeDue(atMs)?.(atMs);
    }
  }

  /** Lets each try fail, also those that follow from it. */
  failAll(): void {
    while (this.#ended < this.#joins.length) this.end(++this.#ended, 0);
  }

  /** Ends the try of that number, counted from 1, unless it has ended. */
  end(number: number, contacted: number): void {
    const onEnd = this.#joins[number - 1];
    this.#joins[number - 1] = undefined;
    const errors = contacted === 0 ? ["refused"] : [];
    onEnd?.({ contacted, errors });
  }
}
