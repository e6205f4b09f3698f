/**
 * The commands in `docs/troubleshooting.md` and `docs/reference/keys.md` print what the pages
 * show, and in other situations what `operations.txt` does.
 *
 * Members that `serf why` explains are simulated, so that the cause is known and
 * the output is the same each time. `serf keys` asks real agents. A line `...` stands for any
 * lines.
 */

import assert from "node:assert/strict";
import { doctorText } from "../../cmd/doctor.ts";
import { whyText } from "../../cmd/why.ts";
import { examine } from "../../lib/parts/why/agent_doctor.ts";
import type { DoctorInput } from "../../lib/parts/why/doctor_input.ts";
import { reportOf } from "../../lib/parts/why/report.ts";
import { type Cause, type Verdict, WORDS } from "../../lib/parts/why/words.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { until } from "../tools/until.ts";
import type { IncidentName, Role } from "../tools/sim/incidents.ts";
import { investigate, type Moment } from "../tools/sim/investigation.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { HEALTHY } from "../parts/why/healthy.ts";

const TEXTS = [
  "../../docs/troubleshooting.md",
  "../../docs/reference/keys.md",
  "operations.txt",
].map((
  path,
) => Deno.readTextFileSync(new URL(path, import.meta.url)));

interface Example {
  readonly line: string;
  readonly output: string;
}

/** In the order of the texts. */
function examples(): Example[] {
  const blocks = TEXTS.join("").matchAll(
    /^```console\n\$ (.*)\n([^]*?)^```$/gm,
  );
  return [...blocks].map(([, line = "", output = ""]) => ({ line, output }));
}

/** The incidents behind the examples of `serf why`, in their order, and who asks when. */
const ASKED: readonly (readonly [IncidentName, Role, Moment])[] = [
  ["killed", "third", "during"],
  ["machineGone", "third", "during"],
  ["stopped", "third", "during"],
  ["slow", "third", "during"],
  ["loss", "third", "during"],
  ["halves", "third", "during"],
  ["oneWay", "neighbour", "during"],
  ["rolling", "third", "10 s after"],
  ["stoppedBriefly", "third", "10 s after"],
  ["twins", "third", "during"],
];

function assertShown(example: Example, printed: string): void {
  const pattern = example.output.trimEnd().split("\n").map((line) =>
    line === "..." ? "(?:.*\n)*?" : `${RegExp.escape(line)}\n`
  ).join("");
  assert.match(
    printed,
    new RegExp(`^${pattern}$`),
    `$ ${example.line}\n${printed}`,
  );
}

/** What happened around web3, asked at web1, and what the verdict says besides the cause. */
const INCIDENTS: Readonly<
  Partial<Record<Cause, readonly [happened: string, more?: Partial<Verdict>]>>
> = {
  crashed: ["A process was killed"],
  hung: ["A process stands still, or swaps"],
  turnsAway: ["A process behind a proxy was killed"],
  silent: ["A machine or its cable is dead"],
  misaddressed: ["A machine has a new address", { detail: "10.0.0.33" }],
  isolated: ["One member is cut off, asked there", { blamed: ["web1"] }],
  cannotSend: ["No IPv6 or no route, asked there", {
    blamed: ["web1"],
    detail: "the IPv6 address [fd00::3]:7946: network is unreachable",
  }],
  cut: ["The network is in two parts", { detail: "2" }],
  link: ["Two members do not reach each other", { detail: "web1" }],
  oneWay: ["Packets pass one way only", { detail: "web3 > web1" }],
  udpFiltered: ["A firewall drops UDP"],
  tcpFiltered: ["A firewall drops TCP", { detail: "web1" }],
  refusal: ["A firewall refuses TCP", { detail: "web1" }],
  mtu: ["Long packets are lost"],
  lossy: ["One member loses packets", {
    detail: "9 of 24 pings got no answer in time",
  }],
  loss: ["The network loses packets"],
  keyDiffers: ["A wrong, old or lost key", { detail: "10.0.0.3:7946" }],
  labelDiffers: ["Another label", { detail: "10.0.0.3:7946" }],
  claimed: ["Two members with one name", { detail: "10.0.0.9:7946" }],
  slow: ["An overloaded member", { detail: "0" }],
  checkFails: ["A service is down", {
    detail: "gets no traffic: its check web has failed",
  }],
  held: ["All services are down", {
    detail:
      "its check web has failed. The server lists retain it because no server is healthy (check critical, port answers), until at most 30 s after one is healthy",
  }],
  flaps: ["A service or member flaps", {
    detail: "failed 3 times within 10 min",
  }],
  drained: ["A member drains", { detail: "it has been drained since 08:46" }],
  balancerDown: ["The balancer does not reach it", {
    detail: "HAProxy has web3 DOWN: connection timed out (plug-in web at web1)",
  }],
  notInStep: ["The balancer does not run", {
    detail: "the list is not in step: nginx does not run (plug-in web at web1)",
  }],
  noPort: ["A member lacks the tag `port`"],
  unselected: ["A plug-in has a typo in `where`", {
    detail: "plug-in web selects no member",
  }],
  wasUnreachable: ["A link comes and goes", {
    detail:
      "web1 removed it from its server lists as unreachable 3 times, last 20 s ago",
  }],
  replaced: ["Another member has its address", { detail: "api2" }],
  left: ["A member left"],
  forced: ["A member was forced out", { detail: "web2" }],
  paused: ["A process stalled", { detail: "40000" }],
  restarted: ["A process was restarted"],
};

Deno.test("serf why has the words of the table for each incident", () => {
  const rows = Object.entries(INCIDENTS).map(([cause, [happened, more]]) => {
    const { says, advice } = WORDS[cause as Cause];
    const verdict: Verdict = {
      cause: cause as Cause,
      isCertain: true,
      blamed: ["web3"],
      agoMs: 0,
      detail: "",
      ...more,
    };
    return [happened, says("web3", verdict), advice];
  });
  const shown = TEXTS.at(-1)?.split("| What happened")[1]?.split("\n\n")[0] ??
    "";
  const cells = shown.split("\n").slice(2).map((line) =>
    line.slice(2, -2).split(" | ").map((cell) => cell.trim())
  );
  assert.deepEqual(cells, rows);
});

Deno.test("serf why prints what the examples show", () => {
  const shown = examples().filter(({ line }) => line.startsWith("serf why"));
  assert.equal(shown.length, ASKED.length);
  for (const [i, example] of shown.entries()) {
    const [name, caller, moment] = ASKED[i] as typeof ASKED[number];
    const cell = investigate(name, 2).find((each) =>
      each.asker === caller && each.moment === moment && each.all &&
      each.subject === "victim"
    );
    assert(cell);
    assert.equal(example.line, `serf why -all ${cell.given.subject}`);
    assertShown(example, whyText(reportOf(cell.given), { all: true }));
  }
});

/** What the doctor sees in each example, in their order. */
const SEEN: readonly Partial<DoctorInput>[] = [
  {
    advertised: { address: "192.0.2.1:7946", isOurs: false },
    testResults: new Map([["b", {
      shortMs: undefined,
      longMs: undefined,
      stream: "answered",
    }]]),
  },
  { members: HEALTHY.members.slice(0, 1), testResults: new Map(), expect: 0 },
  {
    seeds: [{
      address: "no-such-host.invalid",
      isOwn: false,
      error: "lookup no-such-host.invalid: no such host",
    }],
  },
  { otherKeys: ["127.0.0.1"] },
  { otherLabels: ["127.0.0.1"] },
];

Deno.test("serf doctor prints what the examples show", () => {
  const shown = examples().filter(({ line }) => line.startsWith("serf doctor"));
  assert.equal(shown.length, SEEN.length);
  for (const [i, example] of shown.entries()) {
    assertShown(example, doctorText(examine({ ...HEALTHY, ...SEEN[i] })));
  }
});

Deno.test("serf keys prints what the examples show", async () => {
  const shown = examples().filter(({ line }) => line.startsWith("serf keys"));
  assert.equal(shown.length, 2);
  const key = /^(\S{44}) /m.exec(shown[1]?.output ?? "")?.[1];
  const ring = JSON.stringify([key]);
  using folder = tempFolder({ n1: ring, n2: ring });
  await using agent = await TestAgent.start("n1", {
    keyringFile: folder.at("n1"),
  });
  await using b = await TestAgent.start("n2", { keyringFile: folder.at("n2") });
  await b.agent.join([agent.gossipAddress], false);
  await until("two members", () => agent.agent.members().length === 2);
  for (const example of shown) {
    const { code, stdout } = await serf(example.line.split(" ").slice(1), {
      agent,
    });
    assert.equal(code, 0, stdout);
    assertShown(example, stdout);
  }
});
