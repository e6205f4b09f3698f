/**
 * Reads the states of the hosts from Nagios' status file.
 *
 * The file has over a kilobyte for each service, so it may be very large. It is read in chunks, and
 * only up to the services, which follow the hosts.
 */

import { fileErrorText } from "../../../../system/system_error.ts";
import { PluginError } from "../../plugin.ts";

export interface NagiosStatus {
  /** When Nagios wrote the file, on the wall clock; `NaN` if there is no file. */
  createdMs: number;
  /** Whether passive checks are on. */
  acceptsResults: boolean;
  readonly hosts: HostStatus[];
}

interface HostStatus {
  readonly name: string;
  readonly isChecked: boolean;
  readonly isDown: boolean;
  readonly notifies: boolean;
}

const BLOCK_END = "\n\t}\n";

/** @throws {PluginError} if the file exists and cannot be read */
export async function readStatus(path: string): Promise<NagiosStatus> {
  const status: NagiosStatus = {
    createdMs: NaN,
    acceptsResults: true,
    hosts: [],
  };
  for await (const block of blocksIn(path)) {
    const kind = /^(\w+) \{$/m.exec(block)?.[1];
    const valueOf = (key: string) =>
      new RegExp(`^\t${key}=(.*)$`, "m").exec(block)?.[1];
    if (kind === "servicestatus") break;
    if (kind === "info") status.createdMs = Number(valueOf("created")) * 1_000;
    if (kind === "programstatus") {
      status.acceptsResults = valueOf("passive_host_checks_enabled") !== "0" &&
        valueOf("passive_service_checks_enabled") !== "0";
    }
    if (kind !== "hoststatus") continue;
    status.hosts.push({
      name: valueOf("host_name") ?? "",
      isChecked: valueOf("has_been_checked") === "1",
      isDown: valueOf("current_state") !== "0",
      notifies: valueOf("notifications_enabled") !== "0",
    });
  }
  return status;
}

async function* blocksIn(path: string): AsyncGenerator<string> {
  try {
    // People turn the status file off by naming /dev/null.
    if (!(await Deno.stat(path)).isFile) {
      throw new PluginError(`${path} is not a regular file`);
    }
    const { readable } = await Deno.open(path);
    let partial = "";
    for await (const chunk of readable.pipeThrough(new TextDecoderStream())) {
      const blocks = (partial + chunk).split(BLOCK_END);
      partial = blocks.pop() ?? "";
      yield* blocks;
    }
  } catch (cause) {
    if (cause instanceof PluginError) throw cause;
    if (cause instanceof Deno.errors.NotFound) return;
    throw new PluginError(fileErrorText("open", path, cause), { cause });
  }
}
