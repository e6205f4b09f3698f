/**
 * Every route of a real agent without tokens, through real proxies on its machine.
 *
 * The agent has a key, and secrets in its settings. A client of a proxy must read none of them and
 * change nothing. Only a proxy without the manual's header lets it report to a `ttl` check.
 */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { writeAll } from "../../lib/system/io.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { Process, SerfProcess } from "../tools/process.ts";
import { lacks } from "../tools/programs.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { uiToken } from "../../lib/rpc/requests.ts";
import { untilTrue } from "../tools/until.ts";
import { nameOf, type Row, ROWS, servedAt } from "./request_table.ts";

const KEY = "AAECAwQFBgcICQoLDA0ODw==";
const NEXT_KEY = "EBESExQVFhcYGRobHB0eHw==";
const SECRET = "k3y-of-a-webhook";
/** The last event in the agent's journal. */
const LAST_EVENT = "last-event";

const HTTP_ROWS = ROWS.filter(({ method }) => method !== "RPC");
const PAGE = Deno.readTextFileSync(
  new URL("../../docs/reference/http.md", import.meta.url),
);

/** Returns the manual's example for a proxy, with other addresses. */
function example(proxy: string, listen: string, agent: string): string {
  const [, text] = new RegExp("```" + proxy + "\\n([^`]+)").exec(PAGE) ?? [];
  assert.ok(text, `the manual has an example for ${proxy}`);
  return text.replace(/:?8080/, listen).replace("127.0.0.1:7380", agent);
}

/** Starts nginx and HAProxy in front of an agent, and returns their addresses by their set-up. */
async function startProxies(
  agent: string,
  folder: Folder,
  ends: AsyncDisposableStack,
): Promise<{ plain: Map<string, string>; manual: Map<string, string> }> {
  const [plain, manual] = [new Map(), new Map()];
  const listen = (group: Map<string, string>, name: string): string => {
    const { text } = freeAddress();
    group.set(name, text);
    return text;
  };
  const servers = ["1.0", "1.1"].flatMap((version) =>
    ["", "proxy_set_header Host $http_host;"].map((host) => `server {
        listen ${listen(plain, `nginx ${version} ${host}`)};
        location / { proxy_pass http://${agent}; proxy_http_version ${version}; ${host} }
      }`)
  );
  const hostless = `server {
    listen ${listen(plain, "nginx that sends no Host")};
    location / { proxy_pass http://${agent}; proxy_set_header Host ""; }
  }`;
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${name};`);
  const nginx = folder.write(
    "nginx.conf",
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${paths.join(" ")} ${servers.join("\n")} ${hostless}
      ${example("nginx", listen(manual, "the manual's nginx"), agent)}
    }`,
  );
  const haproxy = folder.write(
    "haproxy.cfg",
    `listen plain
      mode http
      bind ${listen(plain, "HAProxy")}
      server agent ${agent}
    ${example("haproxy", listen(manual, "the manual's HAProxy"), agent)}`,
  );
  for (
    const command of [
      ["nginx", "-p", folder.path, "-e", "stderr", "-c", nginx],
      ["haproxy", "-db", "-f", haproxy],
    ]
  ) {
    const proxy = new Process(command);
    ends.defer(() => proxy.kill());
  }
  for (const [name, address] of [...plain, ...manual]) {
    await untilTrue(
      `${name} answers`,
      async () => (await send(address, "GET /v1/tags")).status === 200,
    );
  }
  return { plain, manual };
}

/** Sends a request exactly as it is spelled. A stream is read up to its last old record. */
async function send(
  address: string,
  request: string,
  body = "",
  headers: readonly string[] = [],
): Promise<{ status: number; text: string }> {
  const [hostname = "", port] = address.split(":");
  using conn = await Deno.connect({ hostname, port: Number(port) });
  const lines = [
    `${request} HTTP/1.1`,
    `Host: ${address}`,
    "Connection: close",
    "Content-Type: application/json",
    `Content-Length: ${body.length}`,
    ...headers,
  ];
  await writeAll(conn, utf8Bytes(`${lines.join("\r\n")}\r\n\r\n${body}`));
  const end = /^GET \/v1\/event/.test(request) ? LAST_EVENT : "\r\n\r\n";
  const [decoder, buffer] = [new TextDecoder(), new Uint8Array(65_536)];
  let text = "";
  while (
    !/^content-type: text.event-stream/im.test(text) || !text.includes(end)
  ) {
    const count = await conn.read(buffer);
    if (count === null) break;
    text += decoder.decode(buffer.subarray(0, count), { stream: true });
  }
  return { status: Number(text.split(" ")[1]), text };
}

/** A row's request, with names that the agent knows. */
function requestOf({ method, what }: Row): string {
  const name = /check\/|checks\/\{/.test(what)
    ? "jobs"
    : /plugins|service/.test(what)
    ? "web"
    : "a";
  const path = what.replace("{file}", "app.js").replace(/\{\w+\}/, name);
  const isEvents = method === "GET" && path === "/v1/events";
  return `${method} ${path}${isEvents ? "?recent=100" : ""}`;
}

const isReport = ({ method, what }: Row) =>
  method === "PUT" && what.includes("/check");
const isRead = ({ allowedBy }: Row) =>
  allowedBy.some((each) => ["read", "stream", "everybody"].includes(each));

/** Other spellings of a path, which a proxy or the agent may take for the same. */
function spellingsOf(path: string): string[] {
  return [
    `/${path}`,
    `/.${path}`,
    `/ui/..${path}`,
    `/ui/%2e%2e${path}`,
    `${path}/`,
    `${path}?/ui/`,
    `${path};x`,
    `http://127.0.0.1${path}`,
    path.toUpperCase(),
    path.replace("check", "%63heck"),
    path.replace("v1/", "v1%2F"),
    path.replace("v1/", "v1//"),
    path.replace("jobs", "%6aobs"),
    path.replace("jobs", "service:jobs"),
  ];
}

Deno.test(
  "a proxy on the agent's machine gives its clients no secret and no change",
  {
    ignore: lacks("nginx") || lacks("haproxy"),
  },
  async (t) => {
    using folder = tempFolder({ "keys.json": JSON.stringify([KEY]) });
    await using ends = new AsyncDisposableStack();
    const [http, rpc] = [freeAddress().text, freeAddress().text];
    const settings = {
      node_name: "a",
      bind: freeAddress().text,
      rpc_addr: rpc,
      http_addr: http,
      keyring_file: folder.at("keys.json"),
      tags: { role: "web", port: "80" },
      event_handlers: [`user=true --token ${SECRET}`],
      checks: [
        { name: "jobs", ttl: "1h" },
        { name: "job", exec: `true --token ${SECRET}` },
        { name: "url", http: `http://${http}/v1/status/leader?key=${SECRET}` },
      ],
      plugins: [{
        use: "template",
        name: "web",
        template: folder.write("template", `password ${SECRET}\n`),
        file: folder.write("private", ""),
      }],
    };
    Deno.chmodSync(folder.at("private"), 0o600);
    const file = folder.write("agent.json", JSON.stringify(settings));
    const agent = new SerfProcess(["agent", `-config-file=${file}`]);
    ends.defer(() => agent.kill());
    await agent.ready();
    using client = await RpcClient.connect({ address: rpc });
    await client.installKey(NEXT_KEY);
    await client.userEvent(LAST_EVENT);
    const token = await client.call(uiToken);
    const bearer = [`Authorization: Bearer ${token}`];
    const { plain, manual } = await startProxies(http, folder, ends);
    const isPassing = async () => {
      const { checks } = await (await fetch(`http://${http}/v1/checks`)).json();
      return checks[0].state === "passing";
    };

    await t.step("the test knows every route", async () => {
      assert.deepEqual(
        new Set(HTTP_ROWS.map(nameOf)),
        new Set(await servedAt(`http://${http}`)),
      );
    });

    await t.step("the agent has secrets, which its token shows", async () => {
      for (const address of [...plain.values(), ...manual.values()]) {
        for (
          const [path, secret] of [
            ["/v1/keys", KEY],
            ["/v1/agent", SECRET],
            ["/v1/plugins", SECRET],
          ] as const
        ) {
          await untilTrue(`${path} has a secret`, async () => {
            const { text } = await send(address, `GET ${path}`, "", bearer);
            return text.includes(secret);
          });
        }
      }
    });

    const tryAll = async (address: string, mayReport: boolean) => {
      for (const row of HTTP_ROWS) {
        const request = requestOf(row);
        const { status, text } = await send(address, request, row.body);
        const isAllowed = isRead(row) || mayReport && isReport(row);
        assert.ok(
          !isRead(row) || row.method === "GET",
          `${request} only reads`,
        );
        assert.equal(status !== 401, isAllowed, `${request}: ${text}`);
        assert.ok(
          ![400, 403, 421, 502].includes(status),
          `${request}: ${text}`,
        );
        for (const secret of [KEY, NEXT_KEY, SECRET, token]) {
          assert.ok(!text.includes(secret), `${request} shows ${secret}`);
        }
      }
    };

    for (const [name, address] of manual) {
      await t.step(name, async () => {
        await tryAll(address, false);
        const erasers = [
          ["X-Forwarded-For:"],
          ["Connection: X-Forwarded-For"],
          ["X-Forwarded-For: 127.0.0.1"],
        ];
        for (const row of HTTP_ROWS.filter(isReport)) {
          const request = requestOf(row);
          for (const path of spellingsOf(request.slice("PUT ".length))) {
            const { status } = await send(address, `PUT ${path}`, row.body);
            assert.ok(
              [400, 401, 404, 405].includes(status),
              `${path}: ${status}`,
            );
          }
          for (const headers of erasers) {
            const { status } = await send(address, request, row.body, headers);
            assert.equal(status, 401, `${request} with ${headers}`);
          }
        }
        assert.equal(await isPassing(), false);
      });
    }

    for (const [name, address] of new Map([["no proxy", http], ...plain])) {
      await t.step(name, async () => {
        await send(http, "PUT /v1/checks/jobs", '{"state": "critical"}');
        await tryAll(address, true);
        assert.equal(await isPassing(), true);
        const other = await send(address, "PUT /v1/agent/check/fail/job");
        assert.match(other.text, /only a check with \\"ttl\\" accepts reports/);
      });
    }

    await t.step("no client without a token has changed anything", () => {
      const changes = agent.stdout.matchAll(
        /token=- .*change="(.*)" result=(.*)/g,
      );
      assert.deepEqual(
        [...changes].filter(([, , result]) => result !== "refused")
          .map(([, change]) => change),
        ["keys install", `event ${LAST_EVENT}`],
      );
    });
  },
);
