/**
 * Evaluates the conditions of HAProxy's `.if` and `.elif`, with "unknown" as a third result.
 *
 *     condition = all { "||" all }
 *     all       = term { "&&" term }
 *     term      = "!" term | "(" condition ")" | NUMBER | NAME [ "(" arguments ")" ]
 *
 * Source: HAProxy's configuration.txt, 2.4.
 */

/** The value of a variable: `null` if it is not set, `undefined` if that is unknown. */
export type Value = string | null | undefined;

/** `undefined` means unknown. */
type Truth = boolean | undefined;

/** Evaluates a predicate about the program, such as `feature(QUIC)` or `version_before(2.8)`. */
export type BuildPredicateTest = (predicate: string) => Truth;

interface Sources {
  valueOf(name: string): Value;
  readonly testBuildPredicate: BuildPredicateTest;
}

const TOKEN =
  /\s*(&&|\|\||[!()]|-?\d+|[a-z_]\w*(?:\((?:"[^"]*"|'[^']*'|[^()"'])*\))?)/gy;
const ARGUMENT = /((?:"[^"]*"|'[^']*'|[^,])*),/gy;
/** More tokens than any real condition has. The limit bounds the recursion. */
const TOKENS_MAX = 1_000;

/** @param text the words after `.if`, with the values of their variables */
export function truthOf(text: string, sources: Sources): Truth {
  const matches = [...text.matchAll(TOKEN)];
  const read = matches.map(([all]) => all).join("");
  if (read !== text.trimEnd() || matches.length > TOKENS_MAX) return undefined;
  if (matches.length === 0) return false;
  const tokens = matches.map(([, token = ""]) => token);
  const take = (token: string) => tokens[0] === token && tokens.shift();
  let isValid = true;

  /** One operand with the value `decisive` decides the whole chain. */
  function chain(
    operator: string,
    decisive: boolean,
    next: () => Truth,
  ): Truth {
    const operands = [next()];
    while (take(operator)) operands.push(next());
    if (operands.includes(decisive)) return decisive;
    return operands.includes(undefined) ? undefined : !decisive;
  }
  function condition(): Truth {
    return chain("||", true, () => chain("&&", false, term));
  }
  function term(): Truth {
    if (take("!")) {
      const truth = term();
      return truth === undefined ? undefined : !truth;
    }
    if (take("(")) {
      const truth = condition();
      if (!take(")")) isValid = false;
      return truth;
    }
    const token = tokens.shift() ?? "";
    if (/^-?\d/.test(token)) return Number(token) !== 0;
    if (/^[a-z_]/.test(token)) return predicateTruth(token, sources);
    isValid = false;
    return undefined;
  }

  const truth = condition();
  return isValid && tokens.length === 0 ? truth : undefined;
}

function predicateTruth(predicate: string, sources: Sources): Truth {
  const [, name, list = ""] = /^(\w+)\((.*)\)$/s.exec(predicate) ?? [];
  const [first = "", second = ""] = `${list},`.matchAll(ARGUMENT)
    .map(([, text = ""]) => text.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));
  switch (name) {
    case "defined": {
      const value = sources.valueOf(first);
      return value === undefined ? undefined : value !== null;
    }
    case "streq":
      return first === second;
    case "strneq":
      return first !== second;
    case "strstr":
      return first.includes(second);
    default:
      return sources.testBuildPredicate(predicate);
  }
}
