/**
 * What somebody can have root do who has taken over an agent of the user `serf`: what the
 * list allows, on files that he cannot write, and other servers for HAProxy and nginx.
 */

import assert from "node:assert/strict";
import { runAsRoot } from "../../lib/parts/plugins/programs/as_root.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import {
  lacksRootSide,
  NOBODY,
  RootSide,
} from "../parts/plugins/programs/root_side.ts";
import { lacks } from "../tools/programs.ts";
import { until } from "../tools/until.ts";

/** A file that only root may read. */
const SECRET = "first-word of the second line\n";

/** A directory of root's, and one of the agent's beside it. */
class Folders implements Disposable {
  readonly #top = Deno.makeTempDirSync({ prefix: "serf_root_files_" });
  readonly root = `${this.#top}/root`;
  readonly agent = `${this.#top}/agent`;
  readonly secret = `${this.root}/secret`;

  constructor() {
    Deno.chmodSync(this.#top, 0o755);
    Deno.mkdirSync(this.root, { mode: 0o755 });
    Deno.mkdirSync(this.agent);
    Deno.chownSync(this.agent, NOBODY, null);
    Deno.writeTextFileSync(this.secret, SECRET, { mode: 0o600 });
  }

  /** Writes a file as the agent. */
  write(name: string, text: string): string {
    const path = `${this.agent}/${name}`;
    Deno.writeTextFileSync(path, text);
    Deno.chownSync(path, NOBODY, null);
    return path;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#top, { recursive: true });
  }
}

Deno.test("root obeys no list that others can write", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  root.allow(["id"]);
  assert.match((await runAsRoot(["id"])).output, /^uid=0/);
  // As an editor of another system saves it.
  Deno.writeTextFileSync(root.list, "true\r\nid \r\n");
  assert.match((await runAsRoot(["id"])).output, /^uid=0/);
  assert.equal((await runAsRoot(["id", "-u"])).code, undefined);
  const isRefused = async () => {
    const { code, output } = await runAsRoot(["id"]);
    assert.equal(code, undefined);
    assert.match(output, /commands must belong to root, with its folder/);
  };
  Deno.chmodSync(root.list, 0o664);
  await isRefused();
  Deno.chmodSync(root.list, 0o644);
  Deno.chownSync(root.list, NOBODY, null);
  await isRefused();
  Deno.chownSync(root.list, 0, null);
  Deno.chmodSync(root.folder, 0o757);
  await isRefused();
});

Deno.test("root uses no file that the agent could have written", {
  ignore: lacksRootSide() || lacks("haproxy"),
}, async () => {
  await using root = await RootSide.start();
  using folders = new Folders();
  const marker = `${folders.root}/marker`;
  const script = folders.write("marker.lua", `io.open("${marker}", "w")`);
  const own = folders.write("own.cfg", `global\n    lua-load ${script}\n`);
  const link = `${folders.agent}/link.cfg`;
  Deno.symlinkSync(folders.secret, link);
  // Root has made this one, but the agent can replace it.
  const replaceable = `${folders.agent}/replaceable.cfg`;
  Deno.writeTextFileSync(replaceable, "global\n");
  // The directory of a link counts, too.
  const outside = `${folders.root}/outside.cfg`;
  Deno.symlinkSync(replaceable, outside);
  // So does each link on the way to a file of root's.
  const detour = `${folders.root}/detour`;
  Deno.symlinkSync("../agent/back", detour);
  Deno.symlinkSync(folders.root, `${folders.agent}/back`);
  Deno.writeTextFileSync(`${folders.root}/good.cfg`, "global\n");
  const paths = [own, link, replaceable, outside, `${detour}/good.cfg`];
  for (const path of paths) {
    const command = ["haproxy", "-c", "-f", path];
    root.allow(command);
    const { code, output } = await runAsRoot(command);
    assert.equal(code, undefined);
    assert.equal(
      output.split(". ")[0],
      `Root does not use ${path}, because the user nobody could have written it`,
    );
  }
  assert.throws(() => Deno.statSync(marker), Deno.errors.NotFound);
});

Deno.test("root trusts nothing that the agent owns, in whatever word", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  using folders = new Folders();
  const own = folders.write("own", "of the agent\n");
  const roots = `${folders.agent}/roots`;
  Deno.writeTextFileSync(roots, "of root\n");
  // The agent can undo this at any time.
  for (const path of [own, folders.agent]) Deno.chmodSync(path, 0o555);
  // The agent cannot see where this link leads.
  const hidden = `${folders.root}/hidden`;
  Deno.mkdirSync(hidden, { mode: 0o700 });
  Deno.symlinkSync(own, `${hidden}/link`);
  const loop = `${folders.root}/loop`;
  Deno.symlinkSync(loop, loop);
  const sticky = `${folders.root}/sticky`;
  Deno.mkdirSync(sticky);
  Deno.chmodSync(sticky, 0o1777);
  Deno.writeTextFileSync(`${sticky}/roots`, "of root\n");
  Deno.writeTextFileSync(`${sticky}/own`, "", { mode: 0o444 });
  Deno.chownSync(`${sticky}/own`, NOBODY, null);
  const refused = [
    ["cat", own],
    ["cat", roots],
    ["cat", `${hidden}/link`],
    ["cat", `${hidden}/../../agent/own`],
    ["cat", loop],
    ["cat", `${sticky}/own`],
    ["cat", `${sticky}/not-yet`],
    ["dd", `if=${own}`],
    ["grep", `-f${own}`],
    ["echo", `--files=${folders.secret},${own}`],
  ];
  for (const command of refused) {
    root.allow(command);
    const { code, output } = await runAsRoot(command);
    assert.equal(code, undefined, command.join(" "));
    assert.match(output, /^Root does not use /);
  }
  const allowed = [
    ["cat", `${sticky}/roots`],
    ["dd", `if=${folders.secret}`, "of=/dev/null"],
    ["echo", "http://127.0.0.1:9090/-/reload"],
  ];
  for (const command of allowed) {
    root.allow(command);
    assert.equal((await runAsRoot(command)).code, 0, command.join(" "));
  }
});

function writeAsRoot(check: readonly string[], text: string) {
  const content = utf8Bytes(text);
  return runAsRoot(["write-file", `${content.length}`, "644", ...check], {
    content,
  });
}

const HAPROXY = `global
    stats timeout 30s
backend web
    balance leastconn
    server a 10.0.0.1:80
backend other
    balance source
`;

Deno.test("root changes only servers in a file", {
  ignore: lacksRootSide(),
}, async (t) => {
  await using root = await RootSide.start();
  using folders = new Folders();
  const file = `${folders.root}/haproxy.cfg`;
  const check = ["test", "-s", `${folders.root}/.haproxy.cfg.serf.new`];
  const write = (text: string) => writeAsRoot(check, text);
  const present = () => Deno.readTextFileSync(file);
  Deno.writeTextFileSync(file, HAPROXY);
  Deno.chmodSync(file, 0o640);

  await t.step("only if it has allowed that", async () => {
    assert.deepEqual(await write("# b\n"), { code: undefined, output: "" });
  });
  root.allow(check);

  const servers = HAPROXY.replace(
    /^ +server a.*/m,
    "    # BEGIN serf web\n" +
      "    server b [2001:db8::1]:80 weight 5 check sni str(www.example.com)\n" +
      "    # END serf web",
  );
  await t.step("servers and comments", async () => {
    assert.deepEqual(await write(servers), { code: 0, output: "" });
    assert.equal(present(), servers);
    assert.equal((Deno.statSync(file).mode ?? 0) & 0o777, 0o640);
    const ofNginx = "server 10.0.0.1:80 weight=2; # web1\n";
    assert.equal((await write(servers + ofNginx)).code, 0);
    assert.equal((await write(servers)).code, 0);
  });

  const refused: Readonly<Record<string, string>> = {
    "a program": servers.replace("global\n", "global\n lua-load /tmp/x.lua\n"),
    "a line that is gone": servers.replace("    balance source\n", ""),
    "lines in another order": servers
      .replace("    balance source\n", "    balance leastconn\n")
      .replace("    balance leastconn\n", "    balance source\n"),
    "a second directive": `${servers}server a; include /etc/shadow;\n`,
    "a directive behind a #": `${servers}server unix:/run/a#; keepalive 7;\n`,
    "a directive behind a # in an option":
      `${servers}server 10.0.0.1:80 down#; keepalive 7;\n`,
    "a socket": `${servers}server unix:/run/a;\n`,
    "a socket of HAProxy": `${servers}server a /run/a\n`,
    "a quote in a comment": `${servers}# "; keepalive 7;\n`,
    "a block": `${servers}server a {}\n`,
    "an open quote": `${servers}server "a\n`,
    "an escape": `${servers}server a \\\n`,
    "a word that begins like server": `${servers}server-state-file /tmp/x\n`,
    "a zero byte": `${servers}\0\ninclude /etc/shadow;\n`,
    "a carriage return": `${servers}server a;\rinclude /etc/shadow;\n`,
    "bytes that are no text": `${servers}\x80include /etc/shadow;\n`,
    "an end without a line": `${servers}include /etc/shadow;`,
  };
  for (const [name, text] of Object.entries(refused)) {
    await t.step(`not ${name}`, async () => {
      const { code, output } = await write(text);
      assert.equal(code, undefined);
      assert.match(output, /^Root changes only servers in /);
      assert.equal(present(), servers);
    });
  }

  await t.step("other options only from the list or the file", async () => {
    const withOptions = (options: string, name = "c") =>
      `${servers}    server ${name} 10.0.0.3:443 weight 1 ${options} # web3\n`;
    const secure = `ssl verify none crt ${folders.secret}`;
    for (const options of [secure, "check crt key.pem", "sni str(a),map(b)"]) {
      const { code, output } = await write(withOptions(options));
      assert.equal(code, undefined);
      assert.ok(output.endsWith(` has 'server-args ${options}'`), output);
    }
    // As an earlier release has written it.
    Deno.writeTextFileSync(file, withOptions(secure));
    assert.equal((await write(withOptions(secure, "d"))).code, 0);
    assert.equal((await write(withOptions(`${secure}2`))).code, undefined);
    assert.equal((await write(servers)).code, 0);
    await root.allowFor({
      use: "haproxy",
      backend: "web",
      server_args: secure,
    });
    assert.equal((await write(withOptions(secure))).code, 0);
    assert.equal((await write(servers)).code, 0);
  });

  await t.step("not too much", async () => {
    const { code, output } = await write("#\n".repeat(9_000_000));
    assert.equal(code, undefined);
    assert.match(output, /larger than 16777216 bytes$/);
  });

  await t.step("not what the check refuses", async () => {
    assert.equal((await write("")).code, undefined);
    const failing = ["test", "-d", check[2] as string];
    root.allow(failing);
    const next = `${servers}# more\n`;
    assert.equal((await writeAsRoot(failing, next)).code, 1);
    assert.equal(present(), servers);
  });

  await t.step("anything, if root says so", async () => {
    root.allow(["any-content", "test", "-f", check[2] as string]);
    const any = ["test", "-f", check[2] as string];
    assert.deepEqual(
      await writeAsRoot(any, "all is new\n"),
      { code: 0, output: "" },
    );
    assert.equal(present(), "all is new\n");
  });

  await t.step("and keeps the old file elsewhere", async () => {
    const names = () =>
      [...Deno.readDirSync(folders.root)].map(({ name }) => name);
    // The script removes its directory after it has answered.
    await until("the script has ended", () => names().length <= 2);
    assert.deepEqual(names().sort(), ["haproxy.cfg", "secret"]);
    const kept = `${root.copies}${folders.root}/haproxy.cfg`;
    assert.equal(Deno.readTextFileSync(kept), servers);
  });
});

Deno.test("root writes into no directory of the agent's", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  using folders = new Folders();
  const check = ["test", "-s", `${folders.agent}/.web.serf.new`];
  root.allow(check);
  const { code, output } = await writeAsRoot(check, "server a;\n");
  assert.equal(code, undefined);
  assert.match(output, /the user nobody could have written it\. /);
  assert.deepEqual([...Deno.readDirSync(folders.agent)], []);
});

Deno.test(
  "root takes no lines from a file of the agent's, and a review names what is left to do",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    using folders = new Folders();
    const review = async () => {
      const { code, stdout, stderr } = await root.review();
      assert.equal(code, stdout === "" ? 0 : 1, stderr);
      return stdout;
    };
    assert.equal(await review(), "");
    const file = `${folders.root}/haproxy.cfg`;
    const text = "backend web\n  # BEGIN serf web\n" +
      "  server a 10.0.0.1:443 weight 1 ssl ca-file /etc/ca.pem\n  # END serf web\n";
    Deno.writeTextFileSync(file, text);
    Deno.chownSync(file, NOBODY, null);
    const check = ["test", "-s", `${folders.root}/.haproxy.cfg.serf.new`];
    root.allow(check);
    const { code, output } = await writeAsRoot(check, text);
    assert.equal(code, undefined);
    assert.ok(output.includes(`chown -h root: ${file} `), output);
    assert.equal((await runAsRoot(check)).output, output);
    const line = "server-args ssl ca-file /etc/ca.pem";
    assert.equal(
      await review(),
      `${output}\nIf the servers in ${file} should have these options, add to ${root.list}: ${line}\n`,
    );
    Deno.chownSync(file, 0, null);
    root.allow([line]);
    assert.equal(await review(), "");
    assert.equal((await writeAsRoot(check, text)).code, 0);
  },
);
