/**
 * A TCP relay that delays and cuts connections during the stutter.
 *
 * It passes on each chunk of either direction in two steps. One random step may wait for about
 * the timeout, and another may end the connection. So both sides meet a delay, an end or a reset
 * at any point of any protocol, including a TLS handshake.
 *
 * This uses `node:net`, because Deno's sockets cannot send a reset.
 */

import { once } from "node:events";
import net from "node:net";
import { pause } from "../../../test/tools/until.ts";
import type { Dice } from "./dice.ts";
import type { Run } from "./run.ts";
import { TIMEOUT_MS } from "./settings.ts";

/** About the number of steps in a request over TLS. */
const STEPS = 10;

const ENDINGS: readonly ((socket: net.Socket) => void)[] = [
  (socket) => socket.destroy(),
  (socket) => socket.resetAndDestroy(),
  // The other side can still write.
  (socket) => socket.end(),
];

export interface Target {
  readonly host: string;
  readonly port: number;
}

/** Starts a relay that lasts as long as this process, and returns its port on 127.0.0.1. */
export function startRelay(
  run: Run,
  name: string,
  target: Target,
): Promise<number> {
  const dice = run.diceFor(`relay to ${name}`);
  return listen((client) => void relay(run, dice.split(), client, target));
}

/**
 * Listens on a free port of 127.0.0.1, and returns it. Unlike Deno's listeners, this one does not
 * throw if a client has reset its connection before it is accepted.
 */
export async function listen(
  onConnection: (socket: net.Socket) => void,
): Promise<number> {
  const server = net.createServer(onConnection).listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as net.AddressInfo).port;
}

async function relay(
  run: Run,
  dice: Dice,
  client: net.Socket,
  target: Target,
): Promise<void> {
  const server = net.connect(target);
  const sockets = [client, server];
  for (const socket of sockets) socket.setNoDelay().on("error", () => {});
  const [slowStep, lastStep] = [dice.below(STEPS), dice.below(3 * STEPS)];
  let steps = 0;
  let isCut = false;

  const cut = (): void => {
    if (isCut) return;
    isCut = true;
    for (const socket of sockets) {
      if (run.isStuttering) dice.pick(ENDINGS)(socket);
      else socket.end();
    }
  };
  const disturb = async (step: number): Promise<void> => {
    if (step === slowStep) await pause(TIMEOUT_MS + dice.between(-30, 10));
    if (step !== lastStep || isCut) return;
    run.count("connections that were cut");
    cut();
  };
  const forward = async (from: net.Socket, to: net.Socket): Promise<void> => {
    try {
      for await (const chunk of from) {
        const half = chunk.length >> 1;
        for (const part of [chunk.subarray(0, half), chunk.subarray(half)]) {
          if (run.isStuttering) await disturb(steps++);
          if (!isCut) to.write(part);
        }
      }
    } catch {
      // The connection was refused, reset or cut.
    }
    cut();
  };
  await Promise.all([forward(client, server), forward(server, client)]);
}
