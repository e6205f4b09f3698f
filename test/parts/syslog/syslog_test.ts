import assert from "node:assert/strict";
import { openSyslog, syslogLine } from "../../../lib/parts/syslog/syslog.ts";
import type { LogLevel } from "../../../lib/kit/log.ts";
import { tempFolder } from "../../tools/folder.ts";

type UnixDatagramOptions = Deno.UnixListenOptions & { transport: "unixpacket" };

const now = () => new Date(2026, 10, 3, 4, 5, 6);

/** Runs a log daemon for the test. */
async function withDaemon(
  use: (path: string, next: () => Promise<string>) => Promise<void>,
): Promise<void> {
  using folder = tempFolder();
  const path = folder.at("log");
  const daemon = Deno.listenDatagram({ transport: "unixpacket", path });
  const next = async () => {
    const [bytes] = await daemon.receive(new Uint8Array(65_536));
    return new TextDecoder().decode(bytes);
  };
  try {
    await use(path, next);
  } finally {
    daemon.close();
  }
}

Deno.test("syslogLine() has priority, time and process", () => {
  assert.equal(
    syslogLine({ priority: 134, at: now(), pid: 7, text: "agent: hello" }),
    "<134>Nov  3 04:05:06 serf[7]: agent: hello\n",
  );
});

Deno.test("Syslog sends the lines of each level with its severity", async () => {
  await withDaemon(async (path, next) => {
    const syslog = await openSyslog({
      facility: "local3",
      now,
      onDropped: () => {},
      paths: ["/nonexistent/log", path],
    });
    assert.equal(await next(), "", "the question whether it listens");
    const severities: readonly (readonly [LogLevel, number])[] = [
      ["DEBUG", 7],
      ["INFO", 5],
      ["WARN", 4],
      ["ERR", 3],
    ];
    for (const [level, severity] of severities) {
      syslog.write(level, `serf: ${level}`);
      assert.equal(
        await next(),
        `<${
          19 * 8 + severity
        }>Nov  3 04:05:06 serf[${Deno.pid}]: serf: ${level}\n`,
      );
    }
    syslog[Symbol.dispose]();
  });
});

/** The length with which a very long line arrives. */
async function lengthOfLongLine(): Promise<number> {
  let length = 0;
  await withDaemon(async (path, next) => {
    using syslog = await openSyslog({
      facility: "USER",
      onDropped: () => assert.fail("the line was dropped"),
      paths: [path],
    });
    await next();
    await syslog.write("INFO", "x".repeat(20_000));
    length = (await next()).length;
  });
  return length;
}

/** Whether this system sends a Unix datagram of this size. */
async function canSend(byteCount: number): Promise<boolean> {
  using folder = tempFolder();
  const address = { transport: "unixpacket", path: folder.at("log") } as const;
  const socket = Deno.listenDatagram(address);
  return await socket.send(new Uint8Array(byteCount), address)
    .then(() => true, () => false).finally(() => socket.close());
}

Deno.test("Syslog cuts a long line", async () => {
  assert.equal(await lengthOfLongLine(), await canSend(8_192) ? 8_192 : 2_048);
});

Deno.test("Syslog cuts a line again if the system refuses its size, as macOS does", async () => {
  const { listenDatagram } = Deno;
  Deno.listenDatagram = (options) => {
    const socket = listenDatagram(options as UnixDatagramOptions);
    const send = socket.send.bind(socket);
    const tooLong = Object.assign(new Error("too long"), { code: "EMSGSIZE" });
    socket.send = (bytes, to) =>
      bytes.length > 2_048 ? Promise.reject(tooLong) : send(bytes, to);
    return socket;
  };
  try {
    assert.equal(await lengthOfLongLine(), 2_048);
  } finally {
    Deno.listenDatagram = listenDatagram;
  }
});

Deno.test("Syslog drops lines if the daemon does not read or is gone", async () => {
  await withDaemon(async (path) => {
    let dropped = 0;
    const syslog = await openSyslog({
      facility: "USER",
      now,
      onDropped: () => dropped++,
      paths: [path],
    });
    for (let i = 0; i < 5_000; i++) syslog.write("INFO", `line ${i}`);
    assert.ok(dropped >= 5_000 - 1_024 - 512, `${dropped}`);
    syslog[Symbol.dispose]();
  });
});

Deno.test("openSyslog() fails without a daemon or with an unknown facility", async () => {
  const onDropped = () => {};
  await assert.rejects(
    openSyslog({ facility: "LOCAL0", now, onDropped, paths: [] }),
    { message: "Unix syslog delivery error" },
  );
  await assert.rejects(
    openSyslog({ facility: "LOCAL9", now, onDropped }),
    { message: "invalid syslog facility: LOCAL9" },
  );
});
