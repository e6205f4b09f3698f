/**
 * Finds settings with which an agent starts, but which will probably cause problems later: a
 * missing script, a file that it cannot write, an address with a typo. `warnings.ts` shows them to
 * the operator.
 */

import { checkReplaceable, isMadeByService } from "../disk/usable.ts";
import { addressProblem, addressWarning } from "../net/seed_address.ts";
import { schemeOf, shownSeed } from "../net/seed_scheme.ts";
import { hasUsableSeed } from "./config/settings.ts";
import { serviceTagWarnings } from "../kit/service_tags.ts";
import { type MergedSettings, settingOf, SETTINGS } from "./config/table.ts";
import { DECLARATIONS } from "./config/parts.ts";
import type { WarningTopic } from "../parts/part.ts";
import { pathErrorText } from "../disk/denial.ts";
import { directoryOf } from "../disk/paths.ts";

/** The files that the agent itself writes after a command, each with that command. */
const CHANGED_FILES = { keyringFile: "serf keys", tagsFile: "serf tags" };

/** A wildcard address. A socket can listen on it, but no member can connect to it. */
const EVERYWHERE = /^(0\.0\.0\.0|\[?::\]?)(:\d*)?$/;

/** Strings that template engines and secret managers leave behind when a substitution fails. */
const PLACEHOLDER =
  /^(<no value>|<nil>|\$\{.*\}|\$\(.*\)|\$[A-Z_]+|\{\{.*\}\}|<%.*%>|ENC\[.*\])$/s;

/** Pairs of settings that are the minimum and the maximum of a duration. */
const RANGES = [
  ["viewWaitMinMs", "viewWaitMaxMs"],
  ["viewFlapWaitMinMs", "viewFlapWaitMaxMs"],
] as const;
const PERCENTS = ["viewShrinkPercent", "viewAlonePercent"] as const;

/** Returns the warnings, each a sentence without its period. */
export async function likelyProblems(
  settings: MergedSettings,
): Promise<readonly string[]> {
  const ofParts = async (topic: WarningTopic): Promise<string[]> => {
    const found: string[] = [];
    for (const { likelyProblems } of DECLARATIONS) {
      found.push(...await likelyProblems?.[topic]?.(settings) ?? []);
    }
    return found;
  };
  const warnings = [
    ...valueWarnings(settings),
    ...await ofParts("values"),
    ...seedWarnings(settings),
    ...await ofParts("scripts"),
  ];
  for (const [name, command] of Object.entries(CHANGED_FILES)) {
    const path = settings[name as keyof typeof CHANGED_FILES];
    const reason = path === "" ? undefined : await writeProblem(path);
    if (reason === undefined) continue;
    warnings.push(
      `'${command}' will not work here, because it could not write ${path}: ${reason}`,
    );
  }
  warnings.push(
    ...serviceTagWarnings(settings.tags),
    ...await ofParts("files"),
  );
  if (EVERYWHERE.test(settings.advertise)) {
    warnings.push(
      `No other member can reach this one at ${settings.advertise}, which ` +
        "'advertise' tells them",
    );
  }
  warnings.push(...await ofParts("addresses"));
  return warnings;
}

/**
 * Warns of values that a start accepts, as HashiCorp's agent does, but that are surely unintended.
 */
function valueWarnings(settings: MergedSettings): string[] {
  const keyOf = (name: keyof MergedSettings) => settingOf(name)?.key;
  const warnings: string[] = [];
  for (const { name, kind, label, takes } of SETTINGS) {
    const value = settings[name];
    if (kind !== "text" || typeof value !== "string") continue;
    if (value !== value.trim()) {
      warnings.push(
        `'${label}' begins or ends with white space, which is part of the value`,
      );
    }
    if (takes.startsWith("an address") && /^[^/]*[^/:]:\s*$/.test(value)) {
      warnings.push(
        `'${label}' has no port after its colon, perhaps a variable that is not set, ` +
          "so it means any port",
      );
    }
  }
  if (PLACEHOLDER.test(settings.rpcAuth.trim())) {
    warnings.push(
      "'rpc_auth' looks like a placeholder that was not replaced. It is used as " +
        "the token anyway, and others may be able to guess it",
    );
  }
  for (const [min, max] of RANGES) {
    if (settings[min] <= settings[max]) continue;
    warnings.push(`'${keyOf(min)}' is longer than '${keyOf(max)}'`);
  }
  for (const name of PERCENTS) {
    if (settings[name] <= 100) continue;
    warnings.push(`'${keyOf(name)}' is over 100 percent, which counts as 100`);
  }
  const { viewAlonePercent } = settings;
  if (viewAlonePercent < 100 && viewAlonePercent !== 50) {
    warnings.push(
      `'${
        keyOf("viewAlonePercent")
      }' has the same effect with any value below 100: ` +
        "an agent that has lost contact with all other members does not change its server lists",
    );
  }
  return warnings;
}

/** Warns of addresses to join that are probably wrong. */
function seedWarnings(settings: MergedSettings): string[] {
  // If no seed is usable, `resolveSettings` refuses the wrong ones, so they need no warning.
  const canJoin = hasUsableSeed(settings);
  return (["startJoin", "retryJoin"] as const).flatMap((name) => {
    const key = settingOf(name)?.key;
    return [...new Set(settings[name])].flatMap((seed) => {
      if (seed === "") return `'${key}' has an empty address`;
      if (schemeOf(seed) !== undefined) return [];
      const syntaxError = canJoin ? addressProblem(seed) : undefined;
      const warning = syntaxError === undefined
        ? addressWarning(seed)
        : `'${shownSeed(seed)}' ${syntaxError.what}; ${syntaxError.remedy}`;
      return warning === undefined ? [] : `'${key}': ${warning}`;
    });
  });
}

/**
 * Says why a file could not be replaced or created; `undefined` if it could. A missing directory
 * does not count if it may be created later.
 */
async function writeProblem(
  path: string,
): Promise<string | undefined> {
  try {
    await checkReplaceable(path, { needsDirectory: false });
    return undefined;
  } catch (error) {
    const isLater = error instanceof Deno.errors.NotFound &&
      isMadeByService(path);
    return isLater ? undefined : pathErrorText(directoryOf(path), error);
  }
}
