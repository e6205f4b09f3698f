/**
 * Faults on the link of a network namespace, described in words:
 *
 *     loss 25%          of incoming packets, UDP and TCP
 *     duplicate 50%     of outgoing UDP packets
 *     corrupt 20%       of outgoing UDP packets: one byte is overwritten
 *     block udp         both directions; also `tcp` and `all`
 *     block udp to 10.0.0.2 10.0.0.3      one direction; also `from`
 *     refuse tcp        outgoing packets that open or use a connection are
 *                       answered with a reset
 *     forget 2000ms     a firewall forgets connections without a packet for that long, and
 *                       answers their next one with a reset
 *     end 2000ms        a firewall ends all connections, again and again after that time
 *     delay 100ms 20ms  of outgoing packets, with jitter; see `delay.ts`
 *
 * Most faults are rules of nftables, which every kernel has. They exclude the
 * address of the tests, so that tests can always ask the agents. They also
 * count the affected packets, so a test waits for a number of packets, not for
 * a duration.
 *
 * The sender of an outgoing packet that a rule drops gets an error, as from a
 * firewall of its own. A network that loses packets says nothing: that is `loss`,
 * and `block` with `from`.
 */

import { has } from "../programs.ts";
import { Delay, type DelayTimes } from "./delay.ts";
import { canMakeNamespaces, Namespace } from "./namespace.ts";

/** The network device of every namespace here. */
export const DEVICE = "eth0";

const TABLE_PREFIX = "fault_";
/** Bytes behind the UDP header that a corruption may overwrite. */
const CORRUPTED_BYTES = [1, 17, 31, 46];

/** What causes a fault: rules where the agent is, or a delay behind it. */
export type LinkFault =
  | { readonly kind: "rules"; readonly script: string }
  | { readonly kind: "end"; readonly everyMs: number }
  | { readonly kind: "delay"; readonly times: DelayTimes };

/** The link of a machine. */
export interface Link {
  /** There, the link ends in DEVICE. */
  readonly machine: Namespace;
  /** It has the bridge `br0`. */
  readonly switch: Namespace;
  /** The other end of the link, at the bridge. */
  readonly port: string;
  /** The device through which delayed packets of the machine reach the bridge. */
  readonly tap: string;
  /** The address that faults leave alone. */
  readonly spared: string;
}

/**
 * Translates a fault.
 *
 * @param words see above
 * @param options the table it gets, and the address that it must leave alone
 * @throws {SyntaxError} if the words describe no known fault
 */
export function parseFault(
  words: string,
  options: { readonly table: string; readonly spared: string },
): LinkFault {
  const [verb, what = "", way, ...ends] = words.split(" ");
  const { table, spared } = options;
  const nft = (rules: Rules): LinkFault => ({
    kind: "rules",
    script: scriptOf(table, spared, rules),
  });
  switch (verb) {
    case "loss":
      return nft({
        in: [`meta l4proto { tcp, udp } ${chance(what)} ${HIT} drop`],
      });
    case "duplicate": {
      const rule = `meta l4proto udp ${
        chance(what)
      } ${HIT} dup to ip daddr device "${DEVICE}"`;
      return nft({ out: [rule] });
    }
    case "corrupt":
      return nft({ out: corruption(what) });
    case "block":
      return nft(blockade(what, way, ends));
    case "refuse":
      if (what !== "tcp") break;
      return nft({ out: [`meta l4proto tcp ${HIT} reject with tcp reset`] });
    case "forget":
      return nft(oblivion(millisecondsOf(what)));
    case "end":
      return { kind: "end", everyMs: millisecondsOf(what) };
    case "delay":
      return {
        kind: "delay",
        times: {
          delayMs: millisecondsOf(what),
          jitterMs: way === undefined ? 0 : millisecondsOf(way),
        },
      };
  }
  throw new SyntaxError(`No such fault: '${words}'`);
}

interface Rules {
  /** What the rules refer to. */
  readonly objects?: string;
  readonly out?: readonly string[];
  readonly in?: readonly string[];
}

const HIT = "counter name hits";

function scriptOf(table: string, spared: string, rules: Rules): string {
  const chain = (hook: string, rules: readonly string[], match: string) =>
    `chain ${hook} { type filter hook ${hook} priority 0;\n` +
    rules.map((rule) => `${match} ${rule}\n`).join("") + "}\n";
  return `table ip ${table} {\ncounter hits {}\n${rules.objects ?? ""}` +
    chain(
      "output",
      rules.out ?? [],
      `oifname ${DEVICE} ip daddr != ${spared}`,
    ) +
    chain("input", rules.in ?? [], `iifname ${DEVICE} ip saddr != ${spared}`) +
    "}\n";
}

/** Matches that percentage of packets, at random. */
function chance(text: string): string {
  return `numgen random mod 1000 < ${Math.round(percentOf(text) * 10)}`;
}

function percentOf(text: string): number {
  const percent = Number(/^(\d+)%$/.exec(text)?.[1] ?? NaN);
  if (percent > 0 && percent <= 100) return percent;
  throw new SyntaxError(`No percentage: '${text}'`);
}

function millisecondsOf(text: string): number {
  const milliseconds = /^(\d+)ms$/.exec(text)?.[1];
  if (milliseconds !== undefined) return Number(milliseconds);
  throw new SyntaxError(`No time in ms: '${text}'`);
}

/** A packet that is too short for one place has the chance of another. */
function corruption(text: string): string[] {
  const each = Math.round(percentOf(text) * 10 / CORRUPTED_BYTES.length);
  return CORRUPTED_BYTES.map((byte) => {
    const bit = (8 + byte) * 8;
    return `meta l4proto udp numgen random mod 1000 < ${each} @th,${bit},8 set 0xa5 ${HIT}`;
  });
}

function blockade(
  what: string,
  way: string | undefined,
  ends: readonly string[],
): Rules {
  const protocols = what === "all" ? "{ tcp, udp }" : what;
  if (!["all", "tcp", "udp"].includes(what)) {
    throw new SyntaxError(`Cannot block '${what}'`);
  }
  const rule = (match: string) =>
    `${match} meta l4proto ${protocols} ${HIT} drop`;
  const set = `{ ${ends.join(", ")} }`;
  switch (way) {
    case undefined:
      return { out: [rule("")], in: [rule("")] };
    case "to":
      return { out: [rule(`ip daddr ${set}`)] };
    case "from":
      return { in: [rule(`ip saddr ${set}`)] };
    default:
      throw new SyntaxError(`Neither 'to' nor 'from': '${way}'`);
  }
}

/** Without an entry in the kernel's table, a packet belongs to no connection. */
function oblivion(afterMs: number): Rules {
  const seconds = Math.round(afterMs / 1_000);
  return {
    objects:
      `ct timeout idle {\nprotocol tcp\npolicy = { established : ${seconds} }\n}\n`,
    out: [
      'meta l4proto tcp ct timeout set "idle"',
      `meta l4proto tcp ct state new tcp flags & (syn | rst) == 0 ${HIT} reject with tcp reset`,
    ],
  };
}

let tables = 0;

/** A fault that lasts until it is disposed of. */
export interface Fault extends Disposable {
  /** Packets that it has hit so far. */
  hits(): number;
}

/**
 * Puts a fault on a link.
 *
 * @param words see above
 */
export function putFault(link: Link, words: string): Fault {
  const table = `${TABLE_PREFIX}${++tables}`;
  const fault = parseFault(words, { table, spared: link.spared });
  switch (fault.kind) {
    case "delay":
      return new Delay(link, fault.times);
    case "end":
      return new EndFault(link, fault.everyMs);
    case "rules":
      return new RuleFault(link.machine, table, fault.script);
  }
}

/** Both ends of a connection get a reset. */
class EndFault implements Fault {
  readonly #timer: ReturnType<typeof setInterval>;
  #hits = 0;

  constructor({ machine, spared }: Link, everyMs: number) {
    const which = `not dst ${spared} and not src ${spared}`;
    this.#timer = setInterval(() => {
      const ended = machine.mustRun("ss", "-KHtn", "state", "connected", which);
      this.#hits += ended.split("\n").length - 1;
    }, everyMs);
  }

  hits(): number {
    return this.#hits;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

class RuleFault implements Fault {
  readonly #machine: Namespace;
  readonly #table: string;

  constructor(machine: Namespace, table: string, script: string) {
    this.#machine = machine;
    this.#table = table;
    // It takes a script as one argument, too.
    machine.mustRun("nft", script);
  }

  hits(): number {
    const text = this.#machine.mustRun(
      "nft",
      "-j",
      `list counter ip ${this.#table} hits`,
    );
    const { nftables } = JSON.parse(text) as {
      nftables: { counter?: { packets: number } }[];
    };
    return nftables.find(({ counter }) => counter)?.counter?.packets ?? 0;
  }

  [Symbol.dispose](): void {
    this.#machine.mustRun("nft", `delete table ip ${this.#table}`);
  }
}

/** The faults that this machine supports. */
export interface FaultSupport {
  /** Why faults are impossible here; `undefined` if they are possible. */
  readonly missing: string | undefined;
  readonly hasDelays: boolean;
}

/** Tries everything once, in a namespace that is removed again. */
export function faultSupport(): FaultSupport {
  const none = (missing: string) => ({ missing, hasDelays: false });
  if (Deno.build.os !== "linux") return none("needs Linux");
  if (!canMakeNamespaces()) return none("needs the program ip, and root");
  const probe = new Namespace("trial");
  const works = (...command: string[]): boolean => {
    try {
      probe.mustRun(...command);
      return true;
    } catch {
      return false;
    }
  };
  try {
    if (!works("sh", "-c", `ip link add ${DEVICE} type veth peer name other`)) {
      return none("needs a kernel with veth devices");
    }
    for (const words of ["duplicate 1%", "corrupt 1%", "refuse tcp"]) {
      const recipe = parseFault(words, { table: "trial", spared: "10.0.0.1" });
      if (recipe.kind === "rules" && !works("nft", recipe.script)) {
        return none(
          `needs the program nft, and a kernel that supports '${words}'`,
        );
      }
    }
    const hasTaps = works("sh", "-c", "ip tuntap add dev tap0 mode tap");
    return { missing: undefined, hasDelays: has("socat") && hasTaps };
  } finally {
    probe.remove();
  }
}
