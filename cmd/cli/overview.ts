/**
 * The overview of all commands that `serf help` prints, and the suggestions for
 * an unknown command.
 */

import { compareText } from "../../lib/kit/json_writer.ts";
import { nearest } from "../../lib/kit/nearest.ts";
import { oneLine } from "../../lib/kit/visible.ts";

const USAGE = "Usage: serf [--version] [--help] <command> [<args>]\n";

/** The width of the column with the names of the commands. */
const NAME_WIDTH = 16;

interface CommandSummary {
  /** What follows `serf` on the command line. */
  readonly call: string;
  /** What the command does. It completes the sentence "It ...". */
  readonly summary: string;
  /** Words that users may type instead, such as commands of similar programs. */
  readonly synonyms: readonly string[];
}

/** The commands, grouped under the headings of `serf help`. */
const GROUPS: Readonly<Record<string, readonly CommandSummary[]>> = {
  "Run an agent": [
    {
      call: "agent",
      summary: "Runs a Serf agent",
      synonyms: ["start", "run", "serve", "server", "daemon", "up"],
    },
    {
      call: "join",
      summary: "Tells the agent to join a cluster",
      synonyms: ["connect", "attach", "add", "peering"],
    },
    {
      call: "leave",
      summary: "Leaves the cluster gracefully and stops the agent",
      synonyms: ["stop", "shutdown", "quit", "exit", "down"],
    },
    {
      call: "reload",
      summary: "Reloads the configuration of an agent",
      synonyms: ["restart", "refresh", "daemon-reload"],
    },
  ],
  "See the cluster": [
    {
      call: "members",
      summary: "Lists the members of the cluster",
      synonyms: [
        "nodes",
        "node",
        "list",
        "ls",
        "ps",
        "get",
        "catalog",
        "peers",
        "hosts",
        "cluster",
        "list-units",
      ],
    },
    {
      call: "info",
      summary: "Shows the status of an agent",
      synonyms: [
        "status",
        "show",
        "describe",
        "inspect",
        "agent-info",
        "cluster-info",
        "is-active",
      ],
    },
    {
      call: "top",
      summary: "Shows the cluster live in a terminal",
      synonyms: ["watch", "live"],
    },
    {
      call: "ui",
      summary: "Prints the address of an agent's dashboard",
      synonyms: ["dashboard", "web", "browser", "gui"],
    },
    {
      call: "timeline",
      summary: "Lists what happened in the cluster",
      synonyms: ["history", "audit"],
    },
    {
      call: "events",
      summary: "Shows what an agent has seen, from any point on",
      synonyms: ["stream", "subscribe"],
    },
    {
      call: "monitor",
      summary: "Follows the log and the events of an agent",
      synonyms: ["logs", "log", "tail", "journal", "follow"],
    },
    {
      call: "metrics",
      summary: "Shows the metrics of an agent",
      synonyms: ["stats", "statistics", "telemetry", "counters"],
    },
  ],
  "Find problems": [
    {
      call: "why",
      summary: "Says why a member has failed, flaps or is slow",
      synonyms: ["explain", "reason", "cause"],
    },
    {
      call: "doctor",
      summary: "Finds problems of an agent, and says what to do",
      synonyms: [
        "health",
        "debug",
        "diagnose",
        "troubleshoot",
        "test",
        "verify",
      ],
    },
    {
      call: "seeds",
      summary: "Shows where an agent looks for members",
      synonyms: ["discover", "discovery", "bootstrap"],
    },
    {
      call: "reachability",
      summary: "Tests whether all live members can be reached",
      synonyms: ["ping", "connectivity", "network"],
    },
    {
      call: "rtt",
      summary: "Estimates the latency between two nodes",
      synonyms: ["latency", "distance", "coordinates"],
    },
  ],
  "Send events and queries": [
    {
      call: "event",
      summary: "Sends a custom event through the cluster",
      synonyms: [
        "send",
        "publish",
        "emit",
        "fire",
        "trigger",
        "notify",
        "broadcast",
      ],
    },
    {
      call: "query",
      summary: "Sends a query to the members, and shows the responses",
      synonyms: ["ask", "exec", "request"],
    },
  ],
  "Change members": [
    {
      call: "tags",
      summary: "Changes the tags of a running agent",
      synonyms: ["label", "labels", "annotate", "taint", "meta", "set"],
    },
    {
      call: "drain",
      summary: "Takes a member out of load balancers, and back",
      synonyms: ["cordon", "maint", "maintenance", "disable", "eligibility"],
    },
    {
      call: "force-leave",
      summary: "Removes a dead member from the cluster",
      synonyms: [
        "remove",
        "delete",
        "rm",
        "kick",
        "evict",
        "prune",
        "forget",
        "kill",
      ],
    },
    {
      call: "config",
      summary: "Distributes a file to all members, and shows who has it",
      synonyms: ["push", "apply", "sync", "distribute", "copy", "cp", "kv"],
    },
    {
      call: "rollout",
      summary: "Deploys to the members, some at a time",
      synonyms: ["deploy", "deployment", "update", "upgrade", "release"],
    },
  ],
  "Connect other programs": [
    {
      call: "check",
      summary: "Shows and runs the health checks of services",
      synonyms: ["service", "services", "register", "healthcheck"],
    },
    {
      call: "plugin",
      summary: "Keeps HAProxy, nginx and others in sync",
      synonyms: ["haproxy", "nginx", "template", "proxy"],
    },
  ],
  "Protect the cluster": [
    {
      call: "keygen",
      summary: "Makes a new encryption key",
      synonyms: ["genkey", "generate"],
    },
    {
      call: "keys",
      summary: "Changes or lists the encryption keys of the cluster",
      synonyms: ["keyring", "rotate", "encrypt", "gossip"],
    },
    {
      call: "token",
      summary: "Creates, lists and revokes tokens with limited scopes",
      synonyms: ["acl", "auth", "login"],
    },
  ],
  "More": [
    {
      call: "simulate",
      summary: "Simulates a cluster: how fast updates spread",
      synonyms: ["simulation", "benchmark"],
    },
    {
      call: "completion",
      summary: "Prints a script for Tab completion in a shell",
      synonyms: ["autocomplete"],
    },
    {
      call: "version",
      summary: "Prints the version",
      synonyms: ["about"],
    },
    {
      call: "help",
      summary: "Shows an overview, or the help of one command",
      synonyms: ["man", "usage", "options", "commands"],
    },
  ],
};

/** Features that users look for as commands of their own. They are only suggested. */
const FEATURES: readonly CommandSummary[] = [
  {
    call: "agent -check",
    summary: "Checks the configuration of an agent, and shows it",
    synonyms: ["configuration", "settings", "validate"],
  },
  {
    call: "drain -undo",
    summary: "Sends traffic to a member again",
    synonyms: ["undrain", "uncordon", "enable"],
  },
  {
    call: "help connection",
    summary: "Explains how a command finds an agent",
    synonyms: ["connection", "rpc", "remote"],
  },
];

/** All commands in alphabetical order. */
const COMMANDS = Object.values(GROUPS).flat()
  .sort((a, b) => compareText(a.call, b.call));

function renderRows(rows: readonly CommandSummary[]): string {
  return rows
    .map(({ call, summary }) => `    ${call.padEnd(NAME_WIDTH)}${summary}\n`)
    .join("");
}

/** What `serf`, `serf -h` and `serf help` print. */
export const OVERVIEW = [
  USAGE,
  ...Object.entries(GROUPS)
    .map(([heading, rows]) => `${heading}:\n${renderRows(rows)}`),
  "For the options of a command: serf help COMMAND\n" +
  "For an agent on another machine or port: serf help connection\n",
].join("\n");

/** Returns the summary of each command by its name, in alphabetical order. */
export function synopses(): Readonly<Record<string, string>> {
  return Object.fromEntries(
    COMMANDS.map(({ call, summary }) => [call, summary]),
  );
}

/**
 * Returns the error for an unknown command. It suggests the command that was
 * probably meant, or else lists all commands.
 *
 * @param name empty if no command was named
 */
export function unknownCommandText(name: string): string {
  if (name === "") return OVERVIEW;
  const unknown = `Unknown command "${oneLine(name)}".`;
  const closest = nearest(name, COMMANDS.map(({ call }) => call));
  // Synonyms must match exactly. A word that only resembles one means something else.
  const meant = [...COMMANDS, ...FEATURES]
    .find(({ call, synonyms }) => [call, ...synonyms].includes(name)) ??
    COMMANDS.find(({ call }) => call === closest);
  if (meant === undefined) return `${OVERVIEW}\n${unknown}\n`;
  const { call, summary } = meant;
  const does = summary.charAt(0).toLowerCase() + summary.slice(1);
  return `${unknown} Did you mean "serf ${call}"? It ${does}.\n`;
}
