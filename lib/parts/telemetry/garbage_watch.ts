/**
 * Gives back the memory that a start, or a burst of work, has left behind.
 *
 * V8 collects old garbage when its heap has grown by 8 MB. After that much work an agent
 * may be idle for hours, and would keep the garbage as long. So when the heap has grown
 * and the agent is quiet again, we make V8 start a collection. It marks in small steps,
 * which stop an agent with a small heap for a few milliseconds at most.
 *
 *     measured ──grown by 2 MB, and quiet──▶ collect ──next two measurements──▶ collect, free
 *
 * The second collection gives up the pages that the first has emptied. V8 often keeps these
 * in a pool until it collects again, which an idle agent does only after minutes. The C
 * library keeps its free memory until it is told to free it. Most of that is from the first
 * start of a program, for which Deno parses all files: 17 MB.
 */

/** Growth since the last collection that is worth another one, bytes. */
const GARBAGE_BYTES_MIN = 2 * 1_024 * 1_024;
/** Growth between two measurements up to which the agent is quiet, bytes. */
const QUIET_BYTES_MAX = 512 * 1_024;
/**
 * V8 starts a collection when its heap, together with the buffers outside, has reached a
 * limit. This buffer is larger than the limit of a small heap. Its memory is never
 * touched, so the system provides none.
 */
const BUFFER_BYTES = 64 * 1_024 * 1_024;

export class GarbageWatch {
  readonly #free: () => void;
  readonly #collect: () => void;
  /** The heap after the last collection. */
  #baselineBytes = Infinity;
  #latestBytes = Infinity;
  /** Collections that are still to come. At first, too: there is the garbage of the start. */
  #collectionsLeft = 1;

  /** @param free has the C library return its free memory */
  constructor(free: () => void, collect: () => void = startCollection) {
    this.#free = free;
    this.#collect = collect;
  }

  /** @param heapBytes what the heap holds now, garbage included */
  handleHeapSize(heapBytes: number): void {
    const isQuiet = heapBytes - this.#latestBytes <= QUIET_BYTES_MAX;
    this.#latestBytes = heapBytes;
    if (this.#collectionsLeft > 0) {
      this.#collectionsLeft--;
      this.#baselineBytes = heapBytes;
      this.#collect();
      this.#free();
      return;
    }
    this.#baselineBytes = Math.min(this.#baselineBytes, heapBytes);
    if (!isQuiet || heapBytes < this.#baselineBytes + GARBAGE_BYTES_MIN) return;
    this.#collectionsLeft = 2;
    this.#collect();
  }
}

function startCollection(): void {
  try {
    new ArrayBuffer(BUFFER_BYTES).transfer(0);
  } catch {
    // The process may not have so much. V8 has collected its garbage to find it.
  }
}
