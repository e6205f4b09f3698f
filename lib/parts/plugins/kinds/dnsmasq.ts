/**
 * The `dnsmasq` plug-in: serves the names of members to the whole network through dnsmasq.
 *
 * dnsmasq reads the files in its `hostsdir` as soon as they change. Before version 2.88 it only
 * adds entries then, and removes old ones only when it gets SIGHUP.
 *
 *     file ──▶ DNS responses match? ──no, or an old version──▶ SIGHUP ──▶ check again
 *
 * Source: dnsmasq(8), `--hostsdir` and "NOTES"; its changelog; tried with 2.85 and 2.90.
 */

import { pathOption } from "../../../kit/options.ts";
import { directoryOf } from "../../../disk/paths.ts";
import { CLASS_CHAOS } from "../../../wire/dns/response.ts";
import { TYPE } from "../../../wire/dns/record.ts";
import { signalByPidFile, signalCommand } from "../programs/pid_file.ts";
import { pollUntil } from "../programs/poll_until.ts";
import {
  hostsLines,
  NAME_OPTIONS,
  NAMES_PURPOSE,
  readNameOptions,
} from "../lists/host_names.ts";
import { programFinding, settingFinding } from "../programs/inspect.ts";
import {
  type InspectionFinding,
  PluginError,
  type PluginKind,
} from "../plugin.ts";
import { NameServer, nameTableOf, SERVER } from "../programs/name_server.ts";
import { showCommand } from "../show_command.ts";

const HEADING = "# Written by the Serf agent";
/** The locations of dnsmasq's configuration on Debian. */
const CONFIG = ["/etc/dnsmasq.conf", "/etc/dnsmasq.d"];
/** How long dnsmasq may take to read a file, and how often we poll meanwhile, ms. */
const READING = { msMax: 2_000, everyMs: 50 };
/** The DNS question that asks a server for its version. Source: RFC 4892. */
const VERSION = { name: "version.bind", type: TYPE.TXT, class: CLASS_CHAOS };

const NO_ANSWER_ADVICE =
  'If it runs elsewhere, set "server". With "no-ident" it cannot be recognized';

const OPTIONS = {
  file: pathOption(
    "The file to write, in a directory that only dnsmasq reads",
    "/var/lib/serf/dnsmasq/members",
  ),
  ...NAME_OPTIONS,
  server: SERVER,
  pid_file: pathOption(
    "The pid file of dnsmasq, which gets SIGHUP if it does not pick up a change",
    "/run/dnsmasq/dnsmasq.pid",
  ),
};

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "dnsmasq",
  about: "Names of members in dnsmasq, without reloads",
  options: OPTIONS,
  purpose: NAMES_PURPOSE,
  instructions: ({ file, domain }) =>
    [
      "Add to /etc/dnsmasq.d/serf.conf, and restart dnsmasq once:",
      `  hostsdir=${directoryOf(file)}`,
      // Without this line, dnsmasq forwards questions about departed members upstream.
      ...(domain ? [`  local=/${domain}/`] : []),
    ].join("\n"),
  // The commands that an unprivileged agent needs to have run as root.
  rootCommands: ({ pid_file: path }) => [signalCommand(path, "SIGHUP")],
  inspect: async ({ file, server }) => [
    await programFinding(["dnsmasq", "--version"], "dnsmasq"),
    await hostsdirFinding(file),
    await versionFinding(new NameServer("dnsmasq", server)),
  ],

  open({ file, server: address, pid_file: pidFile, ...options }) {
    const server = new NameServer("dnsmasq", address);
    const names = readNameOptions(options);
    /**
     * Whether an old dnsmasq may still serve departed members. It is true until our first SIGHUP.
     */
    let mayBeStale = true;
    /** Waits until dnsmasq's responses match the file, and returns whether they did in time. */
    const follows = () =>
      pollUntil(async () => await server.difference() === undefined, READING);
    /** The step if dnsmasq lacks a member, and its configuration our directory. No signal helps then. */
    const setupStep = async (): Promise<string | undefined> => {
      if (!server.lacksAddress) return undefined;
      const { isGood } = await hostsdirFinding(file);
      const command = showCommand(KIND, { file, domain: options.domain });
      return isGood
        ? undefined
        : `Add the lines that ${command} prints, and restart dnsmasq`;
    };
    return {
      mode: "ownFile",
      file,
      heading: HEADING,
      // Polling notices that dnsmasq has been stopped.
      pollMs: 10_000,
      render(members, current = "") {
        const lines = hostsLines(members, names);
        server.expect(tableIn(lines), tableIn(current.split("\n")));
        return [HEADING, ...lines, ""].join("\n");
      },
      async apply() {
        const version = await versionOf(server);
        // dnsmasq is not running. It will read the file when it starts.
        if (version === undefined) return;
        const isOldVersion = needsSighup(version);
        if (!isOldVersion && await follows()) return;
        try {
          await signalByPidFile(pidFile, "SIGHUP", "dnsmasq");
        } catch (cause) {
          const reason = isOldVersion
            ? `dnsmasq ${version} forgets names only when it gets SIGHUP`
            : await server.difference();
          // A wrong pid file must be named. Only the advice on root gives way to the setup.
          const needsRoot = (cause as PluginError).step !== undefined;
          const step = needsRoot && !isOldVersion
            ? await setupStep()
            : undefined;
          if (reason && step) {
            throw new PluginError(reason, { step, isUnread: true });
          }
          const text = `${reason}. ${(cause as Error).message}`;
          throw new PluginError(text, { cause });
        }
        mayBeStale = false;
        await follows();
      },
      async verify() {
        const version = await versionOf(server);
        if (version === undefined) {
          const text = `No dnsmasq answers at ${server.address}. ` +
            NO_ANSWER_ADVICE;
          return { is: "unknown", text };
        }
        const text = needsSighup(version) && mayBeStale
          ? `dnsmasq ${version} may still know members that have left`
          : await server.difference();
        if (text === undefined) return { is: "same" };
        const step = await setupStep();
        return { is: "different", text, step, isUnread: step !== undefined };
      },
    };
  },
};

function hostsdirFinding(file: string): Promise<InspectionFinding> {
  return settingFinding(`hostsdir=${directoryOf(file)}`, CONFIG);
}

/** The names and addresses in lines of a hosts file. */
function tableIn(lines: readonly string[]): ReturnType<typeof nameTableOf> {
  return nameTableOf(lines.flatMap((line) => {
    const [address = "", ...names] = line.split(" ");
    return address === "#" ? [] : names.map((name) => [name, address] as const);
  }));
}

/** Returns the version, such as "2.90", or `undefined` if no dnsmasq answers. */
async function versionOf(server: NameServer): Promise<string | undefined> {
  const answer = await server.ask(VERSION);
  return /^dnsmasq-(.*)/.exec(answer?.values[0] ?? "")?.[1];
}

/** Whether this version keeps serving removed entries until it gets SIGHUP. */
function needsSighup(version: string): boolean {
  const [major = 0, minor = 0] = version.split(/\D/).map(Number);
  return major < 2 || major === 2 && minor < 88;
}

async function versionFinding(server: NameServer): Promise<InspectionFinding> {
  const version = await versionOf(server);
  if (version === undefined) {
    return {
      isGood: false,
      text: `No dnsmasq answers at ${server.address}`,
      advice: NO_ANSWER_ADVICE,
    };
  }
  const advice = ". Before 2.88 it forgets names only at SIGHUP, which the " +
    "agent sends: it needs permission to do so";
  const text = `dnsmasq ${version} answers at ${server.address}`;
  return { isGood: true, text: text + (needsSighup(version) ? advice : "") };
}
