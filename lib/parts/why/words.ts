/**
 * The causes that `serf why` can find, and the sentences for verdicts and
 * facts. Member names are not escaped here; the code that prints a sentence
 * must do that.
 */

import type { FactName } from "../../facts/kinds.ts";
import type { WorkCause } from "../../views/traffic_text.ts";
import { noTrafficText } from "../../views/traffic_text.ts";

export interface Verdict {
  /** Whether a load balancer may have an old list. */
  readonly isUnconfirmed?: boolean;
  readonly cause: Cause;
  /**
   * Whether the facts allow no other cause. If false, the cause is only the
   * most likely one.
   */
  readonly isCertain: boolean;
  /** The members that the verdict holds responsible, usually only the subject. */
  readonly blamed: readonly string[];
  /** How long ago the last sign of the cause was seen; 0 if it continues. */
  readonly agoMs: number;
  /** A detail for the sentence: an address, another member or a number. */
  readonly detail: string;
  /**
   * Another explanation that fits the same facts. It follows "But" in the
   * sentence.
   */
  readonly doubt?: string;
  /**
   * Whether the originator (the agent that runs the diagnosis) sees the same symptom with all
   * members, so that the fault is probably on the originator.
   */
  readonly isOriginatorFault?: boolean;
  /** Replaces the usual advice for the cause. */
  readonly advice?: string;
}

interface Words {
  /** Says what happened. `who` is the name of the subject. */
  says(who: string, verdict: Verdict): string;
  readonly advice: string;
}

/** Formats the count in `detail`, as in `3 other members`. */
function others(detail: string): string {
  return `${detail} other ${detail === "1" ? "member" : "members"}`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

/** What has happened to a member, or why it counts as failed. The values appear in JSON output. */
export type Cause =
  // The member is gone.
  | "left"
  | "forced"
  | "replaced"
  | "remembered"
  | "crashed"
  | "hung"
  // Its gossip port accepts TCP connections, but closes them without a response.
  | "turnsAway"
  | "silent"
  // It runs, or may run, but not where or how the others expect it.
  | "keyDiffers"
  | "labelDiffers"
  | "claimed"
  | "moved"
  | "misaddressed"
  | "cut"
  | "gossipBlocked"
  | "isolated"
  | "oneWay"
  | "link"
  | "refusal"
  | "mtu"
  | "udpFiltered"
  | "tcpFiltered"
  | "lossy"
  | "cannotSend"
  // It runs, but its traffic is affected. `WorkCause` covers health checks, flapping and drains.
  | WorkCause
  | "balancerDown"
  // The agent of a load balancer is down.
  | "balancerAbsent"
  // A plug-in has not applied the current server list.
  | "notInStep"
  | "deployFailed"
  | "leaving"
  | "noPort"
  | "unselected"
  | "unreachable"
  // It runs, and something happened to it.
  | "wasUnreachable"
  | "restarted"
  // It restarted without a snapshot of the cluster.
  | "restartedBlank"
  | "paused"
  | "clockJumped"
  | "slow"
  | "keysChanged"
  // The network as a whole.
  | "loss"
  | "lateness"
  | "brokenStreams"
  | "duplicates"
  // No cause was found.
  | "healthy"
  | "unknown";

/** The end of a sentence that begins with the names of several unreachable members. */
export const SILENT_TOGETHER =
  "are silent: the network to them is cut, or their machines are down";
const AFTER_SCALE_IN = "After a scale-in, run `serf force-leave -prune NODE`.";

export const WORDS: Readonly<Record<Cause, Words>> = {
  // The member is gone.
  left: {
    says: (who, { detail }) =>
      `${who} has left the cluster` +
      (detail === "" ? "" : `, and so did ${others(detail)}`),
    advice: "Start its agent again if it should be back.",
  },
  forced: {
    says: (who, { detail }) =>
      `${who} was gone, and an operator at ${detail} forced it out`,
    advice: "If it should be back, start its agent.",
  },
  replaced: {
    says: (who, { detail }) =>
      `${who} is gone, and the live member ${detail} has its address now`,
    advice: "`serf force-leave -prune NODE` removes it from the members.",
  },
  remembered: {
    says: (who, { detail }) =>
      detail === ""
        ? `${who} is not in contact with this agent, but is still recorded in this agent's server lists`
        : `${who} is listed as ${detail}, and this agent has not met it since its own restart`,
    advice:
      "`serf why -all NODE` asks the others what happened. If it is permanently gone, `serf force-leave NODE` on this agent removes it.",
  },
  crashed: {
    says: (who) =>
      `The agent of ${who} has crashed or was stopped; its machine is up and refuses connections`,
    advice: "Look at its log and at its service manager, and start it again.",
  },
  hung: {
    says: (who) =>
      `The process of ${who} hangs: its machine accepts connections, but nothing answers`,
    advice: "Look for a stopped or swapping process (state T or D in ps).",
  },
  turnsAway: {
    says: (who) =>
      `Connections to ${who} are closed without an answer: a proxy accepts them while its agent is down, or its keys or label differ, or another program uses its port`,
    advice:
      "Look at what listens on its gossip port, and at the log of its agent.",
  },
  silent: {
    says: (who) =>
      `${who} is silent: its machine is down, or nothing gets through to it`,
    advice:
      `Ping the machine; look at its power, cable, address and routes. If it is up, its agent may have crashed behind a firewall that drops packets, as on Windows. ${AFTER_SCALE_IN}`,
  },
  // It runs, or may run, but not where or how the others expect it.
  keyDiffers: {
    says: (_, { detail, blamed }) =>
      detail === ""
        ? `${blamed} has other encryption keys than the others`
        : `${blamed} (${detail}) has other encryption keys than this agent`,
    advice:
      "Give the member with the wrong keys the keyring file or `encrypt_key` of the others, and restart its agent.",
  },
  labelDiffers: {
    says: (_, { detail, blamed }) =>
      `${blamed}${
        detail && ` (${detail})`
      } uses another label, so it belongs to another cluster`,
    advice:
      "If it belongs to this cluster, give it the same label. If not, correct its join addresses. Then restart it.",
  },
  claimed: {
    says: (who, { detail }) =>
      `Two agents claim the name ${who}: the one that this agent knows, and ${detail}`,
    advice:
      "Names must be unique. Rename one, and restart it; if the old one is dead, run `serf force-leave -prune NODE`.",
  },
  moved: {
    says: (who, { detail }) =>
      `${who} is healthy; it came back at another address, ${detail}`,
    advice: "Nothing to do, if the move was intended.",
  },
  misaddressed: {
    says: (who, { detail }) =>
      `${who} sends from ${detail}, but announces another address`,
    advice:
      "If it has -advertise, give it the address that its machine has. In any case, restart its agent.",
  },
  cut: {
    says: (who, { detail }) =>
      `${who} and ${others(detail)} ${SILENT_TOGETHER}`,
    advice:
      `Look at what they share: a switch, a zone, a firewall, a route, power. Ask a member on their side. ${AFTER_SCALE_IN}`,
  },
  gossipBlocked: {
    says: (who) =>
      `The gossip port of ${who} is silent, but its service port answered the last probe: a firewall drops the gossip`,
    advice:
      "Allow UDP and TCP to its gossip port. If they are allowed, see whether its machine and its agent still run, and whether another machine has its address.",
  },
  isolated: {
    says: (_, { blamed }) =>
      `${blamed} is cut off from all other members, unless all of them are down`,
    advice: "Look at the network of that machine first.",
  },
  cannotSend: {
    says: (_, { blamed, detail }) => `${blamed} cannot send to ${detail}`,
    advice:
      "Its operating system refuses to send. Look at its -bind, its addresses, routes and firewall, and ask another member.",
  },
  oneWay: {
    says: (_, { detail }) => {
      const [from, to] = detail.split(" > ");
      return `Packets from ${from} do not reach ${to}; the other direction works`;
    },
    advice: "Look for a firewall or a route that affects only one direction.",
  },
  link: {
    says: (who, { detail }) =>
      `${detail} and ${who} do not reach each other, but others reach both`,
    advice: "Look for a firewall or a missing route between these two.",
  },
  refusal: {
    says: (who, { detail, isOriginatorFault }) =>
      isOriginatorFault
        ? `All connections from ${detail} are refused, although pings are answered: suspect the firewall of ${detail} first`
        : `${who} answers pings, but refuses connections from ${detail}`,
    advice: "Let its firewall accept TCP to the gossip port, as it does UDP.",
  },
  mtu: {
    says: (who, { detail, isOriginatorFault }) =>
      isOriginatorFault
        ? `${detail} gets only short packets through to any member: those of 1,400 bytes are lost, probably on its own link`
        : `${who} gets short packets only: those of 1,400 bytes are lost on the way`,
    advice:
      "Look for a tunnel or a link with a smaller MTU; let ICMP pass, or raise the MTU.",
  },
  udpFiltered: {
    says: (who, { detail, isOriginatorFault }) =>
      isOriginatorFault
        ? `${detail} gets answers over TCP only: UDP is filtered, or its advertised address leads elsewhere`
        : `${who} answers over TCP only: UDP is filtered`,
    advice: "Allow UDP to and from its gossip port; see -advertise.",
  },
  tcpFiltered: {
    says: (who, { detail, isOriginatorFault }) =>
      isOriginatorFault
        ? `All connections from ${detail} time out, although pings are answered: suspect the firewall of ${detail} first`
        : `${who} answers pings, but connections from ${detail} time out: TCP is filtered`,
    advice:
      "Allow TCP to its gossip port; joins and state synchronization need it.",
  },
  lossy: {
    says: (who, { detail, isOriginatorFault }) =>
      isOriginatorFault
        ? `This agent sees packet loss to every member, on its own link or in the whole network: ${detail}`
        : `Packets to or from ${who} are lost: ${detail}`,
    advice:
      "Look at the link, its error counters and queues, and the load there.",
  },
  // It runs, but its traffic is affected.
  checkFails: {
    says: (who, { detail }) => `${who} ${detail}`,
    advice: "Look at that service and its log; the member's agent answers.",
  },
  checkWarns: {
    says: (who, { detail }) => `${who} is up, but ${detail}`,
    advice:
      "It keeps its traffic. Look at that service before the check fails.",
  },
  flaps: {
    says: (who, { detail }) => `${who} is healthy again, but it ${detail}`,
    advice:
      "Find out what fails again and again; `serf timeline` shows when. To restore its traffic now, run `serf plugin release NAME` with the name of the plug-in, on each load balancer.",
  },
  deployFailed: {
    says: (who, { detail }) =>
      `${who} is up, but its last deploy has failed, in ${detail}`,
    advice:
      "Its checks can pass between two crashes. Unless you have repaired it since, roll out a release that works; `serf rollout -status` shows the other members.",
  },
  leaving: {
    says: (who) => `${who} answers, but this agent lists it as leaving`,
    advice:
      "Unless its agent is stopping, it has missed a `serf force-leave` about itself. It then counts as alive again in about a minute.",
  },
  drained: {
    says: (who, { detail, isUnconfirmed }) =>
      `${who} ${noTrafficText(isUnconfirmed)}: ${detail}`,
    advice:
      "If no rollout is under way, `serf drain -undo NODE` ends that; without `allow_drain`, run it on that member. `serf timeline` there says who asked for it.",
  },
  // The member is unhealthy, but the traffic policy retains it in the server lists.
  held: {
    says: (who, { detail }) => `${who} still gets traffic, although ${detail}`,
    advice:
      "Repair the service, or a dependency that the failing servers share, such as a database. Until then, `serf drain NODE` takes a server out of service; without `allow_drain`, run it on that member.",
  },
  balancerDown: {
    says: (who, { detail }) => `The agent of ${who} answers, but ${detail}`,
    advice:
      "Try the service from the machine of the load balancer. Look at firewalls, the port tag, and the address that the service listens on.",
  },
  balancerAbsent: {
    says: (who, { detail }) => `${who} may still get traffic. ${detail}`,
    advice: "Start the agent of that load balancer.",
  },
  notInStep: {
    says: (who, { detail }) => `The agent of ${who} answers, but ${detail}`,
    advice:
      "Its program may use an outdated list. `serf plugin status` there says what to do.",
  },
  noPort: {
    says: (who, { isUnconfirmed }) =>
      `${who} ${noTrafficText(isUnconfirmed)}: it has no port in its tags`,
    advice:
      "If it should serve, add `port`, or the port.NAME that the list uses, to `tags` in its settings, and run `serf reload` there. With a tags file, run `serf tags -set port=PORT` there instead.",
  },
  unselected: {
    says: (who, { detail }) =>
      `${who} is in no server list of this agent, and ${detail}`,
    advice:
      "If it should be there, compare `where` of that plug-in with the tags in `serf members`.",
  },
  unreachable: {
    says: (who, { isUnconfirmed }) =>
      `${who} answers now, but ${
        noTrafficText(isUnconfirmed)
      }: this agent found it unreachable a moment ago`,
    advice:
      "Look at its link and its load. It returns to the server lists when it has proved that it is alive.",
  },
  // It runs, and something happened to it.
  wasUnreachable: {
    says: (who, { detail }) => `${who} answers now, but ${detail}`,
    advice: "Look at its link and its load, and at the network in between.",
  },
  restarted: {
    says: (who, { detail }) =>
      `${who} is healthy; it was restarted` +
      (detail === "" ? "" : `, like ${others(detail)} lately`),
    advice: "Its log says why it exited.",
  },
  restartedBlank: {
    says: (who) =>
      `${who} is healthy; it was restarted and had forgotten the cluster`,
    advice:
      "Its log says why it exited. With -snapshot it would remember the cluster.",
  },
  paused: {
    says: (who, { detail }) =>
      `${who} is healthy; it stalled for ${seconds(+detail)}`,
    advice:
      "Look for a suspended machine, a stopped process, swapping or CPU limits.",
  },
  clockJumped: {
    says: (who, { detail }) =>
      `${who} is healthy; its clock jumped ahead by ${seconds(+detail)}`,
    advice:
      "Look at the time service of its host; the cluster was not affected.",
  },
  slow: {
    says: (_, { detail, blamed }) =>
      `${blamed} is overloaded, or its network is slow: it answers late` +
      (detail === "0"
        ? ""
        : `, and had to prove ${detail} times that it is alive`),
    advice:
      "Look at its load, memory and CPU limits, and at its link. With the default profile, round trips above 500 ms need -profile=wan: restart all members with it.",
  },
  keysChanged: {
    says: (who, { detail }) =>
      `${who} is healthy; its encryption keys were changed at the request of ${detail}`,
    advice: "`serf keys -status` shows whether all members have the same keys.",
  },
  // The network as a whole.
  loss: {
    says: () => "The network loses packets between many members",
    advice: "Look at the links, at full queues and at the load of the hosts.",
  },
  lateness: {
    says: () => "The network delays or reorders packets between many members",
    advice: "Look for full queues, wireless links and overloaded hosts.",
  },
  brokenStreams: {
    says: () => "Connections between members break",
    advice: "Look for a firewall or a proxy that closes connections.",
  },
  duplicates: {
    says: () => "The network delivers packets twice; this is harmless",
    advice: "Look for a loop or a mirrored port.",
  },
  // No cause was found.
  healthy: {
    says: (who) => `${who} is healthy`,
    advice: "Nothing to do.",
  },
  unknown: {
    says: (who) => `Nothing is known of ${who} from the last ten minutes`,
    advice: "Look at the logs of the members, and at the log of its machine.",
  },
};

/** A cause that ended longer ago is no longer a reason to act. */
const STALE_MS = 120_000;

/**
 * The sentences for a verdict: what happened, with any other explanation, and
 * what to do.
 *
 * @param node stands for the member in the commands of the advice
 */
export function verdictWords(
  who: string,
  verdict: Verdict,
  node = "NODE",
): { readonly verdict: string; readonly advice: string } {
  const { cause, doubt, agoMs } = verdict;
  const { says, advice } = WORDS[cause];
  const text = says(who, verdict);
  const staleAdvice = `Nothing to do now: that was ${
    Math.round(agoMs / 60_000)
  } min ago.`;
  return {
    verdict: doubt === undefined ? text : `${text}. But ${doubt}`,
    advice: (verdict.advice ?? (agoMs > STALE_MS ? staleAdvice : advice))
      .replaceAll(" NODE`", ` ${node}\``),
  };
}

/**
 * The facts that record what the member `other` did. Gossip brings them to
 * every observer.
 */
export const ACTS_OF_OTHERS: ReadonlySet<FactName> = new Set([
  "accused",
  "failed",
]);

/**
 * Describes each kind of fact, as the end of a sentence. The sentence begins
 * with the observer, or with `other` for `ACTS_OF_OTHERS`.
 */
export const FACT_WORDS: Readonly<
  Record<FactName, (who: string, other: string, value: number) => string>
> = {
  started: (_, __, value) =>
    value === 1 ? "started, and remembers the cluster" : "started",
  // The observer's own timer fired late.
  late: (_, __, value) => `stalled, or its clock jumped, by ${seconds(value)}`,
  unanswered: (who) => `got no answer in time from ${who}`,
  answeredLate: (who, _, value) => `got a late answer from ${who}, ${value} ms`,
  // Only an indirect probe was acknowledged.
  answeredAround: (who) => `reached ${who} only through other members`,
  answeredByStream: (who) => `reached ${who} only over TCP`,
  silent: (who) => `could not reach ${who} in any way`,
  refused: (who) => `had a connection refused by the machine of ${who}`,
  connected: (who) => `could connect to ${who}, which answered no ping`,
  undialable: (who) => `could not connect to ${who}`,
  broken: (who) => `lost a connection to ${who}`,
  accused: (who) => `suspected ${who}`,
  refuted: (who, other) =>
    other === ""
      ? `heard ${who} prove that it is alive`
      : "proved that it is alive",
  failed: (who) => `declared ${who} failed`,
  left: (who) => `heard ${who} announce that it leaves`,
  joined: (who) => `saw ${who} join`,
  moved: (who, other) => `saw ${who} move to ${other}`,
  claimed: (who, other) => `heard ${other} claim the name ${who}`,
  keyDiffers: (_, other) => `could not decrypt what ${other} sent`,
  keysChanged: (_, other, value) =>
    `${
      ["installed", "began to use", "removed"][value]
    } a key, as ${other} asked`,
  forced: (who) => `was told by an operator to force ${who} out`,
  // `other` is the source IP address of the pings, if it differs from the member's address.
  heard: (who, other) =>
    `got pings from ${who}${
      other === "" ? "" : ` (source address ${other})`
    }, but no answer to its own pings`,
  repeated: (who) => `got an answer from ${who} twice`,
  labelDiffers: (_, other) => `refused ${other}, which has another label`,
  missed: () => "lost packets that it did not read in time",
  unreachable: (who) =>
    `found the machine of ${who} unreachable, and removed it from its server lists`,
};
