/** dnsmasq on a port of its own, which answers for the members only. */

import type { DemoSandbox } from "../sandbox.ts";

export interface Dnsmasq {
  readonly port: number;
  /** The options of the plug-in. */
  readonly options: {
    readonly file: string;
    readonly server: string;
    readonly pid_file: string;
  };
  readonly process: Deno.ChildProcess;
}

/**
 * @param setting `addn-hosts` for one that reads the directory only when it gets SIGHUP
 */
export function startDnsmasq(
  stage: DemoSandbox,
  port = stage.takePort(),
  setting: "hostsdir" | "addn-hosts" = "hostsdir",
): Dnsmasq {
  const folder = stage.makeFolder("hosts");
  const pidFile = `${stage.folder}/dnsmasq.pid`;
  const process = stage.start("dnsmasq", [
    ...["--keep-in-foreground", "--conf-file=/dev/null", "--log-facility=-"],
    // As an ordinary user there is no other user to become.
    ...["--user=", `--pid-file=${pidFile}`, "--no-resolv", "--no-hosts"],
    ...["--listen-address=127.0.0.1", "--bind-interfaces", `--port=${port}`],
    ...[`--${setting}=${folder}`, "--local=/serf.example/"],
  ]);
  const options = {
    file: `${folder}/members`,
    server: `127.0.0.1:${port}`,
    pid_file: pidFile,
  };
  return { port, options, process };
}
