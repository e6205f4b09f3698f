/** The notes for the README and the other pages that a new user reads; see `notes.ts`. */

import pinned from "../../../build/deno/package.json" with { type: "json" };
import { eventually, on } from "./guides.ts";
import { type Page, SIMULATED } from "./notes.ts";
import { DENO } from "./sandbox.ts";

const NPX_DENO = `npx -y deno@${pinned.dependencies.deno}`;

export const INTRODUCTION: Readonly<Record<string, Page>> = {
  "README.md": {
    // This npx is in the place of the one that would download Deno.
    before: `cd serf
      install -m 755 /dev/stdin /usr/local/bin/npx << 'END'
#!/bin/sh
shift 2
exec ${DENO} "$@"
END`,
    notes: {
      [`${NPX_DENO} task demo`]: { stays: /n5 sees n1, n2, n3, n4, n5/ },
      [`${NPX_DENO} task test`]: { skipped: "this is one of the tests" },
      [`${NPX_DENO} task compile --all`]: {
        skipped: "downloads a Deno for each system",
      },
      [`${NPX_DENO} task compile`]: { first: "rm -rf dist" },
      "dist/serf agent -node=web1": { first: `${NPX_DENO} task compile` },
      // The last terminal that was opened is that of web2.
      "dist/serf why web2": { first: "kill -9 -- -$!" },
    },
  },
  "docs/quick-start.md": {
    machines: ["web1", "web2"],
    isOrdinaryUser: true,
    needs: ["jq"],
    before: "[ $(id -u) != 0 ] && ! command -v serf",
    notes: {
      "./serf keygen": { copied: ["keyring.json"] },
      "scp ": {
        skipped: "the machines have no SSH; the test copies the files",
      },
    },
    after: [
      // No handler of the page may answer a misspelled name.
      "true" +
      on(
        "web1",
        `! ./serf query -results dsik > report && grep '^web1 *no-handler' report &&
 ! ./serf rollout -where name=web1 deplyo v2`,
      ),
      // The last terminal that was opened is that of the agent.
      "true" + on("web2", "kill -9 -- -$!"),
      "true" +
      on(
        "web1",
        `${eventually("grep -x 'web2 has failed' members.log")} &&
        ! ./disks.sh > report && grep -E '^web1: [0-9]+ % full$' report &&
 grep -E '^web2: [a-z]' report`,
      ),
    ],
  },
  "docs/troubleshooting.md": {
    notes: {
      "serf why": { skipped: SIMULATED },
      "serf doctor": { skipped: SIMULATED },
    },
  },
};
