/** `serf monitor` beyond the captured calls. */

import assert from "node:assert/strict";
import { FakeRpcPort, serf } from "../tools/command.ts";
import { FakeTarget, queryEvent } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { until } from "../tools/until.ts";

Deno.test("an interrupt ends serf monitor even if the agent has frozen", async () => {
  const target = new FakeTarget({
    backlog: ["2026/01/01 00:00:00 [INFO] here"],
  });
  await using port = new FakeRpcPort(target);
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const terminal = new FakeTerminal();
  const agent = { rpcAddress: `127.0.0.1:${listener.addr.port}` };
  const ended = serf(["monitor"], { agent, terminal });
  using client = await listener.accept();
  using real = await Deno.connect({ port: Number(port.rpcAddress.slice(10)) });
  /** Passes bytes on until the agent freezes: then it takes and gives nothing. */
  const pass = async (from: Deno.Conn, to: Deno.Conn) => {
    const buffer = new Uint8Array(65_536);
    while (true) {
      const size = await from.read(buffer).catch(() => null);
      if (size === null || terminal.stdout.includes("here")) return;
      await to.write(buffer.slice(0, size));
    }
  };
  pass(client, real);
  pass(real, client);
  await until("it shows the log", () => terminal.stdout.includes("here"));
  terminal.interrupt();
  assert.equal((await ended).code, 0);
});

Deno.test("serf monitor survives an interrupt from its first line on", async () => {
  const agent = new FakeTarget({ backlog: ["[INFO] first"] });
  const listenings: boolean[] = [];
  const terminal = new class extends FakeTerminal {
    override out(text: string): void {
      listenings.push(this.isListening);
      super.out(text);
    }
  }();
  const ended = serf(["monitor"], { agent, terminal });
  await until("the line", () => listenings.length > 0 && terminal.isListening);
  terminal.interrupt();
  assert.equal((await ended).code, 0);
  assert.equal(listenings[0], true);
});

Deno.test("serf monitor shows a query with all its fields", async () => {
  const agent = new FakeTarget();
  const terminal = new FakeTerminal();
  const ended = serf(["monitor"], { agent, terminal });
  await until("the monitor listens", () => agent.monitorCount > 0);
  agent.emit(queryEvent({ ltime: 200n, payload: Uint8Array.of(0x76) }));
  await until("the event", () => terminal.stdout.includes("Payload"));
  terminal.interrupt();
  assert.equal((await ended).code, 0);
  assert.ok(terminal.stdout.endsWith(
    'Event Info:\n\tEvent: "query"\n\tID: 1\n\tLTime: 0xc8\n' +
      '\tName: "load"\n\tPayload: []byte{0x76}\n',
  ));
});
