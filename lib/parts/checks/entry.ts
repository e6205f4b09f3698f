/**
 * Reads an entry of the list `checks` in a configuration file.
 *
 *     {"name": "web", "http": "http://127.0.0.1:8080/health", "interval": "5s", "fall": 3}
 *                      └── the kind, and its target ────────┘
 */

import { formatEndpoint, splitHostPort } from "../../kit/address.ts";
import type { JsonRead } from "../../kit/json_reader.ts";
import { nearest } from "../../kit/nearest.ts";
import {
  durationOption,
  flagOption,
  numberOption,
  omittable,
  type OptionsOf,
  pathOption,
  rangeOption,
  rangesIn,
  readOptions,
  scriptOption,
  textMapOption,
  textOption,
} from "../../kit/options.ts";
import { publicCommand, shownUrl } from "../../kit/secret_text.ts";
import { MORE_CHECKS } from "../../views/member.ts";

/** An entry as it was read from a configuration file, not yet validated. */
export type RawCheck = ReadonlyMap<string, JsonRead>;

/** The maximum number of checks of one agent. */
export const CHECKS_MAX = 64;
/** Names are restricted because they appear in tags and commands. */
const NAME = /^[\w.-]{1,32}$/;
/** The shortest interval and the shortest TTL, ms. */
const INTERVAL_MS_MIN = 1_000;
/** The default timeout of a run, unless the interval is shorter, ms. */
const TIMEOUT_MS = 5_000;
/** The longest delay that a timer supports, about 596 hours. */
const MS_MAX = 2 ** 31 - 1;

const EVERY_KIND = {
  name: textOption("A name of letters, digits, _, . and -, at most 32"),
  service: omittable(
    textOption(
      "The NAME of a tag port.NAME, if it is about this service alone",
    ),
  ),
};

/** The options of all kinds that the agent runs itself, which excludes TTL checks. */
const RUNS = {
  ...EVERY_KIND,
  interval: durationOption("Time from one run to the next", 10_000),
  timeout: omittable(durationOption("Timeout of each run")),
  rise: numberOption("Successes in a row after which it passes again", 2),
  fall: numberOption("Failures in a row after which it fails", 3),
  start: durationOption("How long the service may take to start", 0),
};

const HTTP = {
  ...RUNS,
  http: textOption("The URL to request"),
  status: rangeOption("Status codes that pass", "200-299"),
  text: omittable(textOption("Text that the response must contain")),
  headers: textMapOption("Headers of the request", new Map()),
  tls_verify: flagOption("Whether the certificate must be valid", true),
  tls_ca_file: omittable(
    pathOption("Its own certificate, or those that may have signed it, in PEM"),
  ),
};
const TCP = { ...RUNS, tcp: textOption("HOST:PORT to connect to") };
const EXEC = { ...RUNS, exec: scriptOption("The program to run") };
const TTL = {
  ...EVERY_KIND,
  ttl: durationOption("Longest pause between two reports of the application"),
  start: RUNS.start,
};

export const CHECK_KINDS = { http: HTTP, tcp: TCP, exec: EXEC, ttl: TTL };

type KindName = keyof typeof CHECK_KINDS;

const KIND_NAMES = Object.keys(CHECK_KINDS) as KindName[];

/** Maps the option names of Consul, Docker and others to ours, for hints in error messages. */
const OTHER_NAMES: ReadonlyMap<string, string> = new Map([
  ["args", "exec"],
  ["script", "exec"],
  ["command", "exec"],
  ["url", "http"],
  ["header", "headers"],
  ["tls_skip_verify", "tls_verify"],
  ["success_before_passing", "rise"],
  ["failures_before_critical", "fall"],
  ["retries", "fall"],
  ["start_period", "start"],
]);

export interface HttpCheckTarget {
  readonly kind: "http";
  readonly url: string;
  /** The status codes that pass, such as `200-299,404`. */
  readonly status: string;
  readonly text: string | undefined;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly verifiesTls: boolean;
  readonly caFile: string | undefined;
}

export type CheckTarget =
  | HttpCheckTarget
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  /** A program with its arguments, or a command line for the shell. */
  | { readonly kind: "exec"; readonly command: string | readonly string[] }
  /** The application reports its own health, and is critical if it is silent for `ttlMs`. */
  | { readonly kind: "ttl"; readonly ttlMs: number };

export interface CheckSpec {
  readonly name: string;
  /** The service that the check covers; `undefined` for the whole member. */
  readonly service: string | undefined;
  readonly target: CheckTarget;
  /** From the beginning of a run to that of the next, ms. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** How many consecutive results make the check pass (`rise`) or fail (`fall`). */
  readonly rise: number;
  readonly fall: number;
  /** How long the service may take to start, ms. */
  readonly startMs: number;
}

/**
 * Reads all entries, and returns the valid ones.
 *
 * @param onError called for each invalid entry
 */
export function readChecks(
  entries: readonly RawCheck[],
  onError: (error: SyntaxError, entry: RawCheck) => void,
): readonly CheckSpec[] {
  const checks: CheckSpec[] = [];
  for (const entry of entries) {
    try {
      checks.push(readCheck(entry, checks));
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      onError(error, entry);
    }
  }
  return checks;
}

/**
 * Validates one entry.
 *
 * @param others the checks that precede it in the configuration
 * @throws {SyntaxError} for the first validation error, with the name of the check
 */
export function readCheck(
  raw: RawCheck,
  others: readonly CheckSpec[] = [],
): CheckSpec {
  const given = raw.get("name");
  const label = typeof given === "string" && given !== ""
    ? given
    : `number ${others.length + 1}`;
  try {
    const spec = specOf(raw);
    if (others.some(({ name }) => name === spec.name)) {
      throw new SyntaxError("two checks have this name");
    }
    if (others.length === CHECKS_MAX) {
      throw new SyntaxError(`an agent has at most ${CHECKS_MAX} checks`);
    }
    return spec;
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new SyntaxError(`${label}: ${cause.message}`, { cause });
  }
}

function specOf(raw: RawCheck): CheckSpec {
  const kind = kindOf(raw);
  for (const key of raw.keys()) {
    const meant = OTHER_NAMES.get(key);
    if (meant !== undefined && !(key in CHECK_KINDS[kind])) {
      throw new SyntaxError(`"${key}" is called "${meant}" here`);
    }
  }
  const read = <T extends typeof CHECK_KINDS[KindName]>(table: T) =>
    readOptions(table, raw, { owner: `a check with "${kind}"` }) as OptionsOf<
      T
    >;
  switch (kind) {
    case "http": {
      const options = read(HTTP);
      return runSpec(options, httpTarget(options));
    }
    case "tcp": {
      const options = read(TCP);
      return runSpec(options, { kind, ...hostPort(options.tcp) });
    }
    case "exec": {
      const options = read(EXEC);
      return runSpec(options, { kind, command: options.exec });
    }
    case "ttl": {
      const { ttl, start, ...options } = read(TTL);
      atLeast("ttl", ttl, INTERVAL_MS_MIN);
      return {
        ...namesOf(options),
        target: { kind, ttlMs: ttl },
        // An application's own report counts at once.
        rise: 1,
        fall: 1,
        intervalMs: ttl,
        timeoutMs: ttl,
        startMs: start,
      };
    }
  }
}

function kindOf(raw: RawCheck): KindName {
  const [kind, second] = KIND_NAMES.filter((name) => raw.has(name));
  if (kind === undefined) {
    const meant = [...raw.keys()].map((key) =>
      OTHER_NAMES.get(key) ?? nearest(key, KIND_NAMES)
    ).find((name) => KIND_NAMES.includes(name as KindName));
    throw new SyntaxError(
      'it needs one of "http", "tcp", "exec" and "ttl"' +
        (meant === undefined ? "" : `; did you mean "${meant}"?`),
    );
  }
  if (second === undefined) return kind;
  throw new SyntaxError(
    `it has both "${kind}" and "${second}"; split it into two checks`,
  );
}

function namesOf(
  { name, service }: OptionsOf<typeof EVERY_KIND>,
): Pick<CheckSpec, "name" | "service"> {
  if (!NAME.test(name)) {
    const rule = 'a string of at most 32 letters, digits, "_", "." and "-"';
    throw new SyntaxError(`"name" must be ${rule}`);
  }
  if (name === MORE_CHECKS) {
    throw new SyntaxError(`"${name}" is reserved; choose another name`);
  }
  if (service !== undefined && !NAME.test(service)) {
    throw new SyntaxError(
      '"service" must be the NAME of a tag "port.NAME", such as "admin"',
    );
  }
  return { name, service };
}

function runSpec(
  options: OptionsOf<typeof RUNS>,
  target: CheckTarget,
): CheckSpec {
  const { interval, rise, fall, start } = options;
  const { timeout = Math.min(interval, TIMEOUT_MS) } = options;
  atLeast("interval", interval, INTERVAL_MS_MIN);
  atLeast("timeout", timeout, 1);
  for (const [key, count] of Object.entries({ rise, fall })) {
    if (Number.isInteger(count) && count >= 1 && count <= 100) continue;
    throw new SyntaxError(`"${key}" must be a whole number from 1 to 100`);
  }
  return {
    ...namesOf(options),
    target,
    rise,
    fall,
    intervalMs: interval,
    timeoutMs: timeout,
    startMs: start,
  };
}

function atLeast(key: string, ms: number, min: number): void {
  if (ms >= min && ms <= MS_MAX) return;
  const least = min === INTERVAL_MS_MIN ? '"1s"' : '"1ms"';
  throw new SyntaxError(`"${key}" must be at least ${least}, and at most 596h`);
}

function httpTarget(options: OptionsOf<typeof HTTP>): HttpCheckTarget {
  const { http, headers, status, text } = options;
  const url = URL.parse(http);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new SyntaxError(
      '"http" must be a URL, such as "http://127.0.0.1:8080/health"',
    );
  }
  if (url.port === "0") throw new SyntaxError('"http" has the port 0');
  if (url.username !== "" || url.password !== "") {
    throw new SyntaxError(
      '"http" takes no password; write "headers": {"Authorization": "Basic ..."}, ' +
        "or for 'serf check add', -set 'headers=Authorization=Basic ...'",
    );
  }
  const canPass = rangesIn(status).some(([from, to]) =>
    Math.max(from, 100) <= Math.min(to, 599)
  );
  if (!canPass) {
    throw new SyntaxError(
      '"status" must be codes from 100 to 599, such as "200-299,404"',
    );
  }
  for (const [name, value] of headers) {
    // Other characters could inject a further header, or a further request.
    if (/^[\w!#$%&'*+.^`|~-]+$/.test(name) && /^[\t\x20-\x7e]*$/.test(value)) {
      continue;
    }
    throw new SyntaxError(`"headers" cannot have ${JSON.stringify(name)}`);
  }
  return {
    kind: "http",
    url: url.href,
    status,
    text,
    headers: [...headers],
    verifiesTls: options.tls_verify,
    caFile: options.tls_ca_file,
  };
}

function hostPort(text: string): { host: string; port: number } {
  try {
    const { host, port } = splitHostPort(text);
    if (host !== "" && port > 0) return { host, port };
  } catch {
    // Fall through to the error below, which shows the expected format.
  }
  throw new SyntaxError(
    '"tcp" must be HOST:PORT, such as "127.0.0.1:5432" or "[::1]:5432"',
  );
}

/**
 * Describes a target in a form that is safe to show to any client. It omits the headers and the
 * query of a URL, which may be secret.
 */
export function targetText(target: CheckTarget): string {
  switch (target.kind) {
    case "http":
      return shownLocation(target.url);
    case "tcp":
      return formatEndpoint(target.host, target.port);
    case "exec":
      return publicCommand([target.command].flat().join(" "));
    case "ttl":
      return "reports of the application";
  }
}

/** A URL for the output of a check, which omits the query and the fragment without a trace. */
export function shownLocation(url: string): string {
  return shownUrl(url.replace(/[?#].*/, ""));
}
