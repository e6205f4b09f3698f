/** What the tests of drains at a real HAProxy share. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../../lib/kit/bytes.ts";
import type { ViewMember } from "../../../../../lib/views/member.ts";
import type { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import type { HaproxyBench } from "./bench.ts";
import { memberAt } from "./setup.ts";

export const DRAINED = { drain: "yes" };
export const FAST = { server_args: "check inter 100ms" };
export const COOKIE = ["cookie S insert dynamic", "dynamic-cookie-key k"];
export const STICK_TABLE = ["stick-table type ip size 1k", "stick on src"];

/** Who answers six requests, each name once. */
export async function answers(
  { url }: HaproxyBench,
  cookie = "",
): Promise<string> {
  const names = new Set<string>();
  for (let i = 0; i < 6; i++) {
    const headers = { connection: "close", cookie };
    names.add(await (await fetch(url, { headers })).text());
  }
  return [...names].sort().join();
}

/** Makes a first request, and returns the cookie that it gets, if any. */
export async function firstVisit({ url }: HaproxyBench): Promise<string> {
  const response = await fetch(url, { headers: { connection: "close" } });
  await response.text();
  return response.headers.get("set-cookie")?.split(";")[0] ?? "";
}

export async function assertConfirmed(
  plugin: PluginBench,
  node: string,
  isDraining = true,
): Promise<void> {
  assert.equal((await plugin.verdict(node, isDraining)).obstacle, undefined);
}

interface SlowServer extends Disposable {
  member(tags?: Readonly<Record<string, string>>): ViewMember;
  finish(): void;
  hasRequest(): Promise<unknown>;
}

/** A server whose first requests stay open until `finish`. */
export function slowServer(haproxy: HaproxyBench, name: string): SlowServer {
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  const web = memberAt(haproxy.serve(name, promise));
  return {
    member: (tags = {}) => web(name, tags),
    finish,
    hasRequest: () =>
      until(
        "the request",
        async () => (await haproxy.column("scur"))[name] === "1",
      ),
    [Symbol.dispose]: finish,
  };
}

interface AgentProgram extends AsyncDisposable {
  readonly port: string;
  /** The arguments of a server that it checks. */
  readonly args: string;
  say(answer: string): void;
  answersAgain(): Promise<void>;
}

/** The program behind an agent check. It counts its answers. */
export function agentProgram(
  haproxy: HaproxyBench,
  answer: string,
): AgentProgram {
  const port = haproxy.takePort();
  const listener = Deno.listen({ hostname: "127.0.0.1", port: Number(port) });
  let count = 0;
  let isOpen = true;
  const answering = (async () => {
    while (isOpen) {
      // HAProxy may reset a connection before we have accepted it.
      using conn = await listener.accept().catch(() => undefined);
      if (conn === undefined) continue;
      await conn.write(utf8Bytes(`${answer}\n`)).catch(() => {});
      count++;
    }
  })();
  return {
    port,
    say: (next: string): void => void (answer = next),
    args: `check inter 100ms agent-check agent-port ${port} agent-inter 100ms`,
    async answersAgain(): Promise<void> {
      const before = count;
      await until("answers of the agent check", () => count > before + 6);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      isOpen = false;
      listener.close();
      await answering;
    },
  };
}
