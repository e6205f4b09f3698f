/**
 * Redacts probable secrets in user-visible text: in the log, and in the output of
 * `serf agent -check`, which people paste into tickets.
 *
 *     curl -H 'X-Key: a1b2' http://10.0.0.1/?t=c3     curl -H 'X-Key: ***' http://10.0.0.1/?***
 *     PGPASSWORD=a1b2 backup --token c3               PGPASSWORD=*** backup --token ***
 *
 * Secrets are recognized only by the name before them, so this is not access control. Callers
 * without permission to see a command line get only its program (`lib/access/command_line.ts`).
 */

/** Matches the names of headers, arguments and URL parameters that usually hold a secret. */
export const SECRET_NAME =
  /authorization|cookie|passw|secret|token|api[-_]?key/i;

const HIDDEN = "***";
const NAME = `[\\w-]*(?:${SECRET_NAME.source})[\\w-]*(?<!file|path|dir)`;
const VALUE = `"[^"]*"|'[^']*'|(?:(?:bearer|basic) +)?[^\\s"']+`;

/** Each pattern captures the prefix before a secret, and then matches the secret. */
const SECRETS: readonly RegExp[] = [
  // The user and the query of a URL.
  /(:\/\/)[^\s/?#"'@]+(?=@)/g,
  /(:\/\/[^\s?"']+\?)[^\s"']+/g,
  // The header and user flags of curl and similar programs.
  /((?:^|\s)(?:-H|--header)[\s=]*["']?[\w-]+:\s*)[^"']+/g,
  /((?:^|\s)(?:-u|--user)[\s=]*["']?[^\s:"']+:)[^\s"']+/g,
  // TOKEN=..., "token": "...", --token=... and --token ...
  new RegExp(`(${NAME}["']?\\s*[=:]\\s*)(?:${VALUE})`, "gi"),
  new RegExp(`((?:^|\\s)--?${NAME}\\s+)(?:${VALUE})`, "gi"),
];

/**
 * Replaces probable secrets by `***`.
 *
 * @param text such as a command line or a URL
 */
export function withoutSecrets(text: string): string {
  return SECRETS.reduce(
    (shown, secret) => shown.replace(secret, `$1${HIDDEN}`),
    text,
  );
}

/**
 * Like `withoutSecrets`, for all strings in a value. A string under a secret key is hidden
 * entirely.
 */
export function withoutSecretsIn(value: unknown, key = ""): unknown {
  if (typeof value === "string") {
    return SECRET_NAME.test(key) ? HIDDEN : withoutSecrets(value);
  }
  if (Array.isArray(value)) {
    return value.map((item, i) => {
      const flag = value[i - 1];
      if (typeof item !== "string" || !/^-[\w-]+$/.test(flag)) {
        return withoutSecretsIn(item, key);
      }
      // An argument may be the value of the flag before it.
      return withoutSecrets(`${flag} ${item}`).slice(flag.length + 1);
    });
  }
  if (typeof value !== "object" || value === null) return value;
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  const shown = entries.map(([name, each]) =>
    [name, withoutSecretsIn(each, name)] as const
  );
  return value instanceof Map ? new Map(shown) : Object.fromEntries(shown);
}
