/** Checks how systemd would treat a twemproxy that the agent runs itself. */

import { unitProperty } from "../../programs/inspect.ts";
import type { InspectionFinding } from "../../plugin.ts";

/**
 * Returns the problems only, so nothing on a machine without systemd.
 *
 * @param hasOwnServers whether the pool has hand-written servers. The agent starts no twemproxy then
 */
export async function systemdFindings(
  hasOwnServers: boolean,
): Promise<InspectionFinding[]> {
  const [debiansUnit, agentsUnit, killMode, keepsDirectory] = await Promise.all(
    [
      unitProperty("nutcracker", "UnitFileState"),
      unitProperty("serf", "UnitFileState"),
      unitProperty("serf", "KillMode"),
      unitProperty("serf", "RuntimeDirectoryPreserve"),
    ],
  );
  const findings: InspectionFinding[] = [];
  if (debiansUnit === "enabled") {
    findings.push({
      isGood: false,
      text:
        "nutcracker.service is enabled, but the agent runs twemproxy itself",
      advice:
        (hasOwnServers
          ? "When 'serf plugin status' says to stop it, run"
          : "Run") + " 'systemctl disable --now nutcracker'",
    });
  }
  if (
    agentsUnit !== "" && (killMode !== "process" || keepsDirectory !== "yes")
  ) {
    findings.push({
      isGood: false,
      text: "twemproxy would stop at each restart of serf.service",
      advice:
        "Add the lines [Service], KillMode=process and RuntimeDirectoryPreserve=yes with 'systemctl edit serf'",
    });
  }
  return findings;
}
