/**
 * Virtual time: a queue of tasks, and a clock that jumps to the next task whenever all code waits.
 *
 * Tasks run in the order of their times, and then of their creation. All promise callbacks that a
 * task causes run before the next task, so a run repeats exactly.
 */

import { nextTick } from "node:process";

/** Something that is due at a time. Cancel it by clearing `call`. */
export interface Task {
  readonly atMs: number;
  readonly serial: number;
  call: (() => void) | undefined;
}

export class Scheduler {
  #nowMs = 0;
  #serial = 0;
  /** A binary heap, the next task first. */
  readonly #tasks: Task[] = [];

  /** Milliseconds since the start. */
  get nowMs(): number {
    return this.#nowMs;
  }

  after(ms: number, call: () => void): Task {
    const task = { atMs: this.#nowMs + ms, serial: this.#serial++, call };
    const tasks = this.#tasks;
    let at = tasks.length;
    for (; at > 0; at = (at - 1) >> 1) {
      const parent = tasks[(at - 1) >> 1] as Task;
      if (!isEarlier(task, parent)) break;
      tasks[at] = parent;
    }
    tasks[at] = task;
    return task;
  }

  readonly pause = (ms: number): Promise<void> =>
    new Promise((wake) => this.after(Math.max(0, ms), wake));

  /**
   * Lets time pass until the work is done. The work must wait for nothing but this scheduler,
   * because the real event loop stands still meanwhile.
   *
   * @param limitMs the virtual time after which the work counts as hanging
   */
  run<Result>(work: Promise<Result>, limitMs: number): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const endMs = this.#nowMs + limitMs;
    let isOver = false;
    work.finally(() => isOver = true).then(resolve, reject);
    // A tick that a microtask has queued runs when no microtask is left.
    const queueStep = () => nextTick(step);
    const step = () => {
      if (isOver) return;
      let task = this.#takeNext();
      while (task !== undefined && !task.call) task = this.#takeNext();
      if (task === undefined || task.atMs > endMs) {
        return reject(new Error(`Still waiting after ${limitMs} virtual ms`));
      }
      this.#nowMs = task.atMs;
      try {
        task.call?.();
        queueMicrotask(queueStep);
      } catch (error) {
        reject(error);
      }
    };
    queueMicrotask(queueStep);
    return promise;
  }

  #takeNext(): Task | undefined {
    const tasks = this.#tasks;
    const [next, last] = [tasks[0], tasks.pop()];
    if (last === undefined || last === next) return next;
    let at = 0;
    for (let child = 1; child < tasks.length; child = 2 * at + 1) {
      const right = tasks[child + 1];
      if (right && isEarlier(right, tasks[child] as Task)) child++;
      if (!isEarlier(tasks[child] as Task, last)) break;
      tasks[at] = tasks[child] as Task;
      at = child;
    }
    tasks[at] = last;
    return next;
  }
}

function isEarlier(a: Task, b: Task): boolean {
  return a.atMs === b.atMs ? a.serial < b.serial : a.atMs < b.atMs;
}
