/** Refusals of `serf-root` that no other refusal of it makes up for. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { utf8Bytes, utf8Text } from "../../../../lib/kit/bytes.ts";
import {
  ROOT_SOCKET,
  runAsRoot,
  writeAsRoot,
} from "../../../../lib/parts/plugins/programs/as_root.ts";
import { writeAll } from "../../../../lib/system/io.ts";
import { until } from "../../../tools/until.ts";
import { lacksRootSide, NOBODY, RootSide } from "./root_side.ts";

const SCRIPT = fileURLToPath(
  new URL("../../../../packaging/root/serf-root", import.meta.url),
);
const COMMENT = utf8Bytes("# new\n");

function folderOfAgent(root: RootSide): string {
  const folder = `${root.folder}/agent`;
  Deno.mkdirSync(folder, { mode: 0o755 });
  Deno.chownSync(folder, NOBODY, null);
  return folder;
}

/** Whether root replaces the line `before` with `after`, in a file without `any-content`. */
async function acceptsChange(
  root: RootSide,
  name: string,
  before: string,
  after: string,
): Promise<boolean> {
  const check = ["test", "-s", `${root.folder}/.${name}.serf.new`];
  root.allow(check);
  Deno.writeTextFileSync(`${root.folder}/${name}`, `${before}\n`);
  const { code, output } = await writeAsRoot(check, utf8Bytes(`${after}\n`));
  if (code !== 0) assert.match(output, /^Root (changes|adds|does not give) /);
  return code === 0;
}

Deno.test("root runs no line of the list that is a setting", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  for (const setting of ["any-content", "server-args", "haproxy-pid-file"]) {
    const line = [setting, "true"];
    root.allow(line);
    assert.deepEqual(await runAsRoot(line), { code: undefined, output: "" });
  }
});

Deno.test("root obeys no list that the agent could replace", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const target = `${folderOfAgent(root)}/commands`;
  Deno.writeTextFileSync(target, "true\n", { mode: 0o644 });
  Deno.symlinkSync(target, root.list);
  const { code, output } = await runAsRoot(["true"]);
  assert.equal(code, undefined);
  assert.match(output, /commands must belong to root/);
});

Deno.test("root writes only to a regular file that the check names", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const link = `${root.folder}/app`;
  Deno.writeTextFileSync(`${root.folder}/target`, "# old\n");
  Deno.symlinkSync("target", link);
  const ofLink = ["test", "-s", `${root.folder}/.app.serf.new`];
  for (const check of [ofLink, ["true"]]) {
    root.allow(check);
    const { code, output } = await writeAsRoot(check, COMMENT);
    assert.equal(code, undefined);
    assert.match(output, /does not name a regular file/);
  }
  assert.equal(Deno.readTextFileSync(link), "# old\n");
});

Deno.test("root uses no file that all users may write", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const file = `${root.folder}/open`;
  Deno.writeTextFileSync(file, "");
  Deno.chmodSync(file, 0o666);
  root.allow(["cat", file]);
  assert.match((await runAsRoot(["cat", file])).output, /^Root does not use /);
});

Deno.test(
  "root runs no program that its PATH finds in a folder of the agent's",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const folder = folderOfAgent(root);
    Deno.writeTextFileSync(`${folder}/reload-app`, "#!/bin/sh\n", {
      mode: 0o755,
    });
    root.allow(["reload-app"]);
    const { stdout } = await new Deno.Command("sh", {
      args: ["-c", 'echo reload-app | "$@"', "sh", SCRIPT, root.list, "nobody"],
      env: { PATH: `${Deno.env.get("PATH")}:${folder}` },
    }).output();
    assert.match(utf8Text(stdout), /^Root does not use .*\n\nexit refused\n$/);
  },
);

Deno.test(
  "root takes further files only from an HAProxy of root's with plain paths",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const at = (name: string) => `${root.folder}/${name}`;
    for (const name of ["web.cfg", "more.cfg"]) {
      Deno.writeTextFileSync(at(name), "");
    }
    // This check only prints its arguments.
    Deno.writeTextFileSync(at("haproxy-check"), '#!/bin/sh\necho "$@"\n', {
      mode: 0o755,
    });
    const check = [at("haproxy-check"), "-f", at(".web.cfg.serf.new")];
    root.allow(check, ["haproxy-pid-file", at("pid")]);
    for (const name of ["haproxy", "other"]) {
      Deno.symlinkSync(
        "/bin/sh",
        at(name),
      );
    }

    /** Whether the check gets the second file of a shell that waits under this name. */
    async function isTaken(name: string, uid: number, second: string) {
      const running = new Deno.Command(at(name), {
        args: ["-c", "read line", "-f", at("web.cfg"), "-f", second],
        stdin: "piped",
        uid,
      }).spawn();
      try {
        await until(
          "the process",
          () => Deno.readTextFileSync(`/proc/${running.pid}/cmdline`) !== "",
        );
        Deno.writeTextFileSync(at("pid"), `${running.pid}\n`);
        const { code, output } = await writeAsRoot(check, COMMENT);
        assert.equal(code, 0, output);
        return output.includes("more.cfg");
      } finally {
        await running.stdin.close();
        await running.status;
        await root.untilRequests(0);
      }
    }

    assert.equal(await isTaken("haproxy", 0, at("more.cfg")), true);
    assert.equal(await isTaken("haproxy", NOBODY, at("more.cfg")), false);
    assert.equal(await isTaken("other", 0, at("more.cfg")), false);
    assert.equal(await isTaken("haproxy", 0, at("no more.cfg")), false);
  },
);

Deno.test(
  "root does not even check what a killed agent has sent in part",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const marker = `${root.folder}/checked`;
    const check = ["touch", marker, `${root.folder}/.app.serf.new`];
    root.allow(check);
    const conn = await Deno.connect({ transport: "unix", ...ROOT_SOCKET });
    await writeAll(
      conn,
      utf8Bytes(`write-file 100 644 ${check.join(" ")}\n# half`),
    );
    await root.untilRequests(1);
    conn.close();
    await root.untilRequests(0);
    assert.throws(() => Deno.statSync(marker), Deno.errors.NotFound);
  },
);

Deno.test(
  "root adds no server with a value or an option outside of its forms",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const ofHaproxy = "server a 10.0.0.1:80";
    const ofNginx = "server 10.0.0.1:80";
    for (
      const line of [
        "server $a 10.0.0.1:80",
        "server a b 10.0.0.1:80",
        "server a example.com:80",
        "server a [$a]:80",
        "server a 10.0.0.1:$a",
        `${ofHaproxy} id $a`,
        `${ofHaproxy} weight $a`,
        `${ofHaproxy} inter 1$a`,
        `${ofHaproxy} no-ssl`,
        `${ofHaproxy} crt 1`,
        `${ofHaproxy} verify $a`,
        `${ofHaproxy} observe $a`,
        `${ofHaproxy} sni req.hdr(host)`,
        `${ofHaproxy} alpn $a`,
        `${ofHaproxy} # "`,
        `${ofNginx} resolve;`,
        `${ofNginx} route=1;`,
        `${ofNginx}; keepalive 7;`,
        ofNginx,
      ]
    ) assert.equal(await acceptsChange(root, "app", "", line), false, line);
    for (const line of [ofHaproxy, `${ofNginx};`]) {
      assert.equal(await acceptsChange(root, "app", "", line), true, line);
    }
  },
);

Deno.test("root removes only lines that have a server or a comment", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  for (
    const line of [
      "server {",
      "server a; deny all;",
      "server_name example.com;",
      "deny all; # private",
    ]
  ) assert.equal(await acceptsChange(root, "app", line, ""), false, line);
  const server = "server unix:/run/a; # Bob's";
  assert.equal(await acceptsChange(root, "app", server, ""), true);
});

Deno.test("root allows further options only exactly as it knows them", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const server = "server a 10.0.0.1:80";
  const known = `${server} crt a.pem`;
  root.allow(["server-args", "crt a.pem"], ["server-args", "crt \u00e4.pem"]);
  assert.equal(await acceptsChange(root, "app", "", known), true);
  for (
    const line of [
      `${server} crt a/pem`,
      `${server} crt \u00e4.pem`,
      `deny all; ${known}`,
    ]
  ) assert.equal(await acceptsChange(root, "app", "", line), false, line);
  // Root does not copy quotes or variables from a server that the file has.
  const quoted = `${server} crt "$a"`;
  const twice = `${quoted}\n${quoted}`;
  assert.equal(await acceptsChange(root, "app", quoted, twice), false);
});

Deno.test("root adds only addresses with names to a hosts file", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const accepts = (line: string): Promise<boolean> =>
    acceptsChange(root, "hosts", "", `\n# BEGIN serf a\n${line}\n# END serf a`);
  assert.equal(await accepts("10.0.0.1 web1"), true);
  for (
    const line of [
      "host web1",
      "10.0.0.1",
      "10.0.0.1 web1;",
      "# comment",
      "# BEGIN serf a;",
    ]
  ) assert.equal(await accepts(line), false, line);
});
