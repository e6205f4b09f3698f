/** `serf keys` beyond the captured calls, which are in `captures_test.ts`. */

import assert from "node:assert/strict";
import { endText } from "../../cmd/keys.ts";
import { KeyError } from "../../lib/net/driver.ts";
import { NO_KEY_REPORT } from "../../lib/serf/query/key_manager.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { FakeRpcPort, serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { run } from "../tools/run.ts";
import { until } from "../tools/until.ts";

const REPORT = {
  ...NO_KEY_REPORT,
  messages: new Map([["n2", "no"], ["n10", "a|b"]]),
  keyCounts: new Map([["zz==", 1], ["AA==", 3]]),
  nodes: 3,
  responses: 3,
  errors: 2,
};

Deno.test("endText() sorts rows by key or name", () => {
  assert.equal(
    endText("list", REPORT, undefined),
    "==> Keys gathered, listing cluster keys...\n\n" +
      "AA==  [3/3]\nzz==  [1/3]\n",
  );
  // A `|` splits the cell, as in HashiCorp's Serf.
  assert.equal(
    endText("use", REPORT, "2/3 nodes reported failure"),
    "failed:  n10  a|b\nfailed:  n2   no\n\n" +
      "Error changing primary key: 2/3 nodes reported failure\n",
  );
});

Deno.test("serf keys -format=json prints one document, also for a failure", async () => {
  const agent = new FakeTarget({ onChangeKeys: () => Promise.resolve(REPORT) });
  const listed = await serf(["keys", "-format=json", "-list"], { agent });
  const shown = {
    nodes: 3,
    responses: 3,
    errors: 2,
    messages: { n10: "a|b", n2: "no" },
  };
  assert.equal(listed.code, 0);
  assert.deepEqual(JSON.parse(listed.stdout), {
    ...shown,
    action: "list",
    error: null,
    keys: { "AA==": 3, "zz==": 1 },
  });
  const error = "2/3 nodes reported failure";
  agent.onChangeKeys = () => Promise.reject(new KeyError(error, REPORT));
  const failed = await serf(["keys", "-format=json", "-use=QUFB"], { agent });
  assert.equal(failed.code, 1);
  assert.deepEqual(JSON.parse(failed.stdout), {
    ...shown,
    action: "use",
    error,
    keys: null,
  });
  assert.deepEqual(agent.calls, ["changeKeys list", "changeKeys use QUFB"]);
});

Deno.test("serf keys fails when the connection is lost", async () => {
  const target = new FakeTarget({ onChangeKeys: () => new Promise(() => {}) });
  await using agent = new FakeRpcPort(target);
  const ended = serf(["keys", "-use=AAAA"], { agent });
  await until("the request", () => target.calls.length > 0);
  await agent[Symbol.asyncDispose]();
  const { code, stdout } = await ended;
  assert.equal(code, 1);
  assert.equal(
    stdout,
    "==> Changing primary key on all members...\n\n" +
      "Error changing primary key: client closed\n",
  );
});

Deno.test("serf keys -rotate says that a cluster does not encrypt", async () => {
  await using agent = await TestAgent.start("a");
  const { code, stdout } = await serf(["keys", "-rotate"], { agent });
  assert.equal(code, 1);
  assert.equal(
    stdout,
    "Error changing the key: the cluster does not encrypt. `serf keys -encrypt` " +
      "turns it on, once the settings of each agent name a keyring_file with the same key\n",
  );
});

Deno.test("serf keys -rotate warns that a member without a keyring file loses the key", async () => {
  const encryptKey = new Uint8Array(16).fill(1).toBase64();
  await using agent = await TestAgent.start("a", { encryptKey });
  // With the key that it has, the command need not wait.
  const args = ["keys", "-rotate", `-new=${encryptKey}`];
  const { code, stdout } = await serf(args, { agent });
  assert.equal(code, 0, stdout);
  assert.match(stdout, /They lose the new key at their next start.*:\na\n$/);
  assert.doesNotMatch(stdout, /HashiCorp/);
});

Deno.test("serf keys -rotate reads a limited amount of standard input", async () => {
  const { code, stdout } = await run(
    [Deno.execPath(), "run", "-A", "main.ts", "keys", "-rotate", "-new=-"],
    { stdin: "!".repeat(65_537) },
  );
  assert.equal(code, 1);
  assert.match(stdout, /the input is too long for a key/);
});

Deno.test("serf keys -list warns only if a member has cut its list", async () => {
  const list = (messages: Map<string, string>) => {
    const onChangeKeys = () =>
      Promise.resolve({ ...REPORT, errors: 0, messages });
    return serf(["keys", "-list"], { agent: new FakeTarget({ onChangeKeys }) });
  };
  const message = "truncated key list response, showing first 17 of 20 keys";
  const whole = await list(new Map());
  const cut = await list(new Map([["n3", message], ["n2", message]]));
  assert.equal(whole.stderr, "");
  assert.deepEqual([cut.code, cut.stdout], [0, whole.stdout]);
  assert.equal(
    cut.stderr,
    `Warning: the key lists of 2 member(s) are incomplete (n2: ${message}). ` +
      "Raise their query_response_size_limit, and run `serf reload` there.\n",
  );
});
