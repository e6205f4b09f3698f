/**
 * Untidy configurations beside a real HAProxy. The method: a server that the plug-in adds must
 * have the limit `maxconn` that HAProxy gives it when it reads the same files itself.
 */

import assert from "node:assert/strict";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import type { HaproxyBench } from "./bench.ts";
import { entryFor, serving, testWithHaproxy } from "./setup.ts";

const TIMEOUTS = "mode http\n timeout connect 1m\n timeout client 1m\n" +
  " timeout server 1m\n";

/** What replaces the heading of the backend, and the limit that follows from it. */
const UNTIDY: Readonly<Record<string, readonly [string, string]>> = {
  "from, over three levels": [
    `defaults base\n ${TIMEOUTS} default-server maxconn 7 weight 9
defaults http from base\n retries 3
defaults other\n ${TIMEOUTS} default-server maxconn 1
defaults from http
backend web`,
    "7",
  ],
  "quotes, comments and line ends": [
    `defaults 'base'#first\r\n ${TIMEOUTS}\t"default-server" max"conn" '\x38'#9\r
peers mesh\n default-server maxconn 1
\tbackend "w\\x65b" from base # from other`,
    "8",
  ],
  "conditions": [
    `backend web
.if version_before(1.5) || !defined(MALLOC_PERTURB_)
  default-server maxconn 1
  .if feature(NO_SUCH)
  .else
    default-server maxconn 2
  .endif
.elif version_atleast(2.4) && (streq("$MALLOC_PERTURB_",165) || 0) # this one
  default-server maxconn 3
.else
  default-server maxconn 4
.endif`,
    "3",
  ],
  "a backend in each branch": [
    `.if "$NOT_SET"\nbackend web\n default-server maxconn 1
.else\nbackend web\n default-server maxconn 2\n.endif`,
    "2",
  ],
  "variables": [
    `global\n setenv ARGS "inter 1s maxconn 1"\n presetenv NAME web
backend "$NAME"
 default-server "\${ARGS[*]}" maxconn "\${NOT_SET-4}\${MALLOC_PERTURB_}"`,
    "4165",
  ],
  "arguments that only the file takes": [
    `defaults base\n ${TIMEOUTS} default-server ssl verify none non-stick maxconn 5
defaults plain from base\n default-server no-ssl max-reuse 100 init-addr none
defaults from plain
backend web`,
    "5",
  ],
};

for (const [name, [text, limit]] of Object.entries(UNTIDY)) {
  testWithHaproxy(`added servers follow ${name}`, async (haproxy) => {
    haproxy.edit("\nbackend web", `\n${text.replaceAll("$", "$$$$")}`);
    await haproxy.reload();
    await expectLimit(haproxy, entryFor(haproxy), limit);
  });
}

for (const by of ["the option", "the process"]) {
  testWithHaproxy(`other files are found by ${by}`, async (haproxy) => {
    const file = await splitFiles(haproxy, { isRelative: by === "the option" });
    const more = by === "the option" &&
      { haproxy: ["haproxy", "-f", haproxy.file] };
    await expectLimit(haproxy, entryFor(haproxy, { file, ...more }), "6");
  });
}

testWithHaproxy(
  "the option may name the backend's file too",
  async (haproxy) => {
    const file = await splitFiles(haproxy, { isRelative: true });
    const program = ["haproxy", "-f", haproxy.file, "-f", file];
    await expectLimit(
      haproxy,
      entryFor(haproxy, { file, haproxy: program }),
      "6",
    );
  },
);

testWithHaproxy(
  "what is not understood is in the status, and members are served",
  async (haproxy) => {
    const file = await splitFiles(haproxy, { isRelative: true });
    const a = serving(haproxy, "a");
    await using plugin = await PluginBench.start(entryFor(haproxy, { file }), [
      a(),
    ]);
    assert.equal(
      await plugin.failure(),
      'Added servers may lack what "default-server" says: ' +
        'HAProxy also reads haproxy.cfg, which the option "haproxy" lacks',
    );
    assert.equal(plugin.status.in_step, false);
    assert.equal(await haproxy.get(), "a");
    // A drain does not wait for the doubt to end.
    plugin.set([a({ drain: "yes" }), serving(haproxy, "b")()]);
    await until(
      "the drain",
      async () => await plugin.lag(["a"], true) === undefined,
    );
    // HAProxy reports no cookie, so the doubt does not make the backend sticky.
    assert.match(await haproxy.states(), /^a:DRAIN/);
    // With defaults of its own, the file inherits nothing.
    const text = await Deno.readTextFile(file);
    await Deno.writeTextFile(file, `defaults\n ${TIMEOUTS}${text}`);
    await plugin.inStep();
  },
);

testWithHaproxy(
  "a server that was added without the inherited TLS is replaced",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    await haproxy.ask(
      `add server web/a 127.0.0.1:${a().service.port} pool-purge-delay 5s;` +
        "set server web/a state ready",
    );
    const entry = entryFor(haproxy, { server_args: "" });
    await using plugin = await PluginBench.start(entry, [a()]);
    await plugin.inStep();
    assert.equal(await haproxy.states(), "a:1:no a:MAINT");
  },
  ["default-server ssl verify none"],
);

testWithHaproxy(
  "the port of a check stays if it comes from a file that cannot be read",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const port = haproxy.serve("health");
    haproxy.edit("defaults\n", `defaults\n    default-server port ${port}\n`);
    const file = await splitFiles(haproxy, { isRelative: true });
    const entry = entryFor(haproxy, { file, slots: 2 });
    await using plugin = await PluginBench.start(entry, [a()]);
    await until(
      "the slots",
      () => /server .*2 /.test(Deno.readTextFileSync(file)),
    );
    await haproxy.reload();
    await plugin.inStep();
    const ports = await haproxy.ask("show servers state");
    assert.equal(ports.split(` ${port} - `).length - 1, 2, ports);
  },
);

/** Moves the frontend and the backend into a file of a second directory, and returns its path. */
async function splitFiles(
  haproxy: HaproxyBench,
  { isRelative }: { readonly isRelative: boolean },
): Promise<string> {
  await haproxy.stop();
  const text = await Deno.readTextFile(haproxy.file);
  const at = text.indexOf("frontend all");
  const file = `${haproxy.folder}/conf.d/web.cfg`;
  await Deno.mkdir(`${haproxy.folder}/conf.d`);
  await Deno.writeTextFile(file, text.slice(at));
  await Deno.writeTextFile(
    haproxy.file,
    `${text.slice(0, at)}    default-server maxconn 6\n`,
  );
  const folder = isRelative ? "" : `${haproxy.folder}/`;
  await haproxy.run([`${folder}haproxy.cfg`, `${folder}conf.d`]);
  return file;
}

async function expectLimit(
  haproxy: HaproxyBench,
  entry: ReturnType<typeof entryFor>,
  limit: string,
): Promise<void> {
  const a = serving(haproxy, "a");
  {
    await using plugin = await PluginBench.start(entry, [a()]);
    await plugin.inStep();
    assert.doesNotMatch(plugin.log.join("\n"), /^(WARN|ERR)/m);
  }
  for (const source of ["added", "read from the file"]) {
    assert.deepEqual(await haproxy.column("slim"), { a: limit }, source);
    assert.deepEqual(await haproxy.column("weight"), { a: "1" }, source);
    assert.equal(await haproxy.get(), "a");
    if (source === "added") await haproxy.reload();
  }
}
