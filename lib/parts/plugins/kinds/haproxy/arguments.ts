/**
 * Translates the arguments of a server in HAProxy's file into arguments for `add server`.
 *
 * The same arguments configure a server differently in the two places. When HAProxy reads its file,
 * it applies defaults and derives some settings from others. `add server` skips these steps, so we
 * spell out their results.
 *
 * Source: `init_srv_check` in HAProxy's check.c, and its fixes 8a31783b6 (defaults), 86207e782
 * (`minconn`), 250c19032 (`enabled`) and d3f928944 (number of words).
 */

/**
 * HAProxy's documented defaults, which we pass explicitly. Before 3.0 and the fixes of spring 2024,
 * servers added at runtime get zeros instead, and never reuse a connection.
 */
const DEFAULT_ARGS = [
  ...["pool-purge-delay", "5s"],
  ...["pool-max-conn", "-1"],
  ...["error-limit", "10"],
  ...["on-error", "fail-check"],
];

/** Arguments that `add server` must not get, each with the number of its values. */
const OMITTED_ARGS: ReadonlyMap<string, number> = new Map([
  // `add server` rejects arguments about host names, and our servers have IP addresses.
  ["init-addr", 1],
  ["resolvers", 1],
  ["resolve-net", 1],
  ["resolve-opts", 1],
  ["resolve-prefer", 1],
  // We set the state afterwards. A server that is added as `enabled` is UP, but gets no request.
  ["enabled", 0],
  ["disabled", 0],
]);

/**
 * The flags that restore HAProxy's default, each with the flag that it cancels. `add server`
 * refuses most of them, because it ignores `default-server`.
 */
const UNDOING_ARGS: ReadonlyMap<string, string> = new Map([
  ["check-sni-auto", "no-check-sni-auto"],
  ["no-agent-check", "agent-check"],
  ["no-check", "check"],
  ["no-check-reuse-pool", "check-reuse-pool"],
  ["no-check-send-proxy", "check-send-proxy"],
  ["no-check-ssl", "check-ssl"],
  ["no-send-proxy", "send-proxy"],
  ["no-send-proxy-v2", "send-proxy-v2"],
  ["no-send-proxy-v2-ssl", "send-proxy-v2-ssl"],
  ["no-send-proxy-v2-ssl-cn", "send-proxy-v2-ssl-cn"],
  ["no-ssl", "ssl"],
  ["sni-auto", "no-sni-auto"],
  ["ssl-reuse", "no-ssl-reuse"],
  ["stick", "non-stick"],
]);

const PROXY_PROTOCOL_FLAGS = [
  "send-proxy",
  "send-proxy-v2",
  "send-proxy-v2-ssl",
  "send-proxy-v2-ssl-cn",
];

/**
 * The maximum number of words that may follow `add server NAME ADDRESS id N weight N`. A command
 * has at most 64 words, and older versions silently drop the others.
 */
const WORDS_MAX = 56;

/** Whether a flag such as `check` is set; `no-check` after it cancels it. */
export function hasFlag(args: readonly string[], flag: string): boolean {
  return args.lastIndexOf(flag) > args.lastIndexOf(`no-${flag}`);
}

/**
 * Removes arguments, each with its value.
 *
 * @param valueCounts maps each keyword to the number of words that follow it
 */
export function withoutArguments(
  words: readonly string[],
  valueCounts: ReadonlyMap<string, number>,
): string[] {
  const kept: string[] = [];
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string;
    const count = valueCounts.get(word);
    if (count === undefined) kept.push(word);
    else i += count;
  }
  return kept;
}

/**
 * Returns the words for `add server`.
 *
 * @param args the words of `default-server`, followed by those of the server's line
 */
export function runtimeArguments(args: readonly string[]): string[] {
  let words: string[] = [];
  for (const word of withoutArguments(args, OMITTED_ARGS)) {
    const undone = UNDOING_ARGS.get(word);
    if (undone === undefined) words.push(word);
    else words = words.filter((each) => each !== undone);
  }
  // Before 2.6.9, a server that is added with `maxconn` alone accepts no request.
  const maxconn = valueOf(words, "maxconn");
  if (maxconn !== undefined && !words.includes("minconn")) {
    words.push("minconn", maxconn);
  }
  return [...DEFAULT_ARGS, ...words, ...inheritedCheckFlags(args)];
}

/** The value of the last occurrence of an argument. */
export function valueOf(
  args: readonly string[],
  keyword: string,
): string | undefined {
  const at = args.lastIndexOf(keyword);
  return at === -1 ? undefined : args[at + 1];
}

/**
 * The flags that make a health check use TLS and the PROXY protocol, as the traffic does. A server
 * in the file gets them implicitly, unless its check has a port or an address of its own.
 */
function inheritedCheckFlags(args: readonly string[]): string[] {
  if (!hasFlag(args, "check")) return [];
  if (args.includes("port") || args.includes("addr")) return [];
  const isTlsImplicit = hasFlag(args, "ssl") && !args.includes("check-ssl") &&
    !args.includes("no-check-ssl");
  const isProxyImplicit = !hasFlag(args, "check-send-proxy") &&
    PROXY_PROTOCOL_FLAGS.some((flag) => hasFlag(args, flag));
  return [
    ...(isTlsImplicit ? ["check-ssl"] : []),
    ...(isProxyImplicit ? ["check-send-proxy"] : []),
  ];
}

/**
 * Says why `add server` must not be sent for a server; `undefined` if it may.
 *
 * @param hasExternalCheck whether the backend has `option external-check`
 */
export function obstacleToAdding(
  args: readonly string[],
  hasExternalCheck: boolean,
): string | undefined {
  // HAProxy prepares external checks only at its start, and crashes when it runs an external check
  // for a server that was added later.
  if (hasExternalCheck && hasFlag(args, "check")) {
    return 'the backend has "option external-check"';
  }
  // We do not know the arguments that it stands for, so we cannot repeat them.
  if (args[0] === "from") return '"default-server" has "from"';
  return runtimeArguments(args).length > WORDS_MAX
    ? "its arguments are too many for one command"
    : undefined;
}
