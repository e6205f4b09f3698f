/** An invitation to fetch a file lasts for as long as the file is being sent. */

import assert from "node:assert/strict";
import { nonceSource } from "../../../lib/system/entropy.ts";
import { inviteToFetch } from "../../../lib/parts/pushed_files/port_client.ts";
import { FrameConn } from "../../../lib/parts/pushed_files/frame_conn.ts";
import {
  decodeRequest,
  encodeAnswer,
} from "../../../lib/parts/pushed_files/frames.ts";
import { HeldTime } from "../../tools/held_time.ts";

const QUIET_MS = 30;

for (const isSending of [true, false]) {
  Deno.test(`inviteToFetch() ${isSending ? "waits while bytes flow" : "gives up when none flow"}`, async () => {
    using time = new HeldTime();
    const sealer = { keyring: undefined, nextNonce: nonceSource() };
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const isTaken = inviteToFetch(
      { host: "127.0.0.1", port: listener.addr.port },
      { sha256: "0".repeat(64), size: 1, from: "a" },
      sealer,
      new AbortController().signal,
      { isSending: () => isSending, quietMs: QUIET_MS },
    );
    using conn = new FrameConn(await listener.accept(), sealer);
    conn.setSession(decodeRequest(await conn.read()).session);
    time.pass(isSending ? 5 * QUIET_MS : QUIET_MS);
    if (isSending) {
      await conn.write(encodeAnswer({ kind: "taken" }));
    }
    let isOver = false;
    const ended = isTaken.finally(() => isOver = true);
    await time.until("the end of the invitation", () => isOver);
    assert.equal(await ended, isSending);
  });
}
