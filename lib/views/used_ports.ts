/**
 * Tracks which service ports the readers of a view use. Only those are dialed.
 * A port stays in use for a short time after its last reader, because many
 * readers poll.
 */

/** How long a port is still dialed after its last reader has closed the view. */
export const PORT_LINGER_MS = 30_000;

export class UsedPorts {
  readonly #uses = new Map<string, { readers: number; untilMs: number }>();

  constructor(readonly lingerMs: number = PORT_LINGER_MS) {}

  /** The ports, as in `OpenOptions.ports`. */
  get all(): string[] {
    return [...this.#uses.keys()];
  }

  /** When `expire` has work; `Infinity` if every port has a reader. */
  get nextMs(): number {
    return this.#uses.values().reduce(
      (ms, { readers, untilMs }) => readers > 0 ? ms : Math.min(ms, untilMs),
      Infinity,
    );
  }

  /** Adds a reader, and returns whether one of its ports was not in use. */
  add(ports: readonly string[]): boolean {
    const { size } = this.#uses;
    for (const port of ports) {
      const readers = (this.#uses.get(port)?.readers ?? 0) + 1;
      this.#uses.set(port, { readers, untilMs: Infinity });
    }
    return this.#uses.size > size;
  }

  /** Removes a reader that was added with these ports. */
  remove(ports: readonly string[], nowMs: number): void {
    for (const port of ports) {
      const readers = (this.#uses.get(port)?.readers ?? 1) - 1;
      this.#uses.set(port, { readers, untilMs: nowMs + this.lingerMs });
    }
  }

  /** Drops the ports whose time is up, and returns whether there were any. */
  expire(nowMs: number): boolean {
    const { size } = this.#uses;
    for (const [port, { readers, untilMs }] of this.#uses) {
      if (readers === 0 && untilMs <= nowMs) this.#uses.delete(port);
    }
    return this.#uses.size < size;
  }
}
