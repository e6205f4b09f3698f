/** Situations with queries, including key changes. */

import { pause } from "../../../../test/tools/until.ts";
import { randomKey, writeKeyring } from "../keys.ts";
import type { Machine } from "../machine.ts";
import type { Site } from "../site.ts";
import type { Situation } from "../situation.ts";

/** Flags of `serf query`, and who must answer. `a1` has the role `db`, the others `web`. */
const FORMS: readonly (readonly [flags: string, answers: string])[] = [
  ["-no-ack", "a1 a2 a3"],
  ["-relay-factor=1", "a1 a2 a3"],
  ["-format=text", "a1 a2 a3"],
  ["-node=a1", "a1"],
  ["-node=a2 -node=a3", "a2 a3"],
  ["-node=nobody", ""],
  ["-tag role=web", "a2 a3"],
  ["-tag role=db|web", "a1 a2 a3"],
  ["-tag role=^w", "a2 a3"],
  ["-tag zone=.+", ""],
  ["-tag role=web -node=a2", "a2"],
];

function withKeyring({ name }: Machine): string[] {
  return [`-keyring-file=${name}.keys`];
}

/**
 * Replaces the key in the three steps that both programs have.
 *
 * @returns the new key
 */
async function replaceKey(
  site: Site,
  at: Machine,
  old: string,
): Promise<string> {
  const key = randomKey();
  for (
    const [step, value] of [["install", key], ["use", key], ["remove", old]]
  ) {
    const { code } = await at.serf("keys", `-${step}=${value}`);
    site.check(code === 0, `keys -${step} succeeds`);
  }
  return key;
}

export const QUERIES: readonly Situation[] = [
  {
    name: "query-forms",
    title: "eleven forms of `serf query`",
    async play(site) {
      const [a1, a2, a3] = await site.machines("a1", "a2", "a3");
      await site.start(
        [a1, a2, a3],
        (each) => [`-tag=role=${each === a1 ? "db" : "web"}`],
      );
      for (const [flags, expected] of FORMS) {
        const answers = await site.query(
          a1,
          "-timeout=2s",
          ...flags.split(" "),
        );
        site.check(
          answers.join(" ") === expected,
          `${flags} is answered by "${expected}"`,
        );
      }
    },
  },
  {
    name: "query-slow-member",
    title: "a member is stopped for the first 2 s of a query",
    async play(site) {
      const [a1, , a3] = await site.cluster("a1", "a2", "a3");
      a3.signal("SIGSTOP");
      const answers = site.query(a1, "-timeout=8s");
      await pause(2_000);
      a3.signal("SIGCONT");
      site.check((await answers).includes(a3.node), "a3 answers");
    },
  },
  {
    name: "query-while-alone",
    title: "a lone agent asks and replaces its key twice; later one joins",
    isQuick: true,
    promises: ["late", "other"],
    async play(site) {
      const [a1, a2] = await site.machines("a1", "a2");
      const first = randomKey();
      writeKeyring("a1.keys", [first]);
      await a1.start(...withKeyring(a1));
      const second = await replaceKey(site, a1, first);
      const key = await replaceKey(site, a1, second);
      await site.query(a1, "-timeout=1s");
      await pause(8_000);
      writeKeyring("a2.keys", [key]);
      await a2.start(a1.asSeed, ...withKeyring(a2));
      await site.agree();
      await pause(3_000);
      // As text: HashiCorp's agent can leave a file that is no JSON.
      const keyring = Deno.readTextFileSync("a2.keys");
      const hasRetired = keyring.includes(first) || keyring.includes(second);
      site.check(!hasRetired, "a2 has no retired key");
    },
  },
  {
    name: "key-then-crash",
    title: "the key is replaced; then a crash and a leave",
    async play(site) {
      const machines = await site.machines("a1", "a2", "a3", "a4");
      const [a1, , a3, a4] = machines;
      const key = randomKey();
      for (const { name } of machines) writeKeyring(`${name}.keys`, [key]);
      await site.start(machines, withKeyring);
      await replaceKey(site, a1, key);
      await a3.stop("SIGKILL");
      await site.sees(a1, a3, "failed");
      await a4.stop("SIGINT");
      await site.sees(a1, a4, "left");
      await site.event(a1);
    },
  },
];
