/**
 * `serf join`: merges the agent's cluster with others.
 *
 * The command resolves address providers such as `file:` and `exec:` itself,
 * and sends the agent plain addresses. So a client with permission to join
 * cannot make the agent read files or run programs, and providers also work
 * with HashiCorp's agents.
 */

import { schemeOf, shownSeed } from "../lib/net/seed_scheme.ts";
import { formatEndpoint, formatIp, parseIp } from "../lib/kit/address.ts";
import { quoteText } from "../lib/kit/quote.ts";
import type { RpcClient } from "../lib/api/rpc_client.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { booleanFlag } from "./cli/flags.ts";
import { liveCount, ownMember } from "./cli/progress.ts";
import type { Terminal } from "./cli/terminal.ts";
import { JOIN_ERROR } from "../lib/kit/wording.ts";

/**
 * The gossip port that is assumed when a provider returns an address without a
 * port.
 */
const DEFAULT_PORT = 7946;
/** The longest wait for addresses that do not answer. */
const JOIN_MS_MAX = 10_000;
/**
 * Is printed when the agent has joined only itself. The exit code is still 0,
 * as in HashiCorp's Serf, because scripts run the same join on every machine,
 * including the one that they name.
 */
const ALONE_TEXT =
  "Only this agent itself has answered, so it has not joined any other.\n" +
  "An address without a port means the agent's own gossip port.\n";
/** The same, if the other agent has this agent's name. */
const CONFLICT_ALONE_TEXT = "This agent has not joined any other.\n";

export const command: Command = agentCommand({
  help: `join [options] address ...
    Tells a running agent to join a cluster, by the addresses of one or more
    of its members. An address is a host with or without a port, or a source
    of addresses: srv:NAME, dns:NAME, file:PATH, exec:COMMAND, a URL or
    k8s:service=NAME.
    $ serf join 10.0.0.1`,
  waitsForStart: true,
  flags: {
    "replay": booleanFlag(`
      Also deliver custom events from before the join that
      the cluster still remembers.`),
  },
  takesArguments: true,

  async run(call) {
    const { positionals, values: { replay } } = call;
    if (positionals.length === 0) {
      return call.failUsage("At least one address to join must be specified.");
    }
    const errorText = JOIN_ERROR;
    let provided: readonly string[];
    try {
      provided = await call.countDown(
        { what: "Looking for addresses", limitMs: JOIN_MS_MAX },
        () => resolveProviders(positionals, call.terminal),
      );
    } catch (error) {
      return call.fail(`${errorText}: ${(error as Error).message}`);
    }
    const addresses = positionals.filter((seed) =>
      schemeOf(seed) === undefined
    );
    const code = await call.withClient(errorText, async (client) => {
      const others = await withoutAgent(client, provided);
      if (addresses.length + others.length === 0) {
        throw new Error("the only address found is this agent's own");
      }
      const targets = [...addresses, ...others];
      const contacted = await client.join(targets, { replay });
      const alone = await liveCount(client) === 1;
      const conflict = await nameConflictText(client);
      if (conflict !== undefined) call.terminal.err(conflict);
      return call.print({
        text: alone
          ? conflict === undefined ? ALONE_TEXT : CONFLICT_ALONE_TEXT
          : `Successfully joined cluster by contacting ${contacted} nodes.\n`,
        json: { contacted, alone },
      });
    }, { wait: { what: "Joining", limitMs: JOIN_MS_MAX } });
    if (code !== 0) hintAtAddresses(addresses, call.terminal);
    return code;
  },
});

/**
 * Describes the other agent that the join has found with this agent's name. `undefined` if there is
 * none, or if the request fails, as with a restricted token.
 */
async function nameConflictText(
  client: RpcClient,
): Promise<string | undefined> {
  const stats = await client.stats().catch(() => undefined);
  const address = stats?.get("serf")?.get("name_conflict");
  if (address === undefined) return undefined;
  const name = quoteText(stats?.get("agent")?.get("name") ?? "");
  return `The agent at ${address} is called ${name}, like this one. ` +
    "Give one of them another name, with -node or node_name, and restart it.\n";
}

/**
 * Resolves the seeds that name a provider, and returns their addresses without
 * duplicates.
 */
async function resolveProviders(
  seeds: readonly string[],
  terminal: Terminal,
): Promise<string[]> {
  const providers = seeds.filter((seed) => schemeOf(seed) !== undefined);
  if (providers.length === 0) return [];
  const { resolveProviderSeed } = await import(
    "../lib/agent/providers/resolve.ts"
  );
  const { signal } = new AbortController();
  const answers = await Promise.all(providers.map(async (seed) => {
    try {
      return await resolveProviderSeed(seed, {
        defaultPort: DEFAULT_PORT,
        signal,
        warn: (text) => terminal.err(`${shownSeed(seed)}: ${text}\n`),
      });
    } catch (cause) {
      throw new Error(`${shownSeed(seed)}: ${(cause as Error).message}`, {
        cause,
      });
    }
  }));
  return [...new Set(answers.flat())];
}

/**
 * Removes the agent's own address, which would otherwise count as a contacted
 * member.
 */
async function withoutAgent(
  client: RpcClient,
  addresses: readonly string[],
): Promise<readonly string[]> {
  if (addresses.length === 0) return addresses;
  const self = await ownMember(client);
  if (self === undefined) return addresses;
  const ip = formatIp(self.addr);
  const own = formatEndpoint(ip, self.port);
  return addresses.filter((address) =>
    address !== own && (address !== ip || self.port !== DEFAULT_PORT)
  );
}

/**
 * Prints a hint for a malformed address, which the agent has tried to resolve
 * as a host name.
 */
function hintAtAddresses(
  addresses: readonly string[],
  terminal: Terminal,
): void {
  const wrong = addresses.find((address) =>
    /:\/\/|,/.test(address) || hasTwoPorts(address)
  );
  if (wrong === undefined) return;
  const what = wrong.includes(",")
    ? "several; put a space between them"
    : wrong.includes("://")
    ? "a URL"
    : "none of them";
  terminal.err(
    `An address is HOST, HOST:PORT or [IPV6]:PORT; ${
      quoteText(shownSeed(wrong))
    } is ` +
      `${what}.\n`,
  );
}

/** Whether more than one port follows a host. A member's name may precede the host. */
function hasTwoPorts(address: string): boolean {
  const host = address.slice(address.lastIndexOf("/") + 1);
  return /:.*:/.test(host) && !host.startsWith("[") &&
    parseIp(host) === undefined;
}
