/** BIND on ports of its own, with one zone, and `rndc` to control it. */

import { type DemoSandbox, pathOf } from "../sandbox.ts";

export interface Bind {
  readonly port: number;
  /** The options of the plug-in. */
  readonly options: {
    readonly file: string;
    readonly server: string;
    /** The command that controls it. */
    readonly rndc: readonly string[];
  };
  start(): Deno.ChildProcess;
}

/**
 * @param zone its name
 * @param views if given, the first one has the file, and the others take the zone from it
 */
export function prepareBind(
  stage: DemoSandbox,
  zone: string,
  views: readonly string[] = [],
): Bind {
  const [port, controlPort] = [stage.takePort(), stage.takePort()];
  const file = `${stage.makeFolder("zones")}/members.zone`;
  const secret = crypto.getRandomValues(new Uint8Array(32)).toBase64();
  const key = stage.write(
    "rndc.key",
    `key "serf" { algorithm hmac-sha256; secret "${secret}"; };\n`,
  );
  const config = stage.write(
    "named.conf",
    `include "${key}";
options {
  directory "${stage.folder}";
  managed-keys-directory "${stage.folder}";
  listen-on port ${port} { 127.0.0.1; };
  listen-on-v6 { none; };
  pid-file none;
  session-keyfile none;
  recursion no;
  dnssec-validation no;
};
controls { inet 127.0.0.1 port ${controlPort} allow { 127.0.0.1; } keys { serf; }; };
${zonesText(zone, file, views)}
`,
  );
  const rndc = [pathOf("rndc"), "-s127.0.0.1", `-p${controlPort}`, `-k${key}`];
  const start = () => stage.start("named", ["-g", "-n1", "-c", config]);
  const options = { file, server: `127.0.0.1:${port}`, rndc };
  return { port, options, start };
}

function zonesText(
  zone: string,
  file: string,
  views: readonly string[],
): string {
  const own = `zone "${zone}" { type primary; file "${file}"; };`;
  return views.length === 0 ? own : views.map((view, i) => {
    const content = i === 0
      ? own
      : `zone "${zone}" { in-view "${views[0]}"; };`;
    return `view "${view}" { ${content} };`;
  }).join("\n");
}
