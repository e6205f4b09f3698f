/** `serf-root` on a disk that loses power, and on machines that cannot flush. */

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { publicFolder } from "../tools/folder.ts";
import { lacks, lacksAbility, lacksOwnMounts } from "../tools/programs.ts";
import { ROOT, run } from "../tools/run.ts";

const SCRIPT = `${ROOT}/packaging/root/serf-root`;
const BEFORE = `defaults
  timeout connect 1s
  timeout client 5s
  timeout server 5s
frontend all
  bind 127.0.0.1:8000
  default_backend web
backend web
`;
const AFTER = `${BEFORE}  server web1 127.0.0.1:80\n`;

/**
 * `shutdown -f` stores the journal, as a flush by any other program would, and then drops what is
 * only in memory. The /dev of a container lacks the loop devices that were made after its start.
 */
const WRITE_AND_CUT = `
mkdir dev disk
mount -t devtmpfs none dev
mount --bind dev /dev
truncate -s 320M image
mkfs.xfs -q image
mount -o loop image disk
cp haproxy.cfg disk
sync -f disk
"$0" "$PWD/commands" nobody
xfs_io -x -c 'shutdown -f' disk
umount disk
mount -o loop image disk
cat disk/haproxy.cfg`;

function requestFor(check: string): string {
  return `write-file ${AFTER.length} 644 ${check}\n${AFTER}`;
}

Deno.test("haproxy.cfg survives a power cut on XFS", {
  ignore: lacks("mkfs.xfs", "haproxy", "setpriv") || lacksOwnMounts() ||
    lacksAbility("loop devices", existsSync("/dev/loop-control")),
}, async () => {
  using folder = publicFolder();
  const check = `haproxy -q -c -f ${folder.at("disk/.haproxy.cfg.serf.new")}`;
  folder.write("commands", check);
  folder.write("haproxy.cfg", BEFORE);
  assert.deepEqual(
    await run(["unshare", "-m", "sh", "-ec", WRITE_AND_CUT, SCRIPT], {
      cwd: folder.path,
      stdin: requestFor(check),
    }),
    { code: 0, stdout: `\n\nexit 0\n${AFTER}`, stderr: "" },
  );
});

Deno.test(
  "root writes without a flush, but not if the disk has lost the content",
  {
    ignore: lacks("strace", "setpriv") || lacksOwnMounts(),
  },
  async () => {
    using bin = publicFolder();
    const refusal = '#!/bin/sh\necho "sync: extra operand" >&2\nexit 1\n';
    Deno.chmodSync(bin.write("sync", refusal), 0o755);
    const failing = (error: string): string[] => [
      ...["strace", "--follow-forks", "--output=/dev/null"],
      ...["--trace=fdatasync", `--inject=fdatasync:error=${error}`],
    ];
    const cases: [through: string[], answer: RegExp, content: string][] = [
      [
        ["env", `PATH=${bin.path}:${Deno.env.get("PATH")}`],
        /^\n+exit 0/,
        AFTER,
      ],
      [failing("EINVAL"), /^\n+exit 0/, AFTER],
      [failing("EOPNOTSUPP"), /^\n+exit 0/, AFTER],
      [failing("EIO"), /Input\/output error\n\nexit 1/, BEFORE],
      [failing("ENOSPC"), /No space left on device\n\nexit 1/, BEFORE],
    ];
    for (const [through, answer, content] of cases) {
      for (const prefix of ["", "any-content "]) {
        using folder = publicFolder();
        folder.write("etc/file", BEFORE);
        const check = `test -s ${folder.at("etc/.file.serf.new")}`;
        const list = folder.write("commands", prefix + check);
        const { stdout } = await run([
          ...through,
          SCRIPT,
          list,
          "nobody",
          folder.at("copies"),
        ], {
          stdin: requestFor(check),
        });
        assert.match(stdout, answer);
        assert.equal(folder.read("etc/file"), content);
        assert.deepEqual(readdirSync(folder.at("etc")), ["file"]);
        assert.equal(
          existsSync(folder.at("copies") + folder.at("etc/file")),
          prefix !== "" && content === AFTER,
        );
      }
    }
  },
);

Deno.test("root replaces a file only if the agent learns that at once", {
  ignore: lacks("setpriv") || lacksOwnMounts(),
}, async () => {
  using folder = publicFolder();
  folder.write("etc/file", BEFORE);
  const check = `test -s ${folder.at("etc/.file.serf.new")}`;
  const list = folder.write("commands", `any-content ${check}`);
  const sync = `#!/bin/sh
[ "$*" = "-d ${folder.at("etc")}" ] || exit 0
{ cat answer; ls -A etc; flock -n etc echo unlocked; } > before-flush`;
  Deno.chmodSync(folder.write("bin/sync", sync), 0o755);
  const answerTo = (path: string): Promise<unknown> =>
    run([
      "sh",
      "-c",
      `"$@" > ${path}`,
      "sh",
      SCRIPT,
      list,
      "nobody",
      folder.at("copies"),
    ], {
      cwd: folder.path,
      env: { PATH: `${folder.at("bin")}:${Deno.env.get("PATH")}` },
      stdin: requestFor(check),
    });

  // Writing there fails, as it does after the agent has stopped waiting for a slow disk.
  await answerTo("/dev/full");
  assert.equal(folder.read("etc/file"), BEFORE);

  await answerTo("answer");
  assert.equal(folder.read("etc/file"), AFTER);
  assert.equal(
    folder.read("before-flush").trim(),
    "exit 0\nfile\nunlocked",
  );
});
