import assert from "node:assert/strict";
import { haproxyServer } from "../../../../../lib/parts/plugins/kinds/haproxy/config.ts";
import {
  ForeignChanges,
  type Observation,
} from "../../../../../lib/parts/plugins/kinds/haproxy/foreign_changes.ts";
import {
  type HaproxyServer,
  readRunningServers,
  type RunningServer,
} from "../../../../../lib/parts/plugins/kinds/haproxy/process.ts";

type Step = Partial<Observation>;

const SERVER: HaproxyServer = haproxyServer("a", undefined, {
  args: "",
  words: [],
  weight: 1,
  id: 1,
});
const CHANGED: Step = {
  found: [{ server: "a", text: "differs", commands: ["set server"] }],
};

function runningWith(agentState: number): Map<string, RunningServer> {
  return readRunningServers(`1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_check_state srv_port srv_agent_state
3 web 1 a 10.0.0.1 2 0 1 6 80 ${agentState}

# bkname/svname bkid/svid addr port - purge_delay used_cur
web/a 3/1 10.0.0.1 80 - 5000 0

`);
}

/** Plays one comparison every 10 seconds, and returns the seconds at which it warns. */
function warningTimes(...steps: Step[]): number[] {
  const times: number[] = [];
  let seconds = 0;
  const changes = new ForeignChanges(() => times.push(seconds));
  for (const step of steps) {
    changes.observe({
      processId: "1",
      uptimeSeconds: 100 + seconds,
      askedMs: seconds * 1_000,
      wanted: [SERVER],
      running: runningWith(0),
      found: [],
      ...step,
    }, seconds * 1_000);
    seconds += 10;
  }
  return times;
}

Deno.test("ForeignChanges warns of a repeated change once a minute", () => {
  const steps = Array.from({ length: 14 }, (_, i) => i % 2 ? CHANGED : {});
  assert.deepEqual(warningTimes(...steps), [10, 70, 130]);
});

Deno.test("ForeignChanges ignores a difference that has another cause", () => {
  const causes: Record<string, Step[]> = {
    "a start of the agent": [CHANGED, CHANGED],
    "a reload": [{}, { ...CHANGED, processId: "2" }],
    "a restart in a container": [{}, { ...CHANGED, uptimeSeconds: 10 }],
    "a join": [{ wanted: [] }, CHANGED],
    "a leave": [{}, { ...CHANGED, wanted: [] }],
    "a drain": [{}, { ...CHANGED, wanted: [{ ...SERVER, mode: "drain" }] }],
    "a new weight": [{}, { ...CHANGED, wanted: [{ ...SERVER, weight: 2 }] }],
    "a new port": [{}, { ...CHANGED, wanted: [{ ...SERVER, port: 81 }] }],
    "an agent check": [{ running: runningWith(22) }, CHANGED],
    "fixed arguments": [
      {},
      { found: [{ server: "a", text: "has other arguments", commands: [] }] },
    ],
  };
  for (const [cause, steps] of Object.entries(causes)) {
    assert.deepEqual(warningTimes(...steps), [], cause);
  }
});
