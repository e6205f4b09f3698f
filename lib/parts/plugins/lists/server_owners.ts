/**
 * Decides which of a load balancer's servers lead to the members of a drain.
 *
 * | The member                                        | Its servers have                       |
 * | ------------------------------------------------- | -------------------------------------- |
 * | has a machine of its own                          | any of its addresses, with any port    |
 * | shares its address with another live member       | any of its addresses, and its own port |
 * | runs beside the balancer, which has other helpers | the same, or `localhost` and its port  |
 *
 * Gossip has only the member's own address and its `addr` tag. It is asked for the others.
 */

import { isLoopbackIp, parseIp } from "../../../kit/address.ts";
import type { Member } from "../../../serf/member/member.ts";
import { viewMember } from "../../../views/member.ts";
import { servicePortAt } from "../../../views/traffic.ts";

/** Where the addresses of members come from. All addresses are in their canonical form. */
export interface AddressSource {
  members(): readonly Member[];
  /** The addresses of this machine. */
  local(): readonly string[];
  /** Asks a member for the addresses of its machine. It has none if it does not answer. */
  ask(node: string): Promise<readonly string[]>;
}

export interface Endpoint {
  readonly ip: string;
  /** 0 if it follows the port that the client has used. */
  readonly port: number;
}

const LOCALHOST = ["127.0.0.1", "::1"];

interface Machine {
  readonly member: Member;
  readonly addresses: Set<string>;
  /** Whether services that are not the member's have these addresses too. */
  readonly isShared: boolean;
}

/** Serves one question about a drain, because it keeps what it has learned. */
export class ServerOwners {
  readonly #nodes: ReadonlySet<string>;
  readonly #source: AddressSource;
  /** Most lists have only the plug-in's servers, and never need this. */
  #known: ReturnType<typeof machinesOf> | undefined;
  #asking: Promise<unknown> | undefined;

  constructor(nodes: ReadonlySet<string>, source: AddressSource) {
    this.#nodes = nodes;
    this.#source = source;
  }

  /** Asks the members for their other addresses, if one of these servers could have such an address. */
  async learn(servers: readonly Endpoint[]): Promise<void> {
    if (servers.length === 0) return;
    const { machines, taken } = this.#cluster;
    const isUnknown = (ip: string): boolean =>
      !taken.has(ip) && !isLoopbackIp(ip) && parseIp(ip) !== undefined;
    if (!servers.some(({ ip }) => isUnknown(ip))) return;
    await (this.#asking ??= Promise.all(
      machines.filter(({ member }) => member.status === "alive")
        .map(async ({ member, addresses }) => {
          for (const ip of await this.#source.ask(member.name)) {
            if (isUnknown(ip)) addresses.add(ip);
          }
        }),
    ));
  }

  /**
   * Returns the name of the drained member that a server leads to, if there is one.
   *
   * @param listPort the plug-in's `port` option
   */
  ownerOf({ ip, port }: Endpoint, listPort: string): string | undefined {
    return this.#cluster.machines.find(({ member, addresses, isShared }) =>
      addresses.has(ip) &&
      (!isShared || port === 0 || portsOf(member, listPort).includes(port))
    )?.member.name;
  }

  get #cluster(): ReturnType<typeof machinesOf> {
    return this.#known ??= machinesOf(this.#nodes, this.#source);
  }
}

/**
 * @returns the machines of these members, and the addresses that are known to be somebody's. They
 *   include the balancer's, because an address such as that of Docker's bridge is on every machine
 */
function machinesOf(
  nodes: ReadonlySet<string>,
  source: AddressSource,
): { readonly machines: Machine[]; readonly taken: ReadonlySet<string> } {
  const members = source.members();
  const local = [...LOCALHOST, ...source.local()];
  const others = members.filter(({ status }) => status === "alive")
    .flatMap((member) => addressesOf(member).map((ip) => ({ member, ip })));
  const machines = members.filter(({ name }) => nodes.has(name))
    .map((member): Machine => {
      const own = addressesOf(member);
      const isLocal = local.includes(own[0] ?? "");
      return {
        member,
        addresses: new Set([
          ...own.filter((ip) => !local.includes(ip)),
          ...(isLocal ? local : []),
        ]),
        isShared: isLocal ||
          others.some((each) =>
            each.member !== member && own.includes(each.ip)
          ),
      };
    });
  return {
    machines,
    taken: new Set([...local, ...others.map(({ ip }) => ip)]),
  };
}

/** The address of a member's service, followed by its gossip address if that differs. */
function addressesOf(member: Member): string[] {
  return member.tags.has("addr")
    ? [viewMember(member, 0).service.address, member.ip]
    : [member.ip];
}

function portsOf(member: Member, listPort: string): (number | undefined)[] {
  const shown = viewMember(member, 0);
  const { port, ports } = shown.service;
  return [servicePortAt(listPort)(shown).port, port, ...ports.values()];
}
