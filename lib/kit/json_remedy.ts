/**
 * Suggests a fix for a JSON syntax error, for users who do not know JSON.
 *
 * It never quotes the text, which may have secrets.
 */

/** Where the parser has stopped, and what it expected there. */
export interface JsonParseFailure {
  readonly text: string;
  /** Index of the unexpected character. */
  readonly at: number;
  /**
   * Go's description of the parser state, such as `after object key`; empty at the end of the text.
   */
  readonly context: string;
  /** The indexes of the brackets and quotation marks that are still open. */
  readonly opened: readonly number[];
  /** The last string literal, as it is written. */
  readonly lastText: string;
}

const SMART_QUOTES = /[\u00ab\u00bb\u201c-\u201f\u2033]/;
const SINGLE_QUOTES = /['`\u00b4\u2018-\u201b\u2032]/;
const INVISIBLE =
  /[\u00a0\u00ad\u2000-\u200f\u2028-\u202f\u205f-\u2064\u3000\ufeff]/;
const LITERAL = /^(true|false|null|none|nil|yes|no|on|off)\b/i;

const IN_QUOTES = "put the text between double quotes";
const SMART_QUOTE_ADVICE =
  'a typographic quote from a word processor or web page; type " instead';

/**
 * Suggests how to correct a syntax error.
 *
 * @returns the advice, as the end of a sentence
 */
export function jsonRemedy(failure: JsonParseFailure): string {
  const { text, at, context, opened } = failure;
  if (context === "") return ofEnd(failure);
  if (text.startsWith("```", at)) {
    return "this line is from the page that the text was copied from; remove it";
  }
  const isInText = text.charAt(opened.at(-1) ?? -1) === '"';
  return (isInText ? undefined : ofCharacter(text.charAt(at))) ??
    (opened.length === 0 && context !== AFTER_ALL
      ? "this is not JSON, which begins with { or ["
      : REMEDIES[context]?.(failure)) ??
    (context.endsWith("numeric literal")
      ? `this is not a complete number; ${IN_QUOTES}`
      : `only true, false and null are written without quotes; ${IN_QUOTES}`);
}

function ofEnd({ text, opened }: JsonParseFailure): string {
  if (text.trim() === "") return "the file is empty";
  const start = opened.at(-1);
  if (start === undefined) return "the text ends too early";
  const char = text.charAt(start);
  const what = char === '"' ? "quotation mark" : char;
  const line = lineAt(text, start);
  return `the ${what} that opens in line ${line} is never closed`;
}

/** Advice for characters that are invalid anywhere outside a string. */
function ofCharacter(char: string): string | undefined {
  if (SMART_QUOTES.test(char)) return SMART_QUOTE_ADVICE;
  if (SINGLE_QUOTES.test(char)) {
    return 'JSON has no single quotes; type " instead';
  }
  if (INVISIBLE.test(char)) {
    return "an invisible character, such as the no-break space of a web page; delete it and type a space";
  }
  return char === "/" || char === "#"
    ? "JSON has no comments; remove this one"
    : undefined;
}

const AFTER_ALL = "after top-level value";

/** The advice for each of Go's descriptions of what the parser expected. */
const REMEDIES: Readonly<
  Record<string, (failure: JsonParseFailure) => string>
> = {
  "in string literal": ({ text, at, opened }) => {
    const char = text.charAt(at);
    if (char === "\t") return "a tab in a string is written \\t";
    if (char !== "\n") return "an invisible character; delete it";
    return SMART_QUOTES.test(text.slice(opened.at(-1), at))
      ? `this string ends with ${SMART_QUOTE_ADVICE}`
      : "the quotation mark at the end of this string is missing";
  },
  "in string escape code": () =>
    "a backslash is written twice: C:\\\\serf\\\\keys",
  "in \\u hexadecimal character escape": () =>
    "a backslash is written twice: C:\\\\users",
  "looking for beginning of object key string": (failure) => {
    const char = failure.text.charAt(failure.at);
    return char === "}" || char === ","
      ? surplusComma(failure)
      : "a key must be in double quotes";
  },
  "after object key": ({ text, at, lastText }) => {
    const char = text.charAt(at);
    if (SMART_QUOTES.test(lastText)) {
      return `the key ends with ${SMART_QUOTE_ADVICE}`;
    }
    if (char === "=") return "write a colon instead of =";
    return char === "," || char === "}"
      ? 'this key has no value; write "KEY": VALUE'
      : "a colon is missing between the key and its value";
  },
  "after object key:value pair": afterValue,
  "after array element": afterValue,
  [AFTER_ALL]: () =>
    "the text should end before it: there is an extra bracket, or a second JSON value",
  "looking for beginning of value": (failure) => {
    const { text, at } = failure;
    const char = text.charAt(at);
    if (",]}".includes(char)) {
      return text.charAt(previous(text, at)) === ":"
        ? "the value is missing"
        : surplusComma(failure);
    }
    if (LITERAL.test(text.slice(at, at + 6))) {
      return "write true, false or null, in lower case";
    }
    return /[+.]/.test(char) ? "a number begins with a digit" : IN_QUOTES;
  },
};

function afterValue({ text, at, opened, lastText }: JsonParseFailure): string {
  const char = text.charAt(at);
  const before = text.charAt(at - 1);
  if ("]}".includes(char)) {
    const start = opened.at(-1) as number;
    const open = text.charAt(start);
    const opening = `the ${open} that opens in line ${lineAt(text, start)}`;
    return `${opening} is closed with ${open === "{" ? "}" : "]"}, not ${char}`;
  }
  if (char === ":") return "only an object has keys, and it is enclosed in { }";
  if (char === ";") return "write a comma";
  if (before === '"' && SMART_QUOTES.test(lastText)) {
    return `the string before it ends with ${SMART_QUOTE_ADVICE}`;
  }
  if (before === '"' && char !== '"') {
    return 'a quotation mark inside a string is written \\"; ' +
      "or else a comma is missing";
  }
  if (/\w/.test(before)) return IN_QUOTES;
  const line = lineAt(text, previous(text, at));
  return `a comma is missing after the value in line ${line}`;
}

function surplusComma({ text, at }: JsonParseFailure): string {
  const comma = previous(text, at);
  const line = lineAt(text, comma);
  return text.charAt(comma) === "," && line !== lineAt(text, at)
    ? `an extra comma in line ${line}`
    : "an extra comma";
}

/** The index of the last non-whitespace character before `at`. */
function previous(text: string, at: number): number {
  return text.slice(0, at).trimEnd().length - 1;
}

function lineAt(text: string, at: number): number {
  return text.slice(0, at).split("\n").length;
}
