/** Judges the dates of a certificate, for the log, `serf doctor` and the metrics. */

const DAY_MS = 86_400_000;
/**
 * How long before its expiry a certificate causes a warning, ms, but at most a quarter of its life.
 * Programs renew short-lived certificates, typically after two thirds of their life.
 */
const NOTICE_MS = 14 * DAY_MS;

/** A certificate that clients refuse (`fail`), or soon will (`warn`). */
export interface CertificateProblem {
  readonly level: "warn" | "fail";
  /** A sentence without its period. */
  readonly text: string;
}

/**
 * Returns what is wrong with the dates of a certificate; `undefined` if nothing is.
 *
 * @param what names the certificate at the start of a sentence
 */
export function validityProblem(
  what: string,
  { validFrom, validTo }: {
    readonly validFrom: string;
    readonly validTo: string;
  },
  nowMs: number,
): CertificateProblem | undefined {
  const fromMs = new Date(validFrom).getTime();
  const toMs = new Date(validTo).getTime();
  if (toMs < nowMs) {
    return {
      level: "fail",
      text: `${what} has expired, on ${validTo}; clients refuse it`,
    };
  }
  if (fromMs > nowMs) {
    return {
      level: "fail",
      text:
        `${what} is not valid before ${validFrom}; clients refuse it until then`,
    };
  }
  const noticeMs = Math.min(NOTICE_MS, (toMs - fromMs) / 4);
  return toMs - nowMs <= noticeMs
    ? { level: "warn", text: `${what} expires on ${validTo}` }
    : undefined;
}
