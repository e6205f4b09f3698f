/**
 * Prevents a restarted member from being ignored because it encodes its IPv4 address in another
 * form (4 or 16 bytes) than before.
 *
 * HashiCorp's agents compare addresses as bytes. They keep the form in which they first learned of
 * a member until it leaves or they forget it, and ignore everything that it announces in the other
 * form. Our agents accept both forms, and pass on the newest one.
 *
 * A node starts with the form that HashiCorp's agent would use in its place (`mapsIpv4` in the
 * settings). Its previous process may have used the other one, so:
 *
 * - **We take the form in which one of HashiCorp's agents lists us**, in its reply to a push/pull.
 *   If our first peer is not such an agent, but knows our previous process, we ask one at once.
 * - **We send a refutation request to a member that joins with a different form than we have
 *   stored.** If it runs HashiCorp's agent, it mistakes our record for another node with the same
 *   name, and would never raise its incarnation above that record's.
 *
 * Source: memberlist `state.go` (aliveNode), `net_transport.go` (FinalAdvertiseAddr).
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import type {
  NodeDescriptor,
  NodeState,
  PushPull,
} from "../../wire/messages.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import { isNewer, type SwimRecord } from "../protocol/member.ts";

/**
 * `starting`: before our first push/pull. `asking`: waiting for a follow-up push/pull with one of
 * HashiCorp's agents. `running`: afterwards.
 */
type Phase = "starting" | "asking" | "running";

/** The dependencies on other extensions and on the layer above. */
export interface AddressFormDependencies {
  /** Whether a member runs our agent, and not HashiCorp's. */
  runsOurAgent(node: NodeDescriptor): boolean;
  requestRefutation(node: NodeDescriptor, incarnation: number): void;
  wantPushPull(address: string): void;
}

export class AddressForm {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  readonly #dependencies: AddressFormDependencies;
  #phase: Phase = "starting";
  /** Whether to ask one of HashiCorp's agents when the present merge is over. */
  #shouldAsk = false;

  constructor(
    core: SwimCore,
    claims: Claims,
    dependencies: AddressFormDependencies,
  ) {
    this.#core = core;
    this.#claims = claims;
    this.#dependencies = dependencies;
  }

  /**
   * Call this before a merge, so that newly learned members receive the correct form first.
   *
   * @param dialed `ip:port` of the peer, if we started the push/pull
   */
  beforeMerge({ states, join }: PushPull, dialed?: string): void {
    if (this.#checkOwnEntry(states, dialed)) this.#shouldAsk = true;
    if (!join || dialed !== undefined) return;
    for (const state of states) this.#requestRefutationIfChanged(state);
  }

  afterMerge(): void {
    if (this.#shouldAsk) this.#ask();
    this.#shouldAsk = false;
  }

  /** @returns whether we have to ask one of HashiCorp's agents how it lists us */
  #checkOwnEntry(states: readonly NodeState[], dialed?: string): boolean {
    // The peer is alone, or is this node, which is often among its own seeds.
    if (states.length < 2) return false;
    const core = this.#core;
    const phase = this.#phase;
    const { self } = core;
    if (phase === "starting") this.#phase = "running";
    if (self === undefined || core.isLeaving) return false;
    const listed = states.find(({ node }) => core.isSelf(node.name));
    // A member that has left, or is unknown, may come in any form.
    const isHeld = listed !== undefined && listed.state !== "left" &&
      self.node.isAt(listed.node.addr, core.portOf(listed.node.port));
    const differs = isHeld &&
      listed.node.addr.length !== self.node.addr.length;
    if (phase === "running" && !differs) return false;
    if (!this.#isLegacyPeerAt(dialed, states)) {
      return phase === "starting" && isHeld;
    }
    this.#phase = "running";
    // Once running, ignore a peer that lists us as dead. It will soon drop that record, and other
    // members already know our current form.
    if (differs && (listed.state !== "dead" || phase !== "running")) {
      this.#adopt(listed.node);
    }
    return false;
  }

  /** Starts a push/pull with one of HashiCorp's agents, if the cluster has any. */
  #ask(): void {
    const { members, random, self } = this.#core;
    const legacy = members.all().filter((member) =>
      member !== self && member.state === "alive" &&
      !this.#dependencies.runsOurAgent(member.node)
    );
    if (legacy.length === 0) return;
    this.#phase = "asking";
    const { address } = legacy[random.below(legacy.length)] as SwimRecord;
    this.#dependencies.wantPushPull(address);
  }

  /** Handles an entry in the state of a peer that joins us. Call it before the entry is merged. */
  #requestRefutationIfChanged({ node, state, incarnation }: NodeState): void {
    const core = this.#core;
    const known = core.members.get(node.name);
    if (known === undefined || known.node.addr.length === node.addr.length) {
      return;
    }
    const isOutdated = state === "alive" && !core.isSelf(node.name) &&
      known.node.isAt(node.addr, core.portOf(node.port)) &&
      !isNewer(incarnation, known.incarnation);
    if (isOutdated) {
      this.#dependencies.requestRefutation(node, known.incarnation);
    }
  }

  #isLegacyPeerAt(
    address: string | undefined,
    states: readonly NodeState[],
  ): boolean {
    const core = this.#core;
    return address !== undefined &&
      states.some(({ node, state }) =>
        state === "alive" && !this.#dependencies.runsOurAgent(node) &&
        formatEndpoint(formatIp(node.addr), core.portOf(node.port)) === address
      );
  }

  #adopt({ addr }: NodeDescriptor): void {
    const core = this.#core;
    core.mapsIpv4 = addr.length === 16;
    core.logLimited(
      "INFO",
      `Announcing our address in ${addr.length} bytes, as HashiCorp's agents know it. ` +
        "Leave before you replace this agent with HashiCorp's",
    );
    this.#claims.announce();
  }
}
