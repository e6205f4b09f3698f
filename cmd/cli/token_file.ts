/**
 * Reads a command's token from a file, for cron, `sudo -i` and handlers, whose environment has none.
 * It is loaded only if there is such a file.
 */

import { modeOf } from "../../lib/disk/path_info.ts";
import { readUserFile } from "../../lib/disk/read_user_file.ts";
import { reachOfHost } from "../../lib/access/open_ports.ts";
import { splitHostPort } from "../../lib/kit/address.ts";
import { inlineCommand, shellWord } from "../../lib/kit/shell_words.ts";
import { unixPathOf } from "../../lib/net/endpoint.ts";
import { localAddresses } from "../../lib/platform/mod.ts";

/** @throws {Error} that names the file, if it has no token, or if all users can read it */
export async function readTokenFile(path: string): Promise<string> {
  const token = await readUserFile(path).then(
    (text) => text.trim(),
    (cause) => {
      throw new Error(`cannot read the token in ${path}: ${cause.message}`, {
        cause,
      });
    },
  );
  if ((await modeOf(path) ?? 0) & 0o004) {
    const command = inlineCommand(`chmod o-r ${shellWord(path)}`);
    throw new Error(
      `every user of this machine can read the token in ${path}. Run ${command}`,
    );
  }
  if (!/^[^\r\n]+$/.test(token)) {
    throw new Error(`${path} must have one line, with only the token`);
  }
  return token;
}

/** Whether an RPC address is certainly on this machine. A host name may be anywhere. */
export function isOnThisMachine(address: string): boolean {
  if (unixPathOf(address) !== undefined) return true;
  const { host } = splitHostPort(address.replace(/^tls:\/\//, ""));
  return host === "" || host === "localhost" ||
    ["this machine", "all addresses"].includes(reachOfHost(host)) ||
    localAddresses().some((own) => own.address === host);
}
