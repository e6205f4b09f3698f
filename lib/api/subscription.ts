/**
 * A stream of items for a consumer that may be slow.
 *
 *     producer --push--> waiting items, oldest first --next()--> consumer
 *                             | full: the oldest is dropped
 *                             ▼
 *                         counted, and reported in one notice
 *
 * The producer never waits, so the buffer is bounded. The newest items are kept
 * because they show the current state. A consumer that tracks a state by its changes
 * must know about the gap, so a notice with the number of dropped items takes their
 * place.
 */

/** How a subscription begins and ends. */
export interface SubscriptionOptions<T> {
  /** How many items may wait for the consumer, at least 1. */
  readonly bufferMax: number;
  /** Makes the notice that replaces `count` dropped items. */
  lostNotice(count: number): T;
  /** Ends the iteration when it is aborted, and drops the waiting items. */
  readonly signal?: AbortSignal | undefined;
  /** Called once, at the end; never if the signal was aborted from the start. */
  onEnd?(): void;
}

/**
 * An async iterable over everything that happens from the subscription on.
 *
 * It can be consumed once, with `for await` or with `next()`. Leaving the loop ends
 * the subscription. Several calls of `next()` may wait; they are served in order.
 * The iteration never fails; it ends with its source or when its signal is aborted.
 * A subscription that is neither read nor ended keeps its full buffer until the
 * source ends.
 *
 * ```ts
 * import { SerfNode } from "@serf/serf";
 * import assert from "node:assert/strict";
 *
 * await using node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
 * const events = node.events({ types: ["user"] });
 * node.userEvent("deploy", "v42");
 * for await (const event of events) {
 *   if (event.type === "lost") continue;
 *   assert.equal(`${event.name} ${event.text}`, "deploy v42");
 *   break;
 * }
 * ```
 */
export class Subscription<T> implements AsyncIterableIterator<T> {
  readonly #options: SubscriptionOptions<T>;
  readonly #onAbort = () => {
    this.#items.length = 0;
    this.#lost = 0;
    this.end();
  };
  readonly #items: T[] = [];
  readonly #readers: ((result: IteratorResult<T>) => void)[] = [];
  /** Items dropped since the last notice. */
  #lost = 0;
  #isEnded = false;

  /** @throws {RangeError} when the buffer cannot hold an item */
  constructor(options: SubscriptionOptions<T>) {
    const { bufferMax, signal } = options;
    if (!(bufferMax >= 1)) {
      throw new RangeError(
        `Cannot buffer ${bufferMax} items, the minimum is 1`,
      );
    }
    this.#options = options;
    if (signal?.aborted) this.#isEnded = true;
    else signal?.addEventListener("abort", this.#onAbort);
  }

  /** Whether no more items are accepted. Waiting items can still be read. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Adds an item. Only the producer calls this. Does nothing after the end. */
  push(item: T): void {
    if (this.#isEnded) return;
    const reader = this.#readers.shift();
    if (reader !== undefined) {
      reader({ done: false, value: item });
      return;
    }
    if (this.#items.length >= this.#options.bufferMax) {
      this.#items.shift();
      this.#lost++;
    }
    this.#items.push(item);
  }

  /**
   * Reports items that never reached the producer. The notice comes before the waiting items.
   *
   * @internal
   */
  pushLoss(count: number): void {
    if (this.#isEnded) return;
    const reader = this.#readers.shift();
    if (reader === undefined) this.#lost += count;
    else reader({ done: false, value: this.#options.lostNotice(count) });
  }

  /** Ends the subscription; for the producer. Waiting items are still delivered. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    for (const reader of this.#readers.splice(0)) reader(DONE);
    this.#options.onEnd?.();
  }

  /** Waits for the next item. */
  next(): Promise<IteratorResult<T>> {
    if (this.#lost > 0) {
      const value = this.#options.lostNotice(this.#lost);
      this.#lost = 0;
      return Promise.resolve({ done: false, value });
    }
    if (this.#items.length > 0) {
      const value = this.#items.shift() as T;
      return Promise.resolve({ done: false, value });
    }
    if (this.#isEnded) return Promise.resolve(DONE);
    return new Promise((resolve) => this.#readers.push(resolve));
  }

  /** Ends the subscription and drops the waiting items. */
  return(): Promise<IteratorResult<T>> {
    this.#onAbort();
    return Promise.resolve(DONE);
  }

  /** Returns the subscription itself: it can be consumed only once. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The same as `return`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }
}

const DONE: IteratorResult<never> = { done: true, value: undefined };
