/**
 * Asks the agents whether their load balancers can spare members, and whether they have followed a
 * drain or its end.
 *
 * The first query goes to all members, and finds the agents with plug-ins. Further queries go only to
 * agents whose plug-ins are not in sync yet, or that have plug-ins and were not yet asked about all
 * names. `silence.ts` accounts for the members that do not answer, and `absent_balancers.ts` for the
 * agents that are down.
 */

import { groupsOf } from "../../../kit/name_groups.ts";
import { oneLine } from "../../../kit/visible.ts";
import type { ViewMember } from "../../../views/member.ts";
import { hasPort, type NeededServer } from "../last_server.ts";
import {
  askChecks,
  askNeeded,
  askProgress,
  type Checks,
  type Progress,
  type Question,
} from "../questions.ts";
import { AbsentBalancers } from "./absent_balancers.ts";
import {
  aliveIn,
  ask,
  type BalancerQueries,
  type Listed,
  NAMES_BYTES,
} from "./cluster.ts";
import { explainSilence, silenceText } from "./silence.ts";
import {
  BALANCERS_MS,
  type BalancerWait,
  untilUpMs,
  verdictOf,
} from "./verdict.ts";
import { absenceText, type Coverage, type OpenConnections } from "./wording.ts";

/** The wait for a load balancer's agent that was down from the start, ms. It may be restarting. */
const RESTART_MS = 10_000;
const broadcast = "ifMany";

/** The latest result of a load balancer's own check of a member. */
export interface OwnCheck {
  readonly agent: string;
  readonly node: string;
  /** Why it fails, such as "HAProxy has web1 DOWN: timeout"; absent if it passes. */
  readonly failure?: string;
  /** Whether the member gets no traffic for that reason. */
  readonly isDown?: boolean;
  /** Whether that load balancer has no working server at all. */
  readonly hasAllDown: boolean;
  /** How long a passed check may be about an earlier release, ms; 0 if the agent does not say. */
  readonly staleMs: number;
  /** How long to wait for a server that works to pass the check, ms. */
  readonly limitMs: number;
}

export interface BalancerOptions {
  /** Whether to wait for an agent whose lists enforce no drains, if it goes down meanwhile. */
  isAwaited(agent: string): boolean;
  /** The agents that count for nothing. */
  readonly ignored?: readonly string[] | undefined;
  /** Receives each warning with which an agent confirms a drain, but only the first time. */
  warn?(text: string): void;
}

/** What an agent has answered so far. */
interface Known {
  readonly capability: number | undefined;
  lacksPlugins: boolean;
  /** Whether it has plug-ins that keep a list of members. */
  hasLists: boolean;
  /** The members that its load balancers had marked down at its last answer. */
  down: readonly string[];
  /** Whether its load balancers have ever checked members themselves. A drain can pause all checks. */
  hasChecked: boolean;
  /** The names of its lists that have confirmed, and of those without a plug-in. */
  lists: readonly string[];
  unmanaged: readonly string[];
  /** How many connections to the drained members it had at its last confirmation. */
  open: number;
}

/** What one command has learned about the agents with plug-ins. */
export class Balancers {
  readonly #ignored: ReadonlySet<string>;
  readonly #absent: AbsentBalancers;
  readonly #known = new Map<string, Known>();
  /** The silent members whose tags show that they have no load balancer. */
  readonly #excused = new Set<string>();
  /** The warnings that were passed on, without the names of their members. */
  readonly #warned = new Set<string>();
  /** The members that `neededServer` has reserved. */
  readonly #reserved = new Set<string>();
  #risingMs = 0;

  constructor(
    private readonly cluster: BalancerQueries,
    private readonly options: BalancerOptions,
  ) {
    this.#ignored = new Set(options.ignored);
    this.#absent = new AbsentBalancers(cluster, this.#ignored);
  }

  /** The members that any load balancer has marked down by its own health checks. */
  get down(): ReadonlySet<string> {
    return new Set(this.#known.values().flatMap(({ down }) => down));
  }

  /** How long the servers that are on their way back may still need, by the last `refreshDown`, ms. */
  get risingMs(): number {
    return this.#risingMs;
  }

  get coverage(): Coverage {
    const known = [...this.#known].sort(([a], [b]) => a < b ? -1 : 1);
    const listed = (kind: "lists" | "unmanaged") =>
      known.flatMap(([agent, each]) =>
        each[kind].map((name) => ({ agent, name }))
      );
    return {
      lists: listed("lists"),
      unmanaged: listed("unmanaged"),
      ignored: [...this.#ignored],
    };
  }

  /** Selects the absent members that may have a server list, although no drain fails for them. */
  async unconfirmed(absent: readonly string[]): Promise<string[]> {
    const marks = await this.#absent.marksOf(absent);
    return absent.filter((name) =>
      !this.#ignored.has(name) && this.#known.get(name)?.hasLists !== false &&
      !marks.has(name)
    );
  }

  /**
   * Starts a check, and returns a function that polls it; see `pollBalancers`.
   *
   * Each call of that function asks the live agents that have not confirmed yet. It takes the
   * members in question; later calls may pass fewer. Without members, it only discovers the agents
   * with plug-ins. It returns why an agent is not ready, or `undefined` if all are.
   *
   * @param isDraining whether the members should be drained, or get traffic again
   * @param isFresh whether all members have just been asked, so that those without plug-ins need not be
   */
  check(
    isDraining: boolean,
    isFresh = false,
  ): (nodes: readonly string[]) => Promise<BalancerWait | undefined> {
    /** The agents whose plug-ins have confirmed the change. */
    const ready = new Set(isFresh ? this.#with("lacksPlugins") : []);
    /** For each agent that was late, how many of its plug-ins enforced drains then. */
    const owed = new Map<string, number>();
    return async (nodes) => {
      const members = await this.cluster.members();
      const alive = this.#aliveIn(members);
      let targets = [...alive.difference(ready)];
      const waits: BalancerWait[] = [];
      const groups = nodes.length === 0 ? [[]] : groupsOf(nodes, NAMES_BYTES);
      for (const names of groups) {
        const question = askProgress(names, isDraining);
        const { answers, silent } = await this.#poll(question, targets);
        if (silent.length > 0) {
          const text = silenceText(silent, this.#known);
          waits.push({ is: "wait", text, agents: silent });
        }
        // Only agents whose plug-ins confirm are asked about the next names.
        targets = [];
        for (const [agent, answer] of answers) {
          const verdict = verdictOf(agent, answer, isDraining, owed.get(agent));
          if (verdict.is !== "pass") {
            if (isDraining) owed.set(agent, answer.balancers);
            waits.unshift(verdict);
          } else if (answer.plugins === "none") ready.add(agent);
          else {
            this.#noteConfirmation(agent, names, answer);
            targets.push(agent);
          }
        }
      }
      for (const agent of targets) ready.add(agent);
      const failure = waits.find(({ is }) => is === "fail");
      if (failure !== undefined) return failure;
      // The load balancer of an absent agent probably still runs, with its old list.
      const isMissing = (agent: string) =>
        !ready.has(agent) && !alive.has(agent) && !nodes.includes(agent);
      const enforcing = isDraining ? await this.#absent.names(members) : [];
      return waits[0] ?? this.#absence(enforcing.filter(isMissing), isMissing);
    };
  }

  /**
   * Asks whether draining some members would leave the list of a plug-in without a server.
   *
   * @param isDraining see `Candidates`
   * @param reserves see `Candidates`. Unless one is needed, they then count as drained for other
   *   commands (`agreed_drains.ts`)
   */
  async neededServer(
    nodes: readonly string[],
    isDraining: boolean,
    reserves = false,
  ): Promise<NeededServer & { readonly agent: string } | undefined> {
    if (nodes.length === 0) return undefined;
    const targets = await this.#live("hasLists");
    if (targets.length === 0) return undefined;
    for (const names of groupsOf(nodes, NAMES_BYTES)) {
      const hasReserved = names.every((name) => this.#reserved.has(name));
      const { answers } = await ask(
        this.cluster,
        askNeeded({ nodes: names, isDraining, reserves, hasReserved }),
        { targets, broadcast, rounds: 3 },
      );
      for (const agent of targets) {
        const needed = answers.get(agent)?.needed;
        if (!needed || !names.includes(needed.node)) continue;
        if (reserves) await this.release(nodes);
        return { ...needed, agent };
      }
    }
    for (const node of reserves ? nodes : []) this.#reserved.add(node);
    return undefined;
  }

  /**
   * Selects the members to which nothing sends requests: they have no port, and are in no list. It
   * selects none while a member that may have lists is absent or silent.
   */
  async unused(members: readonly ViewMember[]): Promise<string[]> {
    const portless = members.filter((each) => !hasPort(each))
      .map(({ name }) => name);
    if (portless.length === 0 || await this.#hasUnknownLists()) return [];
    const targets = await this.#live("hasLists");
    if (targets.length === 0) return portless;
    const unused: string[] = [];
    for (const nodes of groupsOf(portless, NAMES_BYTES)) {
      const { answers } = await ask(
        this.cluster,
        askNeeded({ nodes, isDraining: false }),
        { targets, broadcast, rounds: 3 },
      );
      unused.push(
        ...nodes.filter((node) =>
          targets.every((agent) => answers.get(agent)?.unlisted?.includes(node))
        ),
      );
    }
    return unused;
  }

  /**
   * Counts the connections that can still carry new requests to members whose drains are confirmed.
   * For an agent that does not answer, its last number counts.
   *
   * @param closes whether the load balancers end them first
   */
  async openConnections(
    nodes: readonly string[],
    closes = false,
  ): Promise<OpenConnections | undefined> {
    const targets = this.#with("open");
    if (targets.length === 0) return undefined;
    const counts = new Map<string, number>();
    for (const names of groupsOf(nodes, NAMES_BYTES)) {
      const question = askProgress(names, true, closes);
      const { answers } = await ask(this.cluster, question, { targets });
      for (const [agent, { plugins, open = 0 }] of answers) {
        if (plugins === "ready") {
          counts.set(agent, open + (counts.get(agent) ?? 0));
        }
      }
    }
    let count = 0;
    for (const agent of targets) {
      const known = this.#known.get(agent) as Known;
      count += known.open = counts.get(agent) ?? known.open;
    }
    return count === 0
      ? undefined
      : { count, agents: this.#with("open").sort() };
  }

  /** The agents that have confirmed a drain, but are too old to count connections. */
  get uncounted(): string[] {
    return [...this.#known]
      .filter(([, { lists, capability }]) => lists.length > 0 && !capability)
      .map(([agent]) => agent);
  }

  /** Tells the agents that members which `neededServer` has reserved will not be drained. */
  async release(nodes: readonly string[]): Promise<void> {
    const targets = await this.#live("hasLists");
    if (targets.length === 0) return;
    for (const names of groupsOf(nodes, NAMES_BYTES)) {
      await ask(this.cluster, askProgress(names), { targets, broadcast });
    }
  }

  /**
   * Updates `down`. Agents that do not respond are asked again only if there are candidates.
   *
   * @param candidates agents that may have plug-ins, besides the agents that are known to have them
   */
  async refreshDown(candidates: readonly string[] = []): Promise<void> {
    const targets = await this.#live("hasLists", candidates);
    for (const known of this.#known.values()) known.down = [];
    this.#risingMs = 0;
    const { answers, silent } = await this.#poll(askProgress(), targets);
    const again = await this.#poll(
      askProgress(),
      candidates.length > 0 ? silent : [],
    );
    for (
      const { checkTimes } of [...answers.values(), ...again.answers.values()]
    ) {
      this.#risingMs = Math.max(this.#risingMs, untilUpMs(checkTimes));
    }
  }

  /** Whether `ownChecks` can find anything, by the agents' last answers. */
  get hasOwnChecks(): boolean {
    return this.#with("hasChecked").length > 0;
  }

  /**
   * Asks what the load balancers' own checks have found. Agents that do not answer are left out.
   *
   * @param pace is awaited between two queries
   */
  async ownChecks(
    nodes: readonly string[],
    pace?: () => Promise<unknown>,
  ): Promise<OwnCheck[]> {
    if (!this.hasOwnChecks || nodes.length === 0) return [];
    const targets = await this.#live("hasChecked");
    if (targets.length === 0) return [];
    const found: OwnCheck[] = [];
    for (const [i, names] of [...groupsOf(nodes, NAMES_BYTES)].entries()) {
      if (i > 0) await pace?.();
      const { answers } = await ask(
        this.cluster,
        askChecks(names),
        { targets, broadcast, rounds: 2 },
      );
      for (const agent of targets) {
        const answer = answers.get(agent);
        if (answer) found.push(...ownChecksIn(agent, answer));
      }
    }
    return found;
  }

  /** The absent agents for which a drain would fail now. */
  async absent(): Promise<readonly string[]> {
    return await this.#absent.names(await this.cluster.members());
  }

  async #hasUnknownLists(): Promise<boolean> {
    const members = await this.cluster.members();
    const unasked = this.#aliveIn(members).difference(this.#known);
    const { silent } = await this.#poll(askProgress(), [...unasked]);
    const named = (wanted: string) =>
      members.filter(({ status }) => status === wanted).map(({ name }) => name);
    const away = [
      ...named("failed"),
      ...await this.cluster.recentlyLeft(named("left")),
    ];
    const doubtful = [...await this.absent(), ...await this.unconfirmed(away)];
    return silent.length + doubtful.length > 0;
  }

  /** Asks agents, and remembers their answers. `silent` are those whose answers may matter. */
  async #poll(
    question: Question<Progress>,
    agents: readonly string[],
  ): Promise<{ answers: ReadonlyMap<string, Progress>; silent: string[] }> {
    const asked = new Set(agents).difference(this.#excused);
    if (asked.size === 0) return { answers: new Map(), silent: [] };
    const targets = [...asked];
    const replies = await ask(this.cluster, question, { targets, broadcast });
    const answers = new Map(
      replies.answers.entries().filter(([agent]) => asked.has(agent)),
    );
    for (const [agent, answer] of answers) this.#remember(agent, answer);
    const silent = targets.filter((agent) => !answers.has(agent));
    const doubtful = silent.filter((each) => !this.#known.get(each)?.hasLists);
    if (doubtful.length > 0) {
      const alive = this.#aliveIn(await this.cluster.members());
      const informants = new Map(
        this.#known.entries()
          .filter(([agent]) => alive.has(agent) && !silent.includes(agent)),
      );
      const { foreign, withoutLists } = await explainSilence(
        this.cluster,
        doubtful,
        informants,
      );
      for (const agent of foreign.difference(this.#known).union(withoutLists)) {
        this.#excused.add(agent);
      }
    }
    return {
      answers,
      silent: silent.filter((each) => !this.#excused.has(each)),
    };
  }

  /**
   * Describes the absent agents that the command must wait for.
   *
   * @param enforcing those whose plug-ins enforce drains
   */
  #absence(
    enforcing: readonly string[],
    isMissing: (agent: string) => boolean,
  ): BalancerWait | undefined {
    const others = this.#with("hasLists").filter((agent) =>
      isMissing(agent) && this.options.isAwaited(agent)
    );
    const agents = [...new Set([...enforcing, ...others])].sort();
    if (agents.length === 0) return undefined;
    const wasUp = agents.every((agent) => this.#known.has(agent));
    return {
      is: "wait",
      text: absenceText(agents),
      agents,
      areAbsent: true,
      limitMs: wasUp ? BALANCERS_MS : RESTART_MS,
    };
  }

  #noteConfirmation(
    agent: string,
    nodes: readonly string[],
    { text, lists = [], unmanaged = [], open = 0 }: Progress,
  ): void {
    const known = this.#known.get(agent) as Known;
    known.open ||= open;
    known.lists = [...new Set([...known.lists, ...lists])];
    known.unmanaged = [...new Set([...known.unmanaged, ...unmanaged])];
    if (text === undefined) return;
    // An agent's warning does not say which of the members it is about.
    const warning = `${text}. See 'serf plugin status' on ${agent}`;
    if (this.#warned.has(warning)) return;
    this.#warned.add(warning);
    this.options.warn?.(oneLine(`${nodes.join(" or ")} ${warning}`));
  }

  #remember(agent: string, answer: Progress): void {
    const { capability, hasLists, down = [], checked } = answer;
    const before = this.#known.get(agent);
    this.#known.set(agent, {
      lists: [],
      unmanaged: [],
      open: 0,
      ...before,
      capability,
      lacksPlugins: answer.plugins === "none",
      hasLists,
      down,
      hasChecked: before?.hasChecked || Boolean(checked),
    });
    this.#absent.noteAnswer(agent, answer);
  }

  #with(trait: keyof Known): string[] {
    return [...this.#known].filter(([, known]) => known[trait])
      .map(([agent]) => agent);
  }

  /** The live agents that have a trait, or are among `others`. */
  async #live(
    trait: "hasLists" | "hasChecked",
    others: readonly string[] = [],
  ): Promise<string[]> {
    const alive = this.#aliveIn(await this.cluster.members());
    return [...new Set([...others, ...this.#with(trait)])]
      .filter((agent) => alive.has(agent));
  }

  /** The names of the live members that are not ignored. */
  #aliveIn(members: Listed): Set<string> {
    return new Set(aliveIn(members).filter((name) => !this.#ignored.has(name)));
  }
}

function ownChecksIn(
  agent: string,
  { ownChecks, checkTimes, text }: Checks,
): OwnCheck[] {
  const { passing, failing, unsure, passesAny } = ownChecks;
  const common = {
    agent,
    hasAllDown: !passesAny,
    staleMs: checkTimes?.staleMs ?? 0,
    limitMs: Math.max(BALANCERS_MS, untilUpMs(checkTimes)),
  };
  return [
    ...passing.map((node) => ({ ...common, node })),
    ...[...failing, ...unsure].map((node, i) => ({
      ...common,
      node,
      isDown: i < failing.length,
      failure: i === 0 && text || `it has ${node} down`,
    })),
  ];
}
