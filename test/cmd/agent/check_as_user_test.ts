/** `serf agent -check -user=NAME`, as a process: there is no way back to root. */

import assert from "node:assert/strict";
import { tempFolder } from "../../tools/folder.ts";
import { lacksAbility } from "../../tools/programs.ts";
import { run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";

/** In every Unix, without any permissions. */
const USER = "nobody";

Deno.test("-check -user has the permissions of the user, and of the group", {
  ignore: lacksAbility("the right to become another user", Deno.uid() === 0),
}, async () => {
  const check = (...args: readonly string[]) =>
    run([...SERF, "agent", "-check", "-rpc-addr=127.0.0.1:0", ...args]);
  using folder = tempFolder({ tokens: "[]" });
  const tokens = folder.at("tokens");
  const flag = `-tokens-file=${tokens}`;
  Deno.chmodSync(folder.path, 0o755);
  Deno.chmodSync(tokens, 0o600);
  assert.equal((await check(flag)).code, 0);
  const refused = await check(flag, `-user=${USER}`);
  assert.equal(refused.code, 1);
  assert.ok(
    refused.stdout.startsWith(
      "==> Failed to setup the Serf agent: Failed to read tokens file: " +
        `open ${tokens}: permission denied ` +
        `for the user ${USER}: ${tokens} has the owner root:root and the mode 0600\n`,
    ),
    refused.stdout,
  );
  Deno.chownSync(tokens, 0, Number((await run(["id", "-g", USER])).stdout));
  Deno.chmodSync(tokens, 0o640);
  assert.equal((await check(flag, `-user=${USER}`)).code, 0);
  const { code, stdout } = await check("-user=no_such_user");
  assert.equal(code, 1);
  assert.match(
    stdout,
    /^==> Cannot check with -user: .*no_such_user.*: no such user\n$/,
  );
});
