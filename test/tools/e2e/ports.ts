/**
 * Loopback ports for tests, without races between test processes.
 *
 * Ports come in blocks below the range that the system uses for outgoing
 * connections. The first port of a block is its lock: the process that binds it
 * owns the block until it ends. Within its block, a process uses each port
 * once, and first binds it for TCP and UDP to check that no other program has
 * it. So an agent can restart on its old port, and no other process takes the
 * port in between.
 */

const FIRST_PORT = 20_000;
const END_PORT = 32_000;
const BLOCK_PORTS = 100;
/** How many ports `freeAddress()` has for the tests of one process: three blocks. */
const OWN_PORTS = 3 * (BLOCK_PORTS - 1);

/** One address a program may listen on: TCP and UDP were both free. */
export interface FreeAddress {
  readonly host: string;
  readonly port: number;
  /** `host:port`, with brackets around IPv6. */
  readonly text: string;
}

/**
 * A source of free loopback ports, to be disposed of when the programs that
 * listen there are gone.
 */
export class PortSource {
  readonly #locks: Deno.Listener[] = [];
  /** The ports of its blocks that it has not handed out yet. */
  readonly #unused: number[] = [];

  /** @throws {Error} when the whole range is taken */
  take(host: string): FreeAddress {
    while (true) {
      this.reserve(1);
      const port = this.#unused.shift() as number;
      if (isFree(host, port)) {
        const text = host.includes(":")
          ? `[${host}]:${port}`
          : `${host}:${port}`;
        return { host, port, text };
      }
    }
  }

  /**
   * Locks blocks until it has so many unused ports.
   *
   * @throws {Error} when the whole range is taken
   */
  reserve(ports: number): void {
    while (this.#unused.length < ports) this.#lockBlock();
  }

  [Symbol.dispose](): void {
    for (const lock of this.#locks.splice(0)) lock.close();
    this.#unused.length = 0;
  }

  #lockBlock(): void {
    for (let base = FIRST_PORT; base < END_PORT; base += BLOCK_PORTS) {
      const lock = tryListen("127.0.0.1", base);
      if (lock === undefined) continue;
      this.#locks.push(lock);
      for (let port = base + 1; port < base + BLOCK_PORTS; port++) {
        this.#unused.push(port);
      }
      return;
    }
    throw new Error(`Cannot find free ports from ${FIRST_PORT} to ${END_PORT}`);
  }
}

const own = new PortSource();
// These locks stay until the process ends. Taken during a test, they would count as its leak.
Deno.test.beforeAll(() => own.reserve(OWN_PORTS));

/**
 * A free address that no other test gets while this process runs, nor this one
 * again. A file of tests that needs more than `OWN_PORTS` uses a `PortSource` of its own.
 *
 * Nodes need it, also when any port would do: members that have lost a node
 * gossip to its port for a while. A port that the system chooses may be one
 * that a node of another test has just given up, and then both clusters become
 * one. A port where nothing is to listen could also be taken by then.
 */
export function freeAddress(host = "127.0.0.1"): FreeAddress {
  return own.take(host);
}

function isFree(host: string, port: number): boolean {
  const tcp = tryListen(host, port);
  if (tcp === undefined) return false;
  try {
    Deno.listenDatagram({ transport: "udp", hostname: host, port }).close();
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.AddrInUse) return false;
    throw error;
  } finally {
    tcp.close();
  }
}

function tryListen(hostname: string, port: number): Deno.Listener | undefined {
  try {
    return Deno.listen({ hostname, port });
  } catch (error) {
    if (error instanceof Deno.errors.AddrInUse) return undefined;
    throw error;
  }
}
