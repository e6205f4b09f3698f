/**
 * The `servers-file` plug-in: writes the servers that should get traffic into a file for an
 * application, in one of three formats:
 *
 *     json    [
 *               {"name":"web1","address":"10.0.0.7","port":8080,"weight":1,"tags":{...}}
 *             ]
 *     yaml    - {"name":"web1","address":"10.0.0.7","port":8080,"weight":1,"tags":{...}}
 *     lines   10.0.0.7:8080
 *
 * After each change it runs the command `reload` and signals the process in `pid_file`, if these
 * options are set.
 */

import { formatEndpoint } from "../../../kit/address.ts";
import { isCheckTag } from "../../../views/member.ts";
import { RELOAD } from "../programs/check_and_reload.ts";
import { runCommand } from "../programs/command.ts";
import { signalByPidFile } from "../programs/pid_file.ts";
import { ESCAPES } from "../files/escape.ts";
import { omittable, pathOption, textOption } from "../../../kit/options.ts";
import type { PluginKind } from "../plugin.ts";
import { PORT, portTagOf, type Server, serversOf } from "../lists/servers.ts";

const { json: toJson, yaml: toYaml } = ESCAPES;

const FORMATS: Readonly<Record<string, (servers: Server[]) => string>> = {
  json: (servers) => {
    const items = servers.map((each) => `  ${toJson(fieldsOf(each))}`);
    return items.length === 0 ? "[]\n" : `[\n${items.join(",\n")}\n]\n`;
  },
  yaml: (servers) => {
    const items = servers.map((each) => `- ${toYaml(fieldsOf(each))}\n`);
    return items.length === 0 ? "[]\n" : items.join("");
  },
  lines: (servers) =>
    servers.map(({ address, port }) => `${formatEndpoint(address, port)}\n`)
      .join(""),
};

const SIGNALS = ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const;
const DEFAULT_SIGNAL = "SIGHUP";

const OPTIONS = {
  file: pathOption("The file to write"),
  format: textOption("json, yaml or lines (ADDRESS:PORT)", "json"),
  port: PORT,
  reload: RELOAD,
  pid_file: omittable(
    pathOption("The pid file of the process that gets a signal after a change"),
  ),
  signal: textOption(`That signal: ${SIGNALS.join(", ")}`, DEFAULT_SIGNAL),
};

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "servers-file",
  about: "A file with the current servers, for applications: JSON, YAML, lines",
  options: OPTIONS,
  purpose: "balancer",
  instructions({ file, port }) {
    const tag = portTagOf(port);
    return `Let your application read ${file}. The file is replaced as a whole, so it\n` +
      "is complete at any moment. It lists the members that should get traffic now." +
      (tag === undefined
        ? ""
        : `\nEach needs its port in the tag "${tag}". Put that tag into its agent's\n` +
          "settings, so that it survives a restart.");
  },

  open({ file, format, port, reload, pid_file: pidFile, signal }) {
    const write = Object.hasOwn(FORMATS, format) ? FORMATS[format] : undefined;
    if (write === undefined) {
      throw new SyntaxError('"format" must be json, yaml or lines');
    }
    const known = SIGNALS.find((each) => each === signal);
    if (known === undefined) {
      throw new SyntaxError(`"signal" must be one of ${SIGNALS.join(", ")}`);
    }
    return {
      mode: "ownFile",
      file,
      likelyErrors: pidFile === undefined && signal !== DEFAULT_SIGNAL
        ? ['"signal" needs "pid_file", which names the process that gets it']
        : [],
      render: (members) =>
        write(
          serversOf(members, port).filter(({ state, isStandby }) =>
            state === "ready" && !isStandby
          ),
        ),
      async apply() {
        if (reload !== undefined) await runCommand(reload);
        if (pidFile !== undefined) await signalByPidFile(pidFile, known);
      },
    };
  },
};

function fieldsOf({ name, address, port, member }: Server): unknown {
  const { weight } = member.service;
  const tags = Object.fromEntries(
    [...member.tags].filter(([tag]) => !isCheckTag(tag)).sort(),
  );
  return { name, address, port, weight, tags };
}
