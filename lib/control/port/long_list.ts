/**
 * The members of a cluster as an answer, which is encoded once for all clients. To encode ten
 * thousand takes as long as others wait for an answer to a ping, so that is done in pieces.
 */

import { defined } from "../../kit/assert.ts";
import type { RpcMember } from "../protocol.ts";
import { MEMBER } from "../records.ts";
import { encode } from "../request.ts";
import { members } from "../requests.ts";
import { RpcWriter } from "../writer.ts";
import { yieldToSockets } from "../../net/turns.ts";
import { EncodedAnswer } from "./answers.ts";

/** Members of a piece. It takes some milliseconds at first, and then less than one. */
const PIECE_MEMBERS = 512;

type List = readonly RpcMember[];

type Encoded = EncodedAnswer | Promise<EncodedAnswer>;

const known = new WeakMap<List, Encoded>();

/** @param list must not change */
export function encodedMembers(list: List): Encoded {
  let answer = known.get(list);
  if (answer !== undefined) return answer;
  const type = defined(members.answer, "the answer of members");
  answer = list.length > PIECE_MEMBERS
    ? encodeInPieces(list)
    : new EncodedAnswer([encode(type, list)]);
  known.set(list, answer);
  return answer;
}

async function encodeInPieces(list: List): Promise<EncodedAnswer> {
  // The members are the last field, so the empty list is the last byte.
  const empty = encode(defined(members.answer, "the answer of members"), []);
  const head = new RpcWriter().array(list.length).finish();
  const parts = [empty.subarray(0, -1), head];
  const writer = new RpcWriter();
  for (let from = 0; from < list.length; from += PIECE_MEMBERS) {
    writer.begin();
    for (const member of list.slice(from, from + PIECE_MEMBERS)) {
      MEMBER.write(writer, member);
    }
    parts.push(writer.finish());
    await yieldToSockets();
  }
  return new EncodedAnswer(parts);
}
