/**
 * Whether something is wrong, by several observations in a row, and whether others are told.
 *
 *     quiet ──`fall` bad ones in a row──▶ on ──`rise` good ones──▶ quiet
 *                                          └ others are told ┴── for a while longer, if it
 *                                                                 keeps coming back
 *
 * Each time that it comes back, the others hear later that it is over, so a service that goes
 * to and fro costs them few messages. Routers damp routes in the same way (RFC 2439).
 */

/** After this time without an alarm, earlier ones are forgotten, ms. */
const FLAP_WINDOW_MS = 600_000;
/** How long the second alarm is told after its end, ms; each further one twice as long. */
const HOLD_MS = 10_000;
const HOLD_MS_MAX = 300_000;

export class Alarm {
  #isOn = false;
  /** Observations in a row that speak against the present state. */
  #contraryCount = 0;
  /** Alarms that are not forgotten. */
  #recentAlarms = 0;
  #endMs = -Infinity;

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Whether the last observation speaks against the present state. */
  get isUnconfirmed(): boolean {
    return this.#contraryCount > 0;
  }

  /** Takes an observation. So many in a row change the state, for better and for worse. */
  observe(
    isBad: boolean,
    { rise, fall }: { readonly rise: number; readonly fall: number },
    nowMs: number,
  ): void {
    if (isBad === this.#isOn) {
      this.#contraryCount = 0;
      return;
    }
    if (++this.#contraryCount < (isBad ? fall : rise)) return;
    this.#contraryCount = 0;
    this.#isOn = isBad;
    if (!isBad) this.#endMs = nowMs;
    else if (nowMs - this.#endMs < FLAP_WINDOW_MS) this.#recentAlarms++;
    else this.#recentAlarms = 1;
  }

  /** Until when others are told that something is wrong: `Infinity` while it is. */
  get publishedUntilMs(): number {
    if (this.#isOn) return Infinity;
    if (this.#recentAlarms < 2) return this.#endMs;
    const holdMs = HOLD_MS * 2 ** (this.#recentAlarms - 2);
    return this.#endMs + Math.min(holdMs, HOLD_MS_MAX);
  }
}
