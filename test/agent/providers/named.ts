/** BIND's name server with one zone, for the time of a test. */

import { PortSource } from "../../tools/e2e/ports.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";
import { Process } from "../../tools/process.ts";
import { until } from "../../tools/until.ts";

export class Named implements AsyncDisposable {
  private constructor(
    readonly address: string,
    private readonly folder: Folder,
    readonly process: Process,
    private readonly ports: PortSource,
  ) {}

  /** @param records of the zone `example.com`, as its file has them */
  static async start(records: readonly string[]): Promise<Named> {
    const ports = new PortSource();
    // It only listens to addresses that an interface has.
    const { host, port, text } = ports.take("127.0.0.1");
    const zone = [
      "$TTL 1",
      "@ IN SOA ns hostmaster 1 3600 600 86400 1",
      "@ IN NS ns",
      `ns IN A ${host}`,
      ...records,
      "",
    ];
    const folder = tempFolder({ zone: zone.join("\n") });
    const config = folder.write(
      "named.conf",
      `options {
        directory "${folder.path}"; pid-file none; session-keyfile none;
        listen-on port ${port} { ${host}; }; listen-on-v6 { none; };
        recursion no; dnssec-validation no; notify no;
      };
      controls {};
      zone "example.com" { type primary; file "zone"; };\n`,
    );
    const process = new Process(["named", "-f", "-n", "1", "-c", config]);
    const named = new Named(text, folder, process, ports);
    await until("BIND answers", async () => {
      try {
        const nameServer = { ipAddr: host, port };
        await Deno.resolveDns("ns.example.com", "A", { nameServer });
        return true;
      } catch {
        return false;
      }
    });
    return named;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process.kill();
    this.ports[Symbol.dispose]();
    this.folder[Symbol.dispose]();
  }
}
