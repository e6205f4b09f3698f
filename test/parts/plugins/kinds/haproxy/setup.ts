/** What the tests of the plug-in for HAProxy share. */

import type { ViewMember } from "../../../../../lib/views/member.ts";
import { lacks } from "../../../../tools/programs.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { HaproxyBench } from "./bench.ts";
import type { EntryJson } from "../../../../tools/plugins/harness.ts";

type Tags = Readonly<Record<string, string>>;

/** A test beside a real HAProxy, whose backend "web" has these further lines. */
export function testWithHaproxy(
  name: string,
  use: (haproxy: HaproxyBench) => Promise<void>,
  backend: readonly string[] = [],
): void {
  Deno.test({
    name: `haproxy: ${name}`,
    ignore: lacks("haproxy"),
    async fn() {
      await using haproxy = await HaproxyBench.start(backend);
      await use(haproxy);
    },
  });
}

/** The entry of a plug-in for the backend "web" of this HAProxy. */
export function entryFor({ file, socket }: HaproxyBench, more = {}): EntryJson {
  return { use: "haproxy", backend: "web", file, socket, ...more };
}

/** Makes members with a service on this port. */
export function memberAt(
  port: string,
): (name: string, tags?: Tags, more?: Partial<ViewMember>) => ViewMember {
  return (name: string, tags = {}, more = {}) =>
    viewMember(name, { port, ...tags }, { ip: "127.0.0.1", ...more });
}

/** Makes a member whose web server answers with its name. */
/** Starts a web server, and makes the member that offers it. */
export function serving(
  haproxy: HaproxyBench,
  name: string,
): (tags?: Tags) => ViewMember {
  const web = memberAt(haproxy.serve(name));
  return (tags = {}) => web(name, tags);
}
