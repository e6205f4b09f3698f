/** Steps overlap, so a machine counts the reasons for each of its states. */

/** Ends what a method has begun. */
export type Repair = () => void | Promise<void>;

/** A state that begins with the first reason for it, and ends with the last one. */
export class Reasons {
  #count = 0;

  constructor(private readonly end: Repair = () => {}) {}

  get isAny(): boolean {
    return this.#count > 0;
  }

  add(): Repair {
    this.#count++;
    return () => --this.#count === 0 ? this.end() : undefined;
  }
}
