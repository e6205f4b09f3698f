/** What `agent -check` says about a port without tokens. It depends on the system. */

import { SocketOwners } from "../../lib/net/socket_owners.ts";

export function trustedText(reach: "local" | "exposed"): string {
  using owners = SocketOwners.open();
  if (owners === undefined) return "anyone may do everything";
  const machines = reach === "exposed" ? "other machines, " : "";
  return `only ${machines}root and the agent's user may do everything`;
}
