/**
 * A member restarts, and its new process has the other form of its IPv4 address. The member `h`
 * stands for HashiCorp's agent here; `lab/faults/compare/swaps.ts` has the real one.
 */

import assert from "node:assert/strict";
import type { NodeDescriptor } from "../../../lib/wire/messages.ts";
import { Arena, type Node } from "../arena.ts";

const IP = "10.0.0.3";

function conflictAt(
  { engine }: Node,
  { name, addr }: NodeDescriptor,
): string | undefined {
  const known = engine.member(name);
  const isHeld = known !== undefined && known.state !== "left";
  return isHeld && known.node.addr.length !== addr.length
    ? "conflicting address"
    : undefined;
}

class Restart {
  readonly arena = new Arena();
  readonly ours: Node;
  readonly h: Node;
  readonly #before: Node;

  /**
   * @param mapsIpv4 whether the first process announces 16 bytes
   * @param isStrict whether `h` ignores the other form, as HashiCorp's agent does
   */
  constructor(mapsIpv4: boolean, isStrict = true) {
    const { arena } = this;
    this.ours = arena.add("ours");
    this.h = arena.add("h");
    this.#before = arena.add("n", { mapsIpv4 });
    for (const each of [this.h, this.#before]) {
      arena.join(each, [this.ours.address]);
    }
    arena.advance(3_000);
    if (isStrict) this.h.refuseMember = (node) => conflictAt(this.h, node);
  }

  crash(): void {
    this.arena.crash(this.#before);
  }

  leave(): void {
    this.#before.engine.leave(1_000);
    this.arena.perform(this.#before);
    this.arena.advance(2_000);
    this.crash();
  }

  /** Starts the next process, and gives it a second. */
  start(mapsIpv4: boolean, seed: Node, legacyName = "h"): Node {
    const node = this.arena.add("n", { ip: IP, mapsIpv4 });
    node.forwardsOnRing = ({ name }) => name !== legacyName;
    this.arena.join(node, [seed.address]);
    this.arena.advance(1_000);
    return node;
  }

  /** The bytes of the address at the node and at both others, which list it as alive. */
  widths(node: Node): (number | undefined)[] {
    return [node, this.ours, this.h].map((each) => {
      assert.equal(each.stateOf("n"), "alive");
      return each.engine.member("n")?.node.addr.length;
    });
  }
}

for (const seed of ["h", "ours"] as const) {
  for (const [held, mapsIpv4] of [[4, true], [16, false]] as const) {
    Deno.test(`a node takes the ${held} bytes that HashiCorp's agent knows, with the seed ${seed}`, () => {
      const restart = new Restart(!mapsIpv4);
      restart.crash();
      const node = restart.start(mapsIpv4, restart[seed]);
      assert.deepEqual(restart.widths(node), [held, held, held]);
      assert.match(node.logs.join("\n"), new RegExp(`address in ${held} b`));
    });
  }
}

Deno.test("a node takes the form in which HashiCorp's agent lists it as dead", () => {
  const restart = new Restart(false);
  restart.crash();
  restart.arena.runUntil(() => restart.h.stateOf("n") === "dead", 60_000);
  const node = restart.start(true, restart.h);
  assert.deepEqual(restart.widths(node), [4, 4, 4]);
});

Deno.test("a node keeps its form if it hears only later of a record of its death", () => {
  const restart = new Restart(false);
  const { arena, h } = restart;
  restart.crash();
  arena.runUntil(() => h.stateOf("n") === "dead", 60_000);
  const others = ["x", "y"].map((name, i) =>
    arena.add(name, { ip: `10.0.0.${8 + i}` })
  ) as [Node, Node];
  arena.join(others[1], [others[0].address]);
  arena.block = ({ to, kind }) => to === `${IP}:7946` && kind === "packet";
  arena.advance(100);
  const node = restart.start(true, others[0]);
  arena.join(node, [h.address]);
  arena.block = () => false;
  arena.runUntil(() => h.stateOf("n") === "alive", 120_000);
  arena.advance(3_000);
  assert.deepEqual(restart.widths(node), [16, 16, 16]);
});

Deno.test("a node that joins itself first still asks HashiCorp's agent", () => {
  const restart = new Restart(false);
  const { arena, ours } = restart;
  restart.crash();
  const node = arena.add("n", { ip: IP, mapsIpv4: true });
  node.forwardsOnRing = ({ name }) => name !== "h";
  arena.join(node, [node.address]);
  arena.advance(5);
  arena.join(node, [ours.address]);
  arena.advance(1_000);
  assert.deepEqual(restart.widths(node), [4, 4, 4]);
});

Deno.test("a node keeps its own form after a leave", () => {
  const restart = new Restart(false);
  restart.leave();
  const node = restart.start(true, restart.h);
  assert.deepEqual(restart.widths(node), [16, 16, 16]);
});

Deno.test("a cluster without HashiCorp's agents takes the new form, and reports no update", () => {
  const restart = new Restart(false, false);
  restart.crash();
  const node = restart.start(true, restart.ours, "nobody");
  assert.deepEqual(restart.widths(node), [16, 16, 16]);
  assert.equal(restart.h.story.at(-1), "memberAddressForm n");
});

Deno.test("a member that joins in another form is prompted to overtake its record", () => {
  const restart = new Restart(false);
  const { arena, ours } = restart;
  restart.crash();
  const node = arena.add("n", { ip: IP, mapsIpv4: true });
  // HashiCorp's agent takes the reply, which lists it in 4 bytes, for a name conflict.
  node.refusal = "as good as ignored";
  arena.join(node, [ours.address]);
  arena.advance(50);
  assert.match(node.logs.join("\n"), /Refuting a suspect message \(from: ours/);
});
