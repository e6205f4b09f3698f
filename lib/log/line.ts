/**
 * Formats a log entry as text or as JSON.
 *
 * The JSON objects have the same keys as those of Consul, Nomad and Vault
 * (`-log-json`), which many log collectors already know.
 *
 * Source: Go's `log` package (LstdFlags); hashicorp/go-hclog, `intlogger.go`
 * (jsonMapEntry).
 */

import type { LogLevel } from "../kit/log.ts";
import { visibleText } from "../kit/visible.ts";

/**
 * Formats a line as `2026/11/20 12:49:06 [INFO] agent: text`, without a
 * newline.
 */
export function textLogLine(at: Date, level: LogLevel, text: string): string {
  return `${formatTime(at)} [${level}] ${text}`;
}

/**
 * An object on one line, with a newline:
 *
 *     {"@timestamp":"2026-11-20T11:49:06.000Z","@level":"info",
 *      "@module":"agent","@message":"text"}
 *
 * @param text begins with its component, if it has one: `agent: text`
 * @param fields further keys, none of which begins with `@`
 */
export function jsonLogLine(
  at: Date,
  level: LogLevel,
  text: string,
  fields: Readonly<Record<string, unknown>> = {},
): string {
  const [, module, rest] = /^([a-z]+(?:\.[a-z]+)*): (.*)$/s.exec(text) ?? [];
  const entry = {
    "@timestamp": at.toISOString(),
    "@level": level === "ERR" ? "error" : level.toLowerCase(),
    ...(module !== undefined && { "@module": module }),
    "@message": rest ?? text,
    ...fields,
  };
  // Escapes control characters that JSON allows. The decoded text is the same.
  return `${visibleText(JSON.stringify(entry))}\n`;
}

/** The last result of `formatTime`; busy agents log many lines a second. */
let latest = { second: Number.NaN, text: "" };

/** Formats a time as `2026/11/20 12:49:06`, in the local time zone. */
export function formatTime(at: Date): string {
  const second = Math.floor(at.getTime() / 1_000);
  if (second !== latest.second) latest = { second, text: timeText(at) };
  return latest.text;
}

function timeText(at: Date): string {
  const two = (value: number) => String(value).padStart(2, "0");
  const date = [at.getFullYear(), two(at.getMonth() + 1), two(at.getDate())];
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two);
  return `${date.join("/")} ${time.join(":")}`;
}
