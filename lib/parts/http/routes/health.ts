/**
 * `/healthz` and `/readyz`: whether to restart this agent, and whether to rely on it.
 *
 * - Healthy (liveness): the process runs its timers on time. If it does not, a restart may help.
 * - Ready (readiness): the agent knows the cluster and takes part in it. A restart would not help
 *   here, so a supervisor must not restart the agent because `/readyz` fails.
 *
 * Many probers cannot send a token. So these endpoints need none, and their responses name no
 * members.
 */

import * as requests from "../../../rpc/requests.ts";
import type { RpcPlugin } from "../../../rpc/protocol.ts";
import type { MemberStatus } from "../../../serf/member/member.ts";
import { isDraining } from "../../../views/member.ts";
import type { Held, LiveView } from "../../../views/published.ts";
import type { App } from "../app.ts";
import { type HttpResponse, json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import {
  flag,
  list,
  object,
  optional,
  text,
  type ValueOf,
} from "../../../kit/schema.ts";
import { monotonicMs, pause } from "../../../system/clock.ts";

/** Timers this late fail `/healthz`, because other members begin to suspect this one, ms. */
const DELAY_MAX_MS = 1_000;
/** Requests within this time share one measurement of the delay, ms. */
const DELAY_AGE_MAX_MS = 50;
/**
 * The maximum number of names in `/readyz?plugins=`. It limits the response to a client without a
 * token.
 */
const PLUGINS_MAX = 64;

const CHECK = object({
  name: text("Which check"),
  ok: flag("Whether it has passed"),
  text: text("The human-readable result"),
});
const REPORT = object({
  ok: flag(
    "Whether all checks pass; the status is then 200, and otherwise 503",
  ),
  checks: list(CHECK, "In a fixed order"),
});

/** Registers both routes. `/healthz` tests the event loop and the timers of the gossip engine. */
export function addHealth(app: App): void {
  let view: Promise<LiveView> | undefined;
  let measuredMs = -Infinity;
  let delay = Promise.resolve(0);
  /** Measures the delay of the event loop: how late a zero timer fires, ms. */
  const loopDelay = (): Promise<number> => {
    const startMs = monotonicMs();
    if (startMs - measuredMs >= DELAY_AGE_MAX_MS) {
      measuredMs = startMs;
      delay = pause(0).then(() => monotonicMs() - startMs);
    }
    return delay;
  };

  app.add("GET", "/healthz", {
    about: "Check whether this agent runs its timers on time (liveness)",
    answer: REPORT,
    alsoStatus: 503,
  }, async () =>
    reportOf([
      delayCheck("loop", "Process", await loopDelay()),
      delayCheck("timers", "Gossip", app.agent.overdueMs),
    ]));

  app.add("GET", "/readyz", {
    about:
      "Check whether this agent knows the cluster and takes part in it (readiness)",
    query: {
      plugins: optional(
        text(
          "Comma-separated names of plug-ins that must be in step, and must not have all servers down",
        ),
      ),
    },
    answer: REPORT,
    alsoStatus: 503,
  }, async ({ ask, query }) => {
    const { published } =
      await (view ??= app.agent.views.open({}, { ports: [] }));
    const members = app.agent.members();
    const self = members.find(({ name }) => name === app.agent.name);
    const checks = readyChecks({
      status: self?.status ?? "none",
      isDraining: self !== undefined && isDraining(self.tags),
      held: published.held,
      othersAlive:
        members.filter((each) => each.status === "alive" && each !== self)
          .length,
      suspects: app.agent.suspectCount,
    });
    const names = query.plugins?.split(",") ?? [];
    if (names.length > PLUGINS_MAX) {
      throw new HttpProblem(
        400,
        `plugins may have at most ${PLUGINS_MAX} names`,
      );
    }
    const { plugins } = await ask(requests.plugins, undefined);
    return reportOf([
      ...checks,
      ...names.map((name) => pluginCheck(name, plugins)),
    ]);
  });
}

function reportOf(checks: readonly ReadinessCheck[]): HttpResponse {
  const ok = checks.every((check) => check.ok);
  return json({ ok, checks }, { status: ok ? 200 : 503 });
}

export type ReadinessCheck = ValueOf<typeof CHECK>;

function check(name: string, ok: boolean, text: string): ReadinessCheck {
  return { name, ok, text };
}

/** Returns a check that fails if something is `DELAY_MAX_MS` or more late. */
export function delayCheck(
  name: string,
  what: string,
  delayMs: number,
): ReadinessCheck {
  return delayMs < DELAY_MAX_MS
    ? check(name, true, `${what} on time`)
    : check(name, false, `${what} ${Math.round(delayMs)} ms late`);
}

interface Readiness {
  /** The status of the agent's own member. */
  readonly status: MemberStatus;
  readonly isDraining: boolean;
  /**
   * Why the view of all members is held, if it is. The agent is not ready if it has not found the
   * cluster yet, or reaches no other member. A `shrink` hold does not count.
   */
  readonly held: Held | undefined;
  /** How many other members count as alive. */
  readonly othersAlive: number;
  /** How many of those currently do not answer. */
  readonly suspects: number;
}

/** Returns the checks of `/readyz`, apart from those of plug-ins. */
export function readyChecks(
  { status, isDraining, held, othersAlive, suspects }: Readiness,
): ReadinessCheck[] {
  return [
    held?.by === "cold"
      ? check("seed", false, held.text)
      : check("seed", true, "Has found the cluster"),
    status !== "alive"
      ? check(
        "member",
        false,
        `Is ${status === "none" ? "no member yet" : status}`,
      )
      : isDraining
      ? check("member", false, "Is drained")
      : check("member", true, "Is in the cluster"),
    held?.by === "alone"
      ? check("connected", false, "Reaches no other member")
      : check(
        "connected",
        // A partition shows first as many suspects, because members fail only after a timeout.
        suspects <= (othersAlive + 1) / 2,
        othersAlive === 0
          ? "No other member is alive"
          : suspects === 0
          ? "Reaches the others"
          : `Reaches ${othersAlive - suspects} of ${othersAlive} others`,
      ),
  ];
}

/**
 * Checks that a plug-in is in sync: the program that it configures, such as HAProxy, serves the
 * current members. The check also fails if that program has servers and all of them are down. If a
 * single server that is down failed the check, all load balancers would become unready together.
 * The text gives no reason, because that could name members and files; `/v1/plugins` has it.
 */
function pluginCheck(
  name: string,
  plugins: readonly Pick<
    RpcPlugin,
    "name" | "in_step" | "awaits_reload" | "servers"
  >[],
): ReadinessCheck {
  const plugin = plugins.find((each) => each.name === name);
  const { up = 0, down = [] } = plugin?.servers ?? {};
  if (up === 0 && down.length > 0) {
    return check(`plugin ${name}`, false, "All its servers are down");
  }
  // Every load balancer awaits that reload at the same time, and each serves all members.
  if (plugin?.awaits_reload) {
    return check(`plugin ${name}`, true, "Awaits a reload");
  }
  const text = plugin === undefined
    ? "Is not configured"
    : `Is ${plugin.in_step ? "" : "not "}in step`;
  return check(`plugin ${name}`, plugin?.in_step === true, text);
}
