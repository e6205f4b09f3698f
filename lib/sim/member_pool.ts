/**
 * Shares descriptors and member records between the engines of a simulation. A thousand engines
 * hold a million records, but only a thousand different ones. The pool keeps the newest of each
 * name. See `SharedMembers` for how an engine's table uses it.
 */

import { Descriptor, type SwimRecord } from "../swim/protocol/member.ts";
import type { NodeDescriptor } from "../wire/messages.ts";

export class MemberPool {
  readonly #byName = new Map<string, Descriptor>();
  readonly #records = new Map<string, SwimRecord>();

  /** Returns the shared descriptor that equals the given description, and creates it if needed. */
  intern(node: NodeDescriptor, port = node.port): Descriptor {
    const known = this.#byName.get(node.name);
    if (known !== undefined && known.isSame(node, port)) return known;
    const made = new Descriptor(node, port);
    this.#byName.set(node.name, made);
    return made;
  }

  /** Returns a shared, frozen record that equals the record of a member that was just added. */
  share(record: SwimRecord): SwimRecord {
    const known = this.#records.get(record.name);
    const isSame = known?.node === record.node &&
      known.incarnation === record.incarnation;
    if (isSame) return known;
    this.#records.set(record.name, Object.freeze(record));
    return record;
  }
}
