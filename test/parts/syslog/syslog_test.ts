import assert from "node:assert/strict";
import { Syslog, syslogLine } from "../../../lib/parts/syslog/syslog.ts";
import type { LogLevel } from "../../../lib/kit/log.ts";
import { tempFolder } from "../../tools/folder.ts";

const IS_MAC = Deno.build.os === "darwin";

const now = () => new Date(2026, 10, 3, 4, 5, 6);

function openAt(
  path: string,
  onDropped: () => void = () => assert.fail("a line was dropped"),
): Syslog {
  return new Syslog({ facility: "USER", onDropped, paths: [path] });
}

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
    const syslog = new Syslog({
      facility: "local3",
      now,
      onDropped: () => {},
      paths: ["/nonexistent/log", path],
    });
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
    await syslog.close();
  });
});

Deno.test("Syslog cuts a long line", async () => {
  await withDaemon(async (path, next) => {
    const syslog = openAt(path);
    syslog.write("INFO", "x".repeat(20_000));
    assert.equal((await next()).length, IS_MAC ? 2_048 : 8_192);
    await syslog.close();
  });
});

Deno.test("Syslog delivers a burst in order", async () => {
  await withDaemon(async (path, next) => {
    const syslog = openAt(path);
    for (let i = 0; i < 600; i++) syslog.write("INFO", `line ${i}`);
    for (let i = 0; i < 600; i++) assert.ok((await next()).endsWith(` ${i}\n`));
    await syslog.close();
  });
});

Deno.test("Syslog counts the lines that a hanging daemon does not take", async () => {
  await withDaemon(async (path) => {
    let dropped = 0;
    const syslog = openAt(path, () => dropped++);
    for (let i = 0; i < 5_000; i++) syslog.write("INFO", "x".repeat(1_000));
    const beforeClose = dropped;
    assert.ok(beforeClose > 3_000 && beforeClose < 4_000, `${dropped}`);
    await syslog.close();
    assert.ok(dropped > beforeClose + 900, `${dropped}`);
  });
});

Deno.test("Syslog keeps its lines while the daemon restarts", async () => {
  using folder = tempFolder();
  const address = { transport: "unixpacket", path: folder.at("log") } as const;
  const first = Deno.listenDatagram(address);
  const syslog = openAt(address.path);
  first.close();
  await Deno.remove(address.path).catch(() => {});
  syslog.write("INFO", "meanwhile");
  const second = Deno.listenDatagram(address);
  const [bytes] = await second.receive();
  assert.match(new TextDecoder().decode(bytes), /meanwhile\n$/);
  await syslog.close();
  second.close();
});

Deno.test("Syslog reaches a daemon that listens for streams, and reconnects", async () => {
  using folder = tempFolder();
  const path = folder.at("log");
  using listener = Deno.listen({ transport: "unix", path });
  if (IS_MAC) return assert.throws(() => openAt(path), /delivery error/);
  const syslog = openAt(path);
  (await listener.accept()).close();
  for (let i = 0; i < 2_000; i++) syslog.write("INFO", `line ${i}`);
  let text = "";
  for await (const bytes of (await listener.accept()).readable) {
    text += new TextDecoder().decode(bytes);
    if (text.endsWith(" 1999\n")) break;
  }
  assert.equal(text.match(/^<13>.*: line \d+$/gm)?.length, 2_000);
  await syslog.close();
});

Deno.test("Syslog fails without a daemon or with an unknown facility", () => {
  assert.throws(() => openAt("/nonexistent/log"), {
    message: "Unix syslog delivery error",
  });
  assert.throws(
    () => new Syslog({ facility: "LOCAL9", onDropped() {}, paths: [] }),
    { message: "invalid syslog facility: LOCAL9" },
  );
});
