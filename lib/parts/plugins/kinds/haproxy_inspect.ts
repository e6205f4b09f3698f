/** Inspects HAProxy's file and socket for `serf plugin install haproxy`. */

import { fileErrorText } from "../../../net/system_error.ts";
import type { Finding } from "../plugin.ts";
import { readBlock } from "../block.ts";
import { isBackendUsed, readBackend } from "./haproxy_config.ts";
import {
  askHaproxy,
  VERSION_ADVICE,
  versionIn,
  versionProblem,
} from "./haproxy_process.ts";

/**
 * Checks that the file has the backend, that a frontend uses it, and that it is set up well.
 *
 * @param options.backend absent if the user has not named one; a sole backend is then proposed
 */
export async function fileFindings(
  { file, backend }: { readonly file: string; readonly backend?: string },
): Promise<Finding[]> {
  let text: string;
  try {
    text = await Deno.readTextFile(file);
  } catch (error) {
    return [{
      isGood: false,
      text: fileErrorText("open", file, error),
      advice: 'Install HAProxy, or give its file with "file"',
    }];
  }
  const backends = text.matchAll(/^\s*(?:backend|listen)\s+(\S+)/gm)
    .map(([, name = ""]) => name).toArray();
  const [only = ""] = backends;
  const isGiven = backend !== undefined;
  const name = isGiven ? backend : backends.length === 1 ? only : "";
  const { others } = readBlock(text, name);
  const { servers = [], redispatches = true } = readBackend(others, name) ?? {};
  return [
    {
      isGood: isGiven ? backends.includes(backend) : only !== "",
      text: only === ""
        ? `${file} has no backend`
        : `${file} has the backends ${backends.join(", ")}`,
      ...(!isGiven && name !== "" && { options: { backend: name } }),
    },
    ...(!backends.includes(name) || isBackendUsed(text, name) ? [] : [{
      isGood: false,
      text: `No frontend in ${file} uses the backend ${name}`,
      advice: `Add "default_backend ${name}" to a frontend`,
    }]),
    ...(redispatches ? [] : [{
      isGood: false,
      text:
        `The backend ${name} does not retry at another server, so requests fail until a dead server is noticed`,
      advice:
        'Add "option redispatch 1", "retries 3" and a short "timeout connect", such as 500ms',
    }]),
    ...(servers.length === 0 ? [] : [{
      isGood: false,
      text: `The backend ${name} lists servers already: ${
        servers.map((each) => each.name).join(", ")
      }`,
      advice:
        "Delete these lines as soon as the plug-in is in step, and reload HAProxy. " +
        "Otherwise members get requests twice, and also after they have left",
    }]),
  ];
}

/** Checks that HAProxy answers at its socket, and is new enough. */
export async function processFindings(
  { socket, slots = 0 }: { readonly socket: string; readonly slots?: number },
): Promise<Finding[]> {
  let info: string;
  try {
    info = await askHaproxy(socket, ["show info"]);
  } catch (error) {
    return [{
      isGood: false,
      text: (error as Error).message,
      advice:
        `Start HAProxy, with "stats socket ${socket} level admin" in "global"`,
    }];
  }
  const version = versionIn(info);
  const limit = versionProblem(version, slots);
  return [
    { isGood: true, text: `HAProxy ${version} answers at ${socket}` },
    ...(limit === undefined
      ? []
      : [{ isGood: false, text: limit, advice: VERSION_ADVICE }]),
  ];
}
