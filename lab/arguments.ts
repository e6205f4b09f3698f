/**
 * Parses task arguments. An invalid argument must fail the task, which could otherwise pass without
 * running anything.
 */

/**
 * Calls `read` with the arguments of this process. For `--help` it prints the usage and exits
 * with 0. If `read` throws, it prints the message and the usage, and exits with 2.
 */
export function readArguments<Options>(
  usage: string,
  read: (args: string[]) => Options,
): Options {
  if (Deno.args.some((arg) => /^--?h(elp)?$/.test(arg))) {
    console.log(usage);
    Deno.exit(0);
  }
  try {
    return read(Deno.args);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${usage}`);
    Deno.exit(2);
  }
}

/** @throws {SyntaxError} for a flag, and for more than `countMax` arguments */
export function positionals(args: string[], countMax: number): string[] {
  const wrong = args.find((arg, i) => arg.startsWith("-") || i >= countMax);
  if (wrong === undefined) return args;
  throw new SyntaxError(`Unexpected argument "${wrong}"`);
}

/** @throws {SyntaxError} unless the text is a whole number of at least `min` */
export function wholeNumber(name: string, text: string, min = 1): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  throw new SyntaxError(
    `Cannot read ${name} "${text}" as a whole number from ${min}`,
  );
}

/** @throws {SyntaxError} unless the text is a finite number above 0 */
export function positiveNumber(name: string, text: string): number {
  const value = Number(text);
  if (value > 0 && value < Infinity) return value;
  throw new SyntaxError(`Cannot read ${name} "${text}" as a number above 0`);
}

/**
 * Returns the items whose name contains the word.
 *
 * @throws {RangeError} if there is no such item
 */
export function filterByName<Item extends { readonly name: string }>(
  items: readonly Item[],
  word: string,
): Item[] {
  const found = items.filter(({ name }) => name.includes(word));
  if (found.length > 0) return found;
  const names = items.map(({ name }) => name).join(", ");
  throw new RangeError(`No name contains "${word}": ${names}`);
}
