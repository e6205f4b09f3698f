/** Decides what imitated members do with the gossip that they get from real agents. */

import type { Message } from "../../../lib/wire/messages.ts";
import {
  decodeSerfMessage,
  QueryFlag,
} from "../../../lib/wire/serf_messages.ts";

/**
 * Whether the imitated members pass a message on to the other real agents.
 *
 * An agent gossips to a few random members, which are hardly ever real in a large cluster. Each copy
 * is passed on, so another agent gets about as many copies as it would from real members. The agents
 * drop duplicates, so no message circles.
 *
 * @param isImitated whether a name is that of an imitated member, whose updates reach all agents anyway
 */
export function isPassedOn(
  message: Message,
  isImitated: (name: string) => boolean,
): boolean {
  switch (message.kind) {
    case "alive":
      return !isImitated(message.node.name);
    case "suspect":
    case "dead":
      return !isImitated(message.node);
    case "user":
      return isSerfGossip(message.body, isImitated);
    default:
      return false;
  }
}

function isSerfGossip(
  body: Uint8Array,
  isImitated: (name: string) => boolean,
): boolean {
  const message = decodeSerfMessage(body);
  switch (message.kind) {
    case "join":
    case "leave":
      return !isImitated(message.node);
    case "query":
      return (message.flags & QueryFlag.noBroadcast) === 0;
    case "userEvent":
      return true;
    default:
      return false;
  }
}
