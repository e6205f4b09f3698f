/** A syslog daemon that can stall and restart. It needs the mounts of a sandbox. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { utf8Text } from "../../../lib/kit/bytes.ts";
import { mustRun } from "../../../test/tools/run.ts";
import { pause } from "../../../test/tools/until.ts";

const PATH = "/run/systemd/journal/dev-log";
/** An agent also tries these sockets. If they exist in the sandbox, they belong to the host. */
const OTHER_PATHS = ["/dev/log", "/var/run/syslog", "/var/run/log"];
/** So many lines are remembered. */
const LINES_MAX = 2_000;

export class SyslogDaemon {
  /** The last lines that have arrived. */
  readonly lines: string[] = [];
  #socket: Deno.DatagramConn;
  #stall: Promise<void> = Promise.resolve();

  constructor() {
    for (const path of OTHER_PATHS.filter((path) => existsSync(path))) {
      mustRun(["mount", "--bind", "/dev/null", path]);
    }
    Deno.mkdirSync(dirname(PATH), { recursive: true });
    this.#socket = this.#listen();
  }

  /** Reads nothing for this time, so the agents must queue their lines. */
  stall(ms: number): Promise<void> {
    return this.#stall = pause(ms);
  }

  /** Replaces the socket without a gap, because an agent does not start without a daemon. */
  restart(): void {
    const old = this.#socket;
    this.#socket = this.#listen();
    old.close();
  }

  #listen(): Deno.DatagramConn {
    const path = `${PATH}.new`;
    const socket = Deno.listenDatagram({ transport: "unixpacket", path });
    Deno.renameSync(path, PATH);
    void this.#read(socket);
    return socket;
  }

  async #read(socket: Deno.DatagramConn): Promise<void> {
    try {
      while (true) {
        const [bytes] = await socket.receive();
        if (this.lines.push(utf8Text(bytes)) > LINES_MAX) this.lines.shift();
        await this.#stall;
      }
    } catch (error) {
      if (socket === this.#socket) throw error;
    }
  }
}
