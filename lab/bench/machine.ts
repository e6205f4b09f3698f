/** Describes the benchmark machine and its background load. Linux only. */

/** Such as `2 cores (AMD EPYC 7B13), Linux 6.1.0`, without the name of a distribution's kernel. */
export function machine(): string {
  const cpu = /^model name\s*: (.*)$/m.exec(
    Deno.readTextFileSync("/proc/cpuinfo"),
  )?.[1] ?? Deno.build.arch;
  const cores = navigator.hardwareConcurrency;
  return `${cores} cores (${cpu}), Linux ${
    Deno.osRelease().replace(/-.*/, "")
  }`;
}

/** Times in /proc are counted in hundredths of a second. */
const TICKS_PER_SECOND = 100;

/**
 * How many processors other work takes on average, from the construction on.
 *
 * Own work is that of this process and of its children that have ended. Interrupts
 * belong to nobody and do not count. What a host gives to other machines does.
 */
export class OtherWork {
  readonly #startMs = performance.now();
  readonly #startSeconds = otherSeconds();

  get cores(): number {
    const seconds = (performance.now() - this.#startMs) / 1_000;
    return Math.max(0, otherSeconds() - this.#startSeconds) / seconds;
  }
}

function otherSeconds(): number {
  const [user = 0, nice = 0, system = 0, , , , , stolen = 0] = Deno
    .readTextFileSync("/proc/stat").split("\n", 1)[0]?.split(/\s+/).slice(1)
    .map(Number) ?? [];
  const own = Deno.readTextFileSync("/proc/self/stat");
  const times = own.slice(own.lastIndexOf(")") + 2).split(" ").slice(11, 15);
  const ownTicks = times.reduce((sum, ticks) => sum + Number(ticks), 0);
  return (user + nice + system + stolen - ownTicks) / TICKS_PER_SECOND;
}
