/**
 * Shares the file descriptors of the process among the ports that anyone can connect to.
 *
 * Each port has a table of connections with a maximum. Together these maxima need a limit of
 * about 4,096 open files. With a lower limit, idle connections could take every descriptor,
 * and the agent could no longer run a handler, write a file or dial a member. So the tables
 * shrink:
 *
 *     limit ──┬── a quarter, 128 to 512: handlers, files, packets, our own dials
 *             └── the rest ──┬── a third, as far as it is needed: the gossip port
 *                            └── the other open ports, in proportion to their maxima
 *
 * A smaller table that is full evicts or refuses connections as usual.
 */

/** Descriptors that no port gets. An idle agent has about thirty open. */
const RESERVED_SHARE = 0.25;
const RESERVED_MIN = 128;
const RESERVED_MAX = 512;
const GOSSIP_SHARE = 1 / 3;
/** The smallest table. If it exceeds its share, the difference comes from the reserve. */
const TABLE_MIN = 8;

/** The most accepted streams of the gossip port: the engine's, and 128 that are closing. */
export const GOSSIP_STREAMS_MAX = 784;

/** Scales a port's default limit of connections down to what the budget allows at present. */
export type ScaleLimit = (usualMax: number) => number;

export class ConnectionBudget {
  #forGossip = GOSSIP_STREAMS_MAX;
  #forOthers = Infinity;
  /** The usual maximum of each other port, by its name. */
  readonly #claims = new Map<string, number>();

  /**
   * Sets the process's limit of open files. Call it before the gossip port is opened. Without a
   * call, no table shrinks.
   */
  setLimit(openFilesMax: number): void {
    const reserved = Math.min(
      Math.max(openFilesMax * RESERVED_SHARE, RESERVED_MIN),
      RESERVED_MAX,
    );
    const rest = Math.max(openFilesMax - reserved, 0);
    this.#forGossip = Math.min(rest * GOSSIP_SHARE, GOSSIP_STREAMS_MAX);
    this.#forOthers = rest - this.#forGossip;
  }

  /** Scales a limit of the gossip port, whose share does not depend on the other ports. */
  fitGossip(usualMax: number): number {
    return scaled(usualMax, this.#forGossip / GOSSIP_STREAMS_MAX);
  }

  /**
   * Registers a port. A port that is opened again replaces its earlier claim.
   *
   * @returns a function to call at each use, because ports that open later lower the share
   */
  claim(port: string, connectionsMax: number): ScaleLimit {
    this.#claims.set(port, connectionsMax);
    return (usualMax) => scaled(usualMax, this.#forOthers / this.#claimed);
  }

  /** The limit of open files with which no table of the open ports would shrink. */
  get wantedLimit(): number {
    const forPorts = Math.max(
      GOSSIP_STREAMS_MAX / GOSSIP_SHARE,
      GOSSIP_STREAMS_MAX + this.#claimed,
    );
    return Math.ceil(forPorts + RESERVED_MAX);
  }

  get #claimed(): number {
    return [...this.#claims.values()].reduce((sum, each) => sum + each, 0);
  }
}

function scaled(usualMax: number, share: number): number {
  const fitting = share < 1 ? Math.round(usualMax * share) : usualMax;
  return Math.min(usualMax, Math.max(fitting, TABLE_MIN));
}

/** There is one budget, because the limit belongs to the process. Only an agent sets it. */
export const CONNECTIONS: ConnectionBudget = new ConnectionBudget();
