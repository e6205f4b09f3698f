/** Describes a secondary that refuses notifications, for the log and for `serf doctor`. */

/** What the DNS port offers to other parts. */
export interface DnsService {
  /** The secondaries that refuse notifications, as `ip:port`; `undefined` without `dns.notify`. */
  refusingSecondaries(): readonly string[] | undefined;
}

export const REFUSAL_ADVICE: string =
  "Check that it has the zone, and allow notifications from this machine there, " +
  "in BIND with `allow-notify`. The agent tries again within a minute.";

export function refusalText(secondary: string): string {
  return `The name server ${secondary} refuses notifications, so it learns of changes late`;
}
