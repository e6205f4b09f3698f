/**
 * What the users of a machine may do at an agent without tokens. The agent and its clients are real
 * processes of different users, in a network namespace.
 */

import assert from "node:assert/strict";
import { decodeMultiStream, encode } from "@msgpack/msgpack";
import { COMMANDS } from "../../lib/agent/request_handlers.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacksNamespaces, Namespace } from "../tools/network/namespace.ts";
import { Process, type SerfProcess } from "../tools/process.ts";
import { lacks } from "../tools/programs.ts";
import { type Outcome, run } from "../tools/run.ts";
import { commandOf, type Kind } from "../tools/serf.ts";
import { until } from "../tools/until.ts";
import { ROWS } from "./request_table.ts";

const ignore = lacks("serf", "socat", "setpriv", "curl", "ip") ||
  lacksNamespaces();

const [ROOT, AGENT, OTHER] = [0, 54_321, 54_322];
const KEY = btoa("k".repeat(32));
const REFUSAL =
  `Permission denied: run this as root or the user ${AGENT}, or set up tokens`;
const REFERENCE = `{"claim":1,"sha256":"${"0".repeat(64)}","size":1,"from":[]}`;

/** A new request needs a place in one of these lists. */
const KEPT =
  `handshake auth stop members members-filtered stats ui-token metrics
  get-coordinate plugins seeds why doctor roles examined-roles member-checks checks failed-checks
  run-checks report-check stream read-events respond config-versions tags join force-leave
  force-leave-all`.split(/\s+/);
const LOST =
  `leave list-keys install-key use-key remove-key key-rings key-habits monitor
  release-plugin reload reload-report retry-plugins keep-config config-content
  release-configs`
    .split(/\s+/);
/** They are lost only if they concern a pushed file or the key. */
const KEPT_IN_PART = "event event-part query query-results query-file"
  .split(" ");
const ABOUT_SECRETS = /config:|"Config"|"Displace"|claim|serf-encrypt/;

/** Runs a command as a user who may read the checkout, wherever it is. */
function as(uid: number): string[] {
  return uid === ROOT ? [] : [
    ...["setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"],
    ...["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"],
  ];
}

class Machine implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly folder = this.#stack.use(tempFolder());
  readonly #namespace = this.#stack.use(new Namespace("users"));
  readonly agent: SerfProcess;

  constructor(settings: object = {}) {
    Deno.chmodSync(this.folder.path, 0o777);
    const file = this.folder.write(
      "agent.json",
      JSON.stringify({ encrypt_key: KEY, rpc_addr: ":7373", ...settings }),
    );
    this.agent = this.#namespace.start(
      ["agent", "-node=a", "-bind=127.0.0.1", `-config-file=${file}`],
      { through: as(AGENT) },
    );
  }

  run(uid: number, ...command: readonly string[]): Promise<Outcome> {
    return run([...this.#namespace.enter, ...as(uid), ...command]);
  }

  /** Returns all that the command prints. */
  async serf(uid: number, kind: Kind, ...args: string[]): Promise<string> {
    const { stdout, stderr } = await this.run(uid, ...commandOf(kind), ...args);
    return stdout + stderr;
  }

  /** Returns the path of a socket through which this process connects as a user. */
  async tunnel(uid: number, target = "TCP:127.0.0.1:7373"): Promise<string> {
    const path = this.folder.at(crypto.randomUUID().slice(0, 8));
    const socat = this.#stack.use(
      new Process(["socat", "-d", "-d", `UNIX-LISTEN:${path},fork`, target], {
        through: [...this.#namespace.enter, ...as(uid)],
      }),
    );
    await until("the tunnel listens", () => socat.stderr.includes("listening"));
    return path;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Encodes a handshake, and the requests. Each is a command, and a body or none. */
function bytesOf(...requests: readonly [string, object?][]): Uint8Array {
  const values = [["handshake", { Version: 1 }], ...requests]
    .flatMap((
      [Command, body],
      Seq,
    ) => [{ Command, Seq }, ...body ? [body] : []]);
  return new Uint8Array(values.flatMap((value) => [...encode(value)]));
}

/** Returns the error of a request that follows the empty token, which is correct without tokens. */
async function errorOf(
  path: string,
  what: string,
  body: string,
): Promise<string> {
  using conn = await Deno.connect({ transport: "unix", path });
  await conn.write(
    bytesOf(
      ["auth", { AuthKey: "" }],
      [what, body ? JSON.parse(body) : undefined],
    ),
  );
  for await (const value of decodeMultiStream(conn.readable)) {
    const { Seq, Error } = Object(value);
    if (Seq === 2) return Error;
  }
  return "closed";
}

Deno.test("another user keeps or loses each request", { ignore }, async () => {
  assert.deepEqual(
    new Set([...KEPT, ...LOST, ...KEPT_IN_PART]),
    new Set(COMMANDS.keys()),
  );
  await using machine = new Machine();
  await machine.agent.ready();
  const rows = [
    ...ROWS.filter(({ method }) => method === "RPC"),
    { what: "event", body: JSON.stringify({ Name: "x", Payload: REFERENCE }) },
    { what: "query", body: '{"Name": "serf-encrypt"}' },
  ];
  for (const target of ["TCP4:127.0.0.1:7373", "TCP6:[::1]:7373"]) {
    const path = await machine.tunnel(OTHER, target);
    for (const { what, body } of rows) {
      const isLost = LOST.includes(what) ||
        KEPT_IN_PART.includes(what) && ABOUT_SECRETS.test(body);
      const error = await errorOf(path, what, body);
      assert.equal(error === REFUSAL, isLost, `${what} ${body}: ${error}`);
    }
  }
});

Deno.test("only root and the agent's user get the key, with either command", {
  ignore,
}, async () => {
  await using machine = new Machine();
  await machine.agent.ready();
  for (const kind of ["ours", "hashicorp"] as const) {
    for (const host of ["127.0.0.1", "[::1]"]) {
      for (const uid of [ROOT, AGENT, OTHER]) {
        const at = `-rpc-addr=${host}:7373`;
        const text = await machine.serf(uid, kind, "keys", "-list", at);
        assert.ok(text.includes(uid === OTHER ? REFUSAL : KEY), text);
      }
    }
    assert.match(await machine.serf(OTHER, kind, "members"), /^a .* alive/);
  }
  assert.match(
    await machine.serf(OTHER, "ours", "doctor", "-all"),
    /Other users of this machine get neither keys nor pushed files/,
  );
  assert.match(
    await machine.serf(
      AGENT,
      "ours",
      "agent",
      "-check",
      "-bind=127.0.0.2",
      "-rpc-addr=127.0.0.2:7373",
    ),
    /no token: only root and the agent's user may do everything/,
  );
});

Deno.test(
  "the machine's other addresses are no way around it",
  { ignore },
  async () => {
    await using machine = new Machine();
    const script =
      `ip link add x type veth peer name y && ip link set x up && ip link set y up
    ip addr add 192.0.2.1/24 dev x && ip addr add fe80::1/64 dev x nodad`;
    assert.equal((await machine.run(ROOT, "sh", "-ec", script)).stderr, "");
    await machine.agent.ready();
    for (const target of [
      "TCP:192.0.2.1:7373",
      "TCP:127.0.0.1:7373,bind=192.0.2.1",
      "TCP6:[fe80::1%x]:7373",
    ]) {
      for (const [uid, error] of [[ROOT, ""], [OTHER, REFUSAL]] as const) {
        const path = await machine.tunnel(uid, target);
        assert.equal(await errorOf(path, "list-keys", ""), error, target);
      }
    }
  },
);

Deno.test(
  "a client counts as the user who has opened its connection, if the kernel still tells",
  { ignore },
  async () => {
    await using machine = new Machine();
    const { agent, folder } = machine;
    await agent.ready();
    const send = (uid: number, script: string) =>
      machine.run(
        uid,
        "bash",
        "-c",
        `exec 3<> /dev/tcp/127.0.0.1/7373; ${script}`,
      );
    const [hello, whole] = [bytesOf(), bytesOf(["reload"])];
    Deno.writeFileSync(folder.at("hello"), hello);
    Deno.writeFileSync(folder.at("reload"), whole.subarray(hello.length));
    const [first, second] = [folder.at("hello"), folder.at("reload")];

    agent.signal("SIGSTOP");
    await send(OTHER, `cat ${first} ${second} | dd bs=99 iflag=fullblock >&3`);
    const isForgotten = async () =>
      !(await machine.run(ROOT, "ss", "-tn")).stdout.includes("FIN-WAIT-1");
    await until("the kernel has forgotten the user", isForgotten);
    agent.signal("SIGCONT");
    await agent.says("The system did not tell the user of 127.0.0.1:");
    await agent.says('change="reload" result=refused');

    await send(ROOT, `cat ${first} >&3; head -c 13 <&3; cat ${second} >&3`);
    await agent.says('change="reload" result=ok');
  },
);

Deno.test(
  "neither trust_local nor the token of serf ui gives another user more",
  { ignore },
  async () => {
    await using machine = new Machine({
      http_addr: "127.0.0.1:7380",
      http: { trust_local: true },
    });
    await machine.agent.ready();
    const curl = async (uid: number, path: string, ...args: string[]) =>
      (await machine.run(
        uid,
        "curl",
        "-s",
        "--noproxy",
        "*",
        ...args,
        `127.0.0.1:7380/v1/${path}`,
      )).stdout;
    const tokenOf = async (uid: number) =>
      JSON.parse(await machine.serf(uid, "ours", "ui", "-format=json")).token;
    const [roots, others] = [await tokenOf(ROOT), await tokenOf(OTHER)];
    const needed = `as root or the user ${AGENT}`;
    for (
      const [uid, token, expected] of [
        [ROOT, "", KEY],
        [OTHER, "", needed],
        [OTHER, others, needed],
        // As with `sudo serf ui` and a browser.
        [OTHER, roots, KEY],
      ]
    ) {
      const text = await curl(uid, "keys", "-H", `X-Consul-Token: ${token}`);
      assert.ok(text.includes(expected), text);
    }
    const send = (payload: string) =>
      curl(OTHER, "events", "--json", JSON.stringify({ name: "x", payload }));
    assert.equal(await send("v1"), "");
    assert.ok((await send(REFERENCE)).includes(needed));
  },
);

Deno.test("a program of another user does not get the file of a query", {
  ignore,
}, async () => {
  await using machine = new Machine();
  await machine.agent.ready();
  const file = machine.folder.write("file", "the secret");
  for (const uid of [OTHER, AGENT]) {
    const address = `unix://${await machine.tunnel(uid)}`;
    using client = await RpcClient.connect({ address });
    const queries = await client.events({ types: ["query"] });
    await machine.serf(
      ROOT,
      "ours",
      "query",
      "-results",
      "-timeout=2s",
      `-file=${file}`,
      "install",
    );
    await machine.serf(ROOT, "ours", "query", "-timeout=1s", "install", "next");
    const { value } = await queries.next();
    assert.ok(value?.type === "query");
    assert.equal(value.text, uid === OTHER ? "next" : "the secret");
    await machine.agent.says('change="file of query install" result=refused');
  }
});

Deno.test(
  "with tokens, the token decides, and not the user",
  { ignore },
  async () => {
    await using machine = new Machine({ rpc_auth: "the-token" });
    await machine.agent.ready();
    const list = (uid: number, ...flags: string[]) =>
      machine.serf(uid, "ours", "keys", "-list", ...flags);
    assert.ok((await list(OTHER, "-rpc-auth=the-token")).includes(KEY));
    assert.match(await list(ROOT), /Authentication required/);
    const report = await machine.serf(
      ROOT,
      "ours",
      "doctor",
      "-all",
      "-rpc-auth=the-token",
    );
    assert.doesNotMatch(report, /NOTE +users/);
  },
);

Deno.test("reload -pid sends a signal if the agent refuses the user", {
  ignore,
}, async () => {
  await using machine = new Machine();
  await machine.agent.ready();
  const text = await machine.serf(
    OTHER,
    "ours",
    "reload",
    `-pid=${machine.agent.pid}`,
  );
  assert.match(text, /Permission denied: .*; SIGHUP to \d+/s);
});
