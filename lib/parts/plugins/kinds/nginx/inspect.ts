/** Inspects nginx's configuration for `serf plugin install nginx`. */

import { isSameFile } from "../../../../disk/path_info.ts";
import { fileNameOf } from "../../../../disk/paths.ts";
import { readTarget } from "../../files/target_file.ts";
import type { InspectionFinding, Installation } from "../../plugin.ts";
import { captureCommand } from "../../programs/command.ts";
import { settingFinding } from "../../programs/inspect.ts";
import { NginxConfig, type NginxConfigFile } from "./config.ts";
import {
  HEADING,
  takeoverFindings,
  upstreamsAt,
  upstreamsIn,
} from "./takeover.ts";

/** The locations of nginx's configuration on Debian. */
const CONFIG = [
  "/etc/nginx/nginx.conf",
  "/etc/nginx/conf.d",
  "/etc/nginx/sites-enabled",
];

/**
 * Checks that nginx includes the file, and compares the members with hand-written lines.
 *
 * @param command prints the configuration
 */
export async function configFindings(
  options: Readonly<Record<"file" | "port" | "server_args", string>>,
  command: readonly string[],
  installation: Installation | undefined,
): Promise<InspectionFinding[]> {
  const { file } = options;
  const end = await captureCommand(command).catch(() => undefined);
  // `nginx -T` fails without root, and if it includes a file that we have not written yet.
  const config = end?.code === 0 ? new NginxConfig(end.output) : undefined;
  const own = config ? await ownFilesIn(config, file) : [];
  const given = command.filter((_, i) => command[i - 1] === "-c");
  const include = config === undefined
    ? await settingFinding(`include ${file}`, [
      ...new Set([...given, ...CONFIG]),
    ])
    : own.length > 0
    ? { isGood: true, text: `nginx reads ${file}` }
    : {
      isGood: false,
      text: `nginx does not include ${file} yet`,
      asError: notIncludedText(file),
    };
  const content = await readTarget(file).catch(() => undefined);
  // The members of an earlier installation get their requests already, and its status has the gaps.
  const hasRun = content?.startsWith(HEADING) &&
    (config === undefined || own.length > 0);
  if (hasRun || installation === undefined) return [include];
  const upstreams = config
    ? upstreamsIn(config, own)
    : await upstreamsAt(given.length > 0 ? given : CONFIG, file);
  return [include, ...await takeoverFindings(upstreams, options, installation)];
}

/**
 * Finds our file among nginx's files. In a container nginx sees it under another path, so a file
 * with the same name and content counts, too.
 */
export async function ownFilesIn(
  { files }: NginxConfig,
  path: string,
): Promise<NginxConfigFile[]> {
  const content = (await readTarget(path))?.trim();
  const own: NginxConfigFile[] = [];
  for (const file of files) {
    // The content is compared first, because resolving the links of thousands of paths is slow.
    if (!file.text.trimStart().startsWith(content ?? "")) continue;
    const isCopy = fileNameOf(file.path) === fileNameOf(path) &&
      file.text.trim() === content;
    if (isCopy || await isSameFile(file.path, path)) own.push(file);
  }
  return own;
}

/** The plug-in's error while no upstream includes its file. */
export function notIncludedText(file: string): string {
  return `nginx does not read ${file}`;
}
