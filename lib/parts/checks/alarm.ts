/**
 * A boolean alarm with hysteresis and flap damping. It changes only after several consecutive
 * observations, and it stays published for a while after its end if it keeps coming back.
 *
 *     off ──`fall` bad observations──▶ on ──`rise` good observations──▶ off
 *                                      └─────────── published ──────────┴── hold, if flapping ──┘
 *
 * The hold doubles each time the alarm returns, so a flapping service causes few broadcasts.
 * Routers damp flapping routes in a similar way (RFC 2439).
 */

/** After this time without an alarm, earlier alarms no longer count as flapping, ms. */
const FLAP_WINDOW_MS = 600_000;
/** How long the second alarm stays published after its end, ms. It doubles for each further one. */
const HOLD_MS = 10_000;
const HOLD_MS_MAX = 300_000;

export class Alarm {
  #isOn = false;
  /** The number of consecutive observations that contradict the current state. */
  #contraryCount = 0;
  /** The number of alarms that followed each other within `FLAP_WINDOW_MS`. */
  #recentAlarms = 0;
  #endMs = -Infinity;
  #isHoldSkipped = false;

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Whether the last observation contradicts the state, but has not changed it yet. */
  get isUnconfirmed(): boolean {
    return this.#contraryCount > 0;
  }

  /**
   * Records an observation. `fall` bad ones in a row raise the alarm, and `rise` good ones clear
   * it.
   */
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
    if (!isBad) {
      this.#endMs = nowMs;
      return;
    }
    const isRepeated = nowMs - this.#endMs < FLAP_WINDOW_MS;
    this.#recentAlarms = isRepeated ? this.#recentAlarms + 1 : 1;
    this.#isHoldSkipped = false;
  }

  /** Skips the hold of the current or the last alarm. The next alarm has its full hold. */
  skipHold(): void {
    this.#isHoldSkipped = true;
  }

  /** Until when the alarm is published to the cluster; `Infinity` while it is on. */
  get publishedUntilMs(): number {
    if (this.#isOn) return Infinity;
    if (this.#recentAlarms < 2 || this.#isHoldSkipped) return this.#endMs;
    const holdMs = HOLD_MS * 2 ** (this.#recentAlarms - 2);
    return this.#endMs + Math.min(holdMs, HOLD_MS_MAX);
  }
}
