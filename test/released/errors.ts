/**
 * Provokes the errors that the library documents. Programs tell them apart by class, `status` and
 * `code`, so these are part of a release's interface. Messages are not.
 *
 * `record.ts` writes them down for a release; `errors_test.ts` compares today's with them.
 */

import { pathToFileURL } from "node:url";
import type * as Library from "../../lib/mod.ts";
import { Cluster } from "../tools/e2e/harness.ts";
import { startAgents } from "./surface.ts";

/** What a program can find out about an error. */
export interface Thrown {
  /** Its class, followed by the classes that this extends. */
  readonly classes: readonly string[];
  readonly status?: number;
  readonly code?: string;
}

/** By call, such as `SerfNode.join, after a shutdown`. A call that did not fail is absent. */
export type Errors = Readonly<Record<string, Thrown>>;

interface Context {
  readonly library: typeof Library;
  /** A node without a key, alone in its cluster. */
  readonly node: Library.SerfNode;
  /** A node that has been shut down. */
  readonly stopped: Library.SerfNode;
  readonly rpc: Library.RpcClient;
  readonly http: Library.HttpClient;
  /** An address where nothing listens. */
  readonly unused: string;
}

const bind = "127.0.0.1:0";
const KEY = new Uint8Array(16).toBase64();
const TOO_LONG = "x".repeat(20_000);
const MALFORMED = { role: "(" };
const EMPTY = { role: "" };

/** Each key begins with the class and the method that it calls. */
const CALLS: Readonly<Record<string, (context: Context) => unknown>> = {
  "SerfNode.start, a port in use": ({ library, node }) =>
    library.SerfNode.start({ bind: node.address }),
  "SerfNode.start, a malformed key": ({ library }) =>
    library.SerfNode.start({ bind, encryptKey: "?" }),
  "SerfNode.start, a short key": ({ library }) =>
    library.SerfNode.start({ bind, encryptKey: "AAAA" }),
  "SerfNode.start, a number as the name": ({ library }) =>
    library.SerfNode.start({ bind, name: 1 as never }),
  "SerfNode.start, a directory as the snapshot": ({ library }) =>
    library.SerfNode.start({ bind, snapshot: { path: "/" } }),
  "SerfNode.join, nothing listens": ({ node, unused }) => node.join([unused]),
  "SerfNode.join, after a shutdown": ({ stopped, node }) =>
    stopped.join([node.address]),
  "SerfNode.leave, after a shutdown": ({ stopped }) => stopped.leave(),
  "SerfNode.forceLeave, after a shutdown": ({ stopped }) =>
    stopped.forceLeave("b"),
  "SerfNode.setTags, too long": ({ node }) => node.setTags({ a: TOO_LONG }),
  "SerfNode.setTags, after a shutdown": ({ stopped }) => stopped.setTags({}),
  "SerfNode.installKey, not base64": ({ node }) => node.installKey("?"),
  "SerfNode.installKey, without encryption": ({ node }) => node.installKey(KEY),
  "SerfNode.installKey, after a shutdown": ({ stopped }) =>
    stopped.installKey(KEY),
  "SerfNode.events, no buffer": ({ node }) => node.events({ bufferMax: 0 }),
  "SerfNode.userEvent, too long": ({ node }) => node.userEvent("a", TOO_LONG),
  "SerfNode.userEvent, after a shutdown": ({ stopped }) =>
    stopped.userEvent("a"),
  "SerfNode.query, too long": ({ node }) =>
    node.query("a", { payload: TOO_LONG }),
  "SerfNode.query, after a shutdown": ({ stopped }) => stopped.query("a"),
  "SerfNode.queryResults, a malformed tag": ({ node }) =>
    node.queryResults("a", { tags: MALFORMED }),
  "SerfNode.queryResults, an empty tag": ({ node }) =>
    node.queryResults("a", { tags: EMPTY }),
  "SerfNode.queryResults, a malformed condition": ({ node }) =>
    node.queryResults("a", { where: MALFORMED }),
  "SerfNode.respondTo, twice": ({ node }) => {
    node.respondTo("twice", () => "1");
    node.respondTo("twice", () => "2");
  },
  "RpcClient.connect, a malformed address": ({ library }) =>
    library.RpcClient.connect({ address: "[" }),
  "SerfNode.members, an empty condition": ({ node }) =>
    node.members({ where: EMPTY }),
  "RpcClient.connect, nothing listens": ({ library, unused }) =>
    library.RpcClient.connect({ address: unused }),
  "RpcClient.members, a malformed condition": ({ rpc }) =>
    rpc.members({ where: MALFORMED }),
  "RpcClient.join, nothing listens": ({ rpc, unused }) => rpc.join([unused]),
  "RpcClient.userEvent, too long": ({ rpc }) => rpc.userEvent("a", TOO_LONG),
  "RpcClient.installKey, without encryption": ({ rpc }) => rpc.installKey(KEY),
  "RpcClient.events, no buffer": ({ rpc }) => rpc.events({ bufferMax: 0 }),
  "RpcClient.queryResults, a malformed tag": ({ rpc }) =>
    rpc.queryResults("a", { tags: MALFORMED }),
  "RpcClient.queryResults, an empty tag": ({ rpc }) =>
    rpc.queryResults("a", { tags: EMPTY }),
  "HttpClient.members, a malformed tag": ({ http }) =>
    http.members({ tags: MALFORMED }),
  "HttpClient.userEvent, too long": ({ http }) => http.userEvent("a", TOO_LONG),
  "HttpClient.queryResults, a malformed tag": ({ http }) =>
    http.queryResults("a", { tags: MALFORMED }),
  "HttpClient.queryResults, a star as a tag": ({ http }) =>
    http.queryResults("a", { tags: { role: "*" } }),
  "HttpClient.queryResults, an empty tag": ({ http }) =>
    http.queryResults("a", { tags: EMPTY }),
  "HttpClient.queryResults, a malformed condition": ({ http }) =>
    http.queryResults("a", { where: MALFORMED }),
  "HttpClient.request, an unknown path": ({ http }) =>
    http.request("GET", "/v1/nothing"),
  "HttpClient.request, nothing listens": ({ library, unused }) =>
    new library.HttpClient({ address: `http://${unused}` }).request("GET", "/"),
};

/**
 * Makes each call with the library in `root`, against the program under test (see
 * `test/tools/serf.ts`).
 */
export async function errorsOf(root: string): Promise<Errors> {
  const library: typeof Library = await import(
    pathToFileURL(`${root}/lib/mod.ts`).href
  );
  await using cluster = new Cluster();
  await using stack = new AsyncDisposableStack();
  const agents = await startAgents(cluster);
  const node = await library.SerfNode.start({ bind, name: "node" });
  stack.defer(() => node.shutdown());
  const stopped = await library.SerfNode.start({ bind, name: "stopped" });
  await stopped.shutdown();
  const rpc = await library.RpcClient.connect({ address: agents.a.rpc.text });
  stack.defer(() => rpc.close());
  const { token } = JSON.parse(
    await agents.a.succeed("ours", "ui", ["-format=json"]),
  );
  const http = new library.HttpClient({
    address: `http://${agents.http}`,
    token,
  });
  const unused = cluster.takeAddress().text;
  const context = { library, node, stopped, rpc, http, unused };

  const errors: Record<string, Thrown> = {};
  for (const [name, call] of Object.entries(CALLS)) {
    try {
      const result = await call(context);
      if (result instanceof library.SerfNode) await result.shutdown();
    } catch (error) {
      errors[name] = thrownOf(error as Error);
    }
  }
  return errors;
}

function thrownOf(error: Error & Partial<Thrown>): Thrown {
  const classes: string[] = [];
  let prototype = Object.getPrototypeOf(error);
  while (prototype !== Object.prototype) {
    classes.push(prototype.constructor.name);
    prototype = Object.getPrototypeOf(prototype);
  }
  const { status, code } = error;
  return { classes, ...(status && { status }), ...(code && { code }) };
}
