/**
 * Nagios in a directory of its own. Its alarms go to a file instead of a mailbox.
 *
 * `objects.cfg` is what a user of the plug-in writes: the contacts to notify, and a template for
 * the hosts and for each kind of service.
 */

import { type DemoSandbox, pathOf } from "../sandbox.ts";

const OBJECTS = `${import.meta.dirname}/objects.cfg`;

export class Nagios {
  readonly #stage: DemoSandbox;
  /** The main configuration. */
  readonly config: string;
  /** The file for the plug-in to write. */
  readonly file: string;
  readonly #alarms: string;

  constructor(stage: DemoSandbox) {
    this.#stage = stage;
    const { folder } = stage;
    for (const name of ["results", "nagios"]) stage.makeFolder(name);
    // Nagios does not start without a file that it should read.
    this.file = stage.write("serf.cfg", "");
    this.#alarms = stage.write("alarms", "");
    const objects = Deno.readTextFileSync(OBJECTS)
      .replaceAll("ALARMS", this.#alarms);
    stage.write("objects.cfg", objects);
    this.config = stage.write(
      "nagios.cfg",
      `cfg_file=objects.cfg
cfg_file=${this.file}
log_file=${folder}/nagios/log
object_cache_file=${folder}/nagios/objects.cache
precached_object_file=${folder}/nagios/objects.precache
status_file=${folder}/nagios/status
status_update_interval=1
retain_state_information=1
state_retention_file=${folder}/nagios/retention
temp_file=${folder}/nagios/new
temp_path=${folder}/nagios
check_result_path=${folder}/results
lock_file=${folder}/nagios/pid
command_file=${folder}/nagios/commands
query_socket=${folder}/nagios/queries
nagios_user=${Deno.uid()}
nagios_group=${Deno.gid()}
check_external_commands=1
# All times of the objects are in seconds, not in minutes.
interval_length=1
check_result_reaper_frequency=1
illegal_macro_output_chars=\`~$&|'"<>
`,
    );
  }

  /** The program, for the plug-in. */
  get program(): string {
    return pathOf("nagios4");
  }

  start(): Deno.ChildProcess {
    return this.#stage.start("nagios4", [this.config]);
  }

  /** All alarms so far: "web1 DOWN Serf: failed". */
  alarms(): string[] {
    return Deno.readTextFileSync(this.#alarms).split("\n").filter(Boolean);
  }

  /** The hosts that it watches, sorted. */
  hosts(): string[] {
    return [...this.#definitions().keys()].sort();
  }

  /** Whether it has loaded the host with its notifications off. */
  isQuiet(host: string): boolean {
    return /^\tnotifications_enabled\t0$/m.test(
      this.#definitions().get(host) ?? "",
    );
  }

  /** The directives of each host that it has loaded, by name. */
  #definitions(): Map<string, string> {
    const cache = Deno.readTextFileSync(
      `${this.#stage.folder}/nagios/objects.cache`,
    );
    const hosts = cache.matchAll(/^define host {\n\thost_name\t(.*)$([^}]*)/gm);
    return new Map(hosts.map(([, name = "", rest = ""]) => [name, rest]));
  }
}
