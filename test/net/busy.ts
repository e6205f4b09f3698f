/** Long work beside packets that arrive. */

/** Keeps the processor busy, ms. */
export function work(ms: number): void {
  const endMs = performance.now() + ms;
  while (performance.now() < endMs);
}

/**
 * How many pieces of work were done at most between two packets, when one is sent with each.
 *
 * @param run does all of it, and calls `piece` with the time that each piece takes, ms
 */
export async function piecesBetweenPackets(
  run: (piece: (ms: number) => void) => Promise<unknown>,
): Promise<number> {
  const socket = Deno.listenDatagram({
    transport: "udp",
    hostname: "127.0.0.1",
    port: 0,
  });
  let since = 0;
  let most = 0;
  const receiving = (async () => {
    for await (const _ of socket) {
      most = Math.max(most, since);
      since = 0;
    }
  })();
  const sends: Promise<number>[] = [];
  await run((ms) => {
    since++;
    sends.push(socket.send(new Uint8Array(1), socket.addr));
    work(ms);
  });
  // Those that no packet has followed count, too.
  most = Math.max(most, since);
  await Promise.all(sends);
  socket.close();
  await receiving;
  return most;
}
