/**
 * Connects health checks to the agent, as one of its parts (`lib/parts/part.ts`). It parses the
 * `checks` setting, starts a `CheckDriver`, and passes requests, queries and reloads on to that
 * driver.
 *
 * The checks test this member's own services. Their results reach the cluster like this:
 *
 *     results ──▶ state of each check ──▶ the `check` tag ──▶ other members, and their views
 *                                                                   │
 *     the output of a check ◀────────── a query ◀── `serf why` asks for the details
 */

import type { RpcHandlersFor } from "../../rpc/port/rpc_handlers.ts";
import type {
  LoadedPart,
  PartAgent,
  RestartNotes,
  ServiceHealth,
} from "../part.ts";
import { waitAtMost } from "../../system/clock.ts";
import { ConfigError } from "../../system/start_error.ts";
import {
  encodeOutputPart,
  encodePage,
  pageStartOf,
} from "../../views/failed_check.ts";
import { CheckDriver } from "./driver.ts";
import { type CheckSpec, readChecks } from "./entry.ts";
import { initialLevels } from "./initial_levels.ts";
import type { ChecksSettings } from "./settings.ts";
import type * as requests from "./requests.ts";
import { failuresOf, tagsOf } from "./tags.ts";
import { checkWarnings, type SettingsForWarnings } from "./warnings.ts";

/** How long the start of an agent waits for the first results of its checks. */
const FIRST_RESULTS_MS_MAX = 2_000;

interface CheckedAgent extends PartAgent {
  /** The settings of its start. A reload may have opened this part since. */
  readonly started: ChecksSettings;
  readonly process: { readonly restartNotes?: RestartNotes | undefined };
}

export const part: LoadedPart<
  SettingsForWarnings,
  CheckedAgent,
  ServiceHealth
> = {
  failure: "Invalid check: ",
  validators: { checks: checksOf },
  warnings: checkWarnings,

  initialTags(settings, notes) {
    const specs = checksOf(settings);
    const failures = failuresOf(specs, initialLevels(specs, notes));
    return (fits) => tagsOf(failures, fits);
  },

  async open(agent, settings) {
    const driver = new CheckDriver(agent);
    const { started, process: { restartNotes } } = agent;
    driver.replace(
      checksOf(settings),
      initialLevels(checksOf(started), restartNotes),
    );
    // A member that joins with its first results needs no update afterwards.
    await waitAtMost(FIRST_RESULTS_MS_MAX, driver.runAll());
    return {
      answers: {
        checks: () => driver.reports(),
        reportCheck: (report) => driver.report(report),
        runChecks: async ({ name }) =>
          name === "" ? await driver.runAll() : [await driver.run(name)],
      } satisfies RpcHandlersFor<typeof requests>,
      service: driver,
      restartNote: () => Object.fromEntries(driver.levels()),
      answerer: () => (query) => {
        const start = pageStartOf(query.payload);
        agent.answer(
          query,
          start === undefined
            ? encodeOutputPart(driver.reports(), query.payload) ??
              driver.encodeFailedChecks()
            : encodePage(driver.reports(), start),
        );
      },
      reload(next) {
        const specs = checksOf(next);
        return () => {
          driver.replace(specs);
          return [];
        };
      },
      close: () => driver.close(),
    };
  },
};

/**
 * Parses the `checks` setting.
 *
 * @throws {AggregateError} with a `ConfigError` for each validation error
 */
function checksOf({ checks }: ChecksSettings): readonly CheckSpec[] {
  const errors: ConfigError[] = [];
  const specs = readChecks(checks, ({ message }, item) => {
    const details = { setting: "checks", item, remedy: "has this check" };
    errors.push(new ConfigError(`Invalid check: ${message}`, details));
  });
  if (errors.length > 0) throw new AggregateError(errors);
  return specs;
}
