/**
 * Verifies by DNS queries that a name server, such as dnsmasq or BIND, serves the names in our
 * file.
 *
 * One verification asks about at most a hundred names, and about changed names first.
 */

import {
  formatEndpoint,
  type HostPort,
  parseIp,
  splitHostPort,
} from "../../../kit/address.ts";
import { type OptionSpec, textOption } from "../../../kit/options.ts";
import { queryNameServer } from "../../../net/name_server_client.ts";
import { TYPE } from "../../../wire/dns/record.ts";
import type { DnsQuestion, DnsResponse } from "../../../wire/dns/response.ts";

const QUESTIONS_MAX = 100;

type Addresses = ReadonlySet<string>;
/** The addresses for each name and record type. A key looks like "web1.serf.example A". */
type NameTable = ReadonlyMap<string, Addresses>;

export const SERVER: OptionSpec<string> = textOption(
  "Where it answers DNS queries, to see what it serves",
  "127.0.0.1:53",
);

/** Groups addresses by name and record type. A name may occur several times. */
export function nameTableOf(
  entries: Iterable<readonly [name: string, address: string]>,
): NameTable {
  const table = new Map<string, Set<string>>();
  for (const [name, address] of entries) {
    const key = `${name.toLowerCase()} ${address.includes(":") ? "AAAA" : "A"}`;
    table.getOrInsert(key, new Set()).add(address);
  }
  return table;
}

export class NameServer {
  readonly address: string;
  /** Whether the last `difference` was an address of the file that the server lacks. */
  lacksAddress = false;
  readonly #program: string;
  readonly #at: HostPort;
  #wanted: NameTable = new Map();
  /** The previous addresses of changed names, until the server has answered correctly for them. */
  readonly #changed = new Map<string, Addresses>();

  /**
   * @param program the name of the program, for messages
   * @param server the value of the `SERVER` option
   * @throws {SyntaxError} if `server` is not an IP address with a port
   */
  constructor(program: string, server: string) {
    this.#program = program;
    this.#at = splitHostPort(server);
    const { host, port } = this.#at;
    if (parseIp(host) === undefined || port === 0) {
      throw new SyntaxError(
        `"server" takes an IP address with a port, not "${server}"`,
      );
    }
    this.address = formatEndpoint(host, port);
  }

  /** Asks one question. Returns `undefined` if the server does not answer. */
  async ask(question: DnsQuestion): Promise<DnsResponse | undefined> {
    const [answer] = await queryNameServer(this.#at, [question]);
    return answer;
  }

  /** Sets the expected answers. Call it with each new content, before the file is replaced. */
  expect(wanted: NameTable, before: NameTable): void {
    const nothing: Addresses = new Set();
    for (const key of new Set([...before.keys(), ...wanted.keys()])) {
      const old = before.get(key) ?? nothing;
      const changed = old.symmetricDifference(wanted.get(key) ?? nothing);
      if (changed.size > 0) this.#changed.set(key, old);
    }
    this.#wanted = wanted;
  }

  /** Describes the first answer that differs from the file; `undefined` if all agree. */
  async difference(): Promise<string | undefined> {
    const keys = [...new Set([...this.#changed.keys(), ...this.#wanted.keys()])]
      .slice(0, QUESTIONS_MAX);
    const answers = await queryNameServer(
      this.#at,
      keys.map((key) => {
        const [name = "", type] = key.split(" ");
        return { name, type: type === "A" ? TYPE.A : TYPE.AAAA };
      }),
    );
    for (const [i, key] of keys.entries()) {
      const problem = this.#problemWith(key, answers[i]?.values);
      if (problem !== undefined) return `${this.#program} ${problem}`;
      this.#changed.delete(key);
    }
    return undefined;
  }

  #problemWith(
    key: string,
    answer: readonly string[] | undefined,
  ): string | undefined {
    const [name] = key.split(" ");
    this.lacksAddress = false;
    if (answer === undefined) return `does not answer about ${name}`;
    const wanted = this.#wanted.get(key);
    if (wanted === undefined) {
      // Only the old addresses are wrong, because the name may now belong to another host.
      const old = answer.find((each) => this.#changed.get(key)?.has(each));
      return old && `still answers ${old} for ${name}, which is gone`;
    }
    const missing = [...wanted].find((each) => !answer.includes(each));
    this.lacksAddress = missing !== undefined;
    if (missing !== undefined) return `does not answer ${missing} for ${name}`;
    const surplus = answer.find((each) => !wanted.has(each));
    return surplus &&
      `also answers ${surplus} for ${name}, which is no member's address`;
  }
}
