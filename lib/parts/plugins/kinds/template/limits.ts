/**
 * Renders a template within limits for time, memory and output.
 *
 * Liquid announces the size of each string or list before a filter or a range builds it. It does
 * not learn when one is freed, so the sum of these sizes is limited, and so is each single size.
 */

import {
  Context,
  type Emitter,
  filters,
  type Liquid,
  type Template,
} from "liquidjs";

/**
 * The time limit of one rendering, ms: a base, and an addition for each member. Rendering blocks
 * the agent, but the limit must allow for a busy machine that is several times slower.
 */
const RENDER_MS_MAX = 1_000;
const MEMBER_MS_MAX = 0.5;
/** Reading the clock at each step of Liquid's generators would slow down rendering. */
const STEPS_PER_CHECK = 256;
/** The most characters or items of the output, or of one value. No plug-in writes a longer file. */
const SIZE_MAX = 16_777_216;
/** The most characters and items of all values that one rendering builds. */
const MEMORY_MAX = 50_000_000;

/** A rendering has exceeded a limit for memory. Liquid wraps the error, and adds the position. */
export class SizeError extends Error {
  override name = "SizeError";
  constructor(message: string, readonly remedy: string) {
    super(message);
  }
}

/** @throws {Error} from Liquid */
export function renderWithinLimits(
  liquid: Liquid,
  templates: Template[],
  values: { readonly members: readonly unknown[] },
): string {
  const renderLimit = RENDER_MS_MAX + MEMBER_MS_MAX * values.members.length;
  const context = new Context(values, liquid.options, {
    sync: true,
    renderLimit,
  }, {
    liquid,
    memoryLimit: new MemoryLimit(),
  });
  const output = new LimitedOutput();
  runInTime(
    liquid.renderer.renderTemplates(templates, context, output),
    context,
  );
  return output.buffer;
}

/**
 * Runs one of Liquid's generators, which yield further generators to get their results. Liquid's
 * own `toValueSync` does the same, but then the time is checked only between tags, and never while
 * a filter goes through a list.
 */
function runInTime(root: unknown, { renderLimit }: Context): void {
  let count = 0;
  const resultOf = (task: unknown): unknown => {
    if (++count % STEPS_PER_CHECK === 0) renderLimit.check();
    if (!(task instanceof Iterator)) return task;
    const generator = task as Generator;
    let step = generator.next();
    while (!step.done) {
      let result: unknown;
      try {
        result = resultOf(step.value);
      } catch (error) {
        step = generator.throw(error);
        continue;
      }
      step = generator.next(result);
    }
    return resultOf(step.value);
  };
  resultOf(root);
}

/** @throws {SizeError} if a string or a list of this length is too long */
export function checkSize(length: number): void {
  if (length <= SIZE_MAX) return;
  throw new SizeError(
    `a string, list or range has more than ${SIZE_MAX} characters or items`,
    "use a smaller range, or look for a variable that is added to itself",
  );
}

class MemoryLimit {
  #used = 0;

  use(count: number): void {
    // A range may be empty, or have a limit that is not a number.
    if (!(count > 0)) return;
    checkSize(count);
    this.#used += count;
    if (this.#used <= MEMORY_MAX) return;
    throw new SizeError(
      `filters and ranges have built more than ${MEMORY_MAX} characters and items`,
      "each filter except append and prepend counts its whole input, so move it out of the loop",
    );
  }
}

class LimitedOutput implements Emitter {
  buffer = "";

  /** Each value has been escaped, so it is a string. */
  write(text: string): void {
    this.buffer += text;
    if (this.buffer.length <= SIZE_MAX) return;
    throw new SizeError(
      `the output has more than ${SIZE_MAX} characters`,
      "look for a loop that runs too often",
    );
  }
}

type Call = { readonly context: Context };
type Filter = (this: Call, ...values: unknown[]) => string;

/**
 * Lets `append` and `prepend` count only what they add to the longer string. Liquid counts both
 * strings, which is quadratic in a loop, although JavaScript joins them without a copy.
 */
export function countOnlyGrowth(liquid: Liquid): void {
  const unlimited = { context: new Context() };
  for (const name of ["append", "prepend"]) {
    const join = filters[name] as Filter;
    liquid.registerFilter(
      name,
      function (this: Call, ...values: unknown[]): string {
        const joined = join.apply(unlimited, values);
        const lengths = values.map((each) =>
          typeof each === "string" ? each.length : 0
        );
        checkSize(joined.length);
        this.context.memoryLimit.use(joined.length - Math.max(...lengths));
        return joined;
      },
    );
  }
}
