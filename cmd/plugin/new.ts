/** `serf plugin new`: writes a starter template or script. */

import { pathIn } from "../../lib/net/disk/paths.ts";
import { usingFile } from "../../lib/net/system_error.ts";
import type { PluginCall } from "./flags.ts";

const TEMPLATE = `{%- comment -%}
  Liquid: https://liquidjs.com/tutorials/intro-to-liquid.html
  servers: members that take traffic and have the tag "port"
           name, addr, port, weight, backup, slot, tags
  members: all, in any status
           name, addr, port, status, tags, since, service
{%- endcomment -%}
# Written by serf. Changes are lost.
{%- for server in servers %}
server {{ server.name }} {{ server.addr }}:{{ server.port }}
{%- endfor %}
`;

const SCRIPT = `#!/bin/sh
# Serf starts this script whenever the members change. Its input is one line of JSON with
# all of them. If it fails, its output is the reason, and it is started again later.
set -e
jq -r '.members[] | select(.status == "alive") | "\\(.addr) \\(.name)"'
`;

export async function makeNew(call: PluginCall, name: string): Promise<number> {
  const { dir, exec: isScript } = call.values;
  if (!/^\w[\w.-]*$/.test(name)) {
    throw new Error(`'${name}' is not a valid file name`);
  }
  const given = dir || ".";
  const directory = await usingFile("open", given, () => Deno.realPath(given));
  const path = pathIn(directory, isScript ? name : `${name}.liquid`);
  await usingFile(
    "open",
    path,
    () =>
      Deno.writeTextFile(path, isScript ? SCRIPT : TEMPLATE, {
        createNew: true,
        mode: isScript ? 0o755 : 0o644,
      }),
  );
  const options = isScript
    ? `-set=command=${path}`
    : `-set=template=${path} -set=file=${pathIn(directory, name)}.conf`;
  const kind = isScript ? "exec" : "template";
  const tryIt = `serf plugin render ${kind} ${options}`;
  const install = `serf plugin install ${kind} -name=${name} ${options}`;
  return call.print({
    text: `Wrote ${path}\n\nEdit it. This shows ${
      isScript ? "its input" : "the result"
    }, and this installs it:\n\n  ${tryIt}\n  ${install}\n`,
    json: { file: path, render: tryIt, install },
  });
}
