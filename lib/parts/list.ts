/**
 * Lists the parts of an agent: its built-in subsystems, such as health checks and discovery.
 *
 * `part.ts` describes their life cycle. The other tables of this file are
 * derived from `PARTS`. `lib/README.md` lists the documentation and tests that a new part needs.
 */

import type { RpcHandlersFor } from "../rpc/port/rpc_handlers.ts";
import { checks } from "./checks/part.ts";
import { discovery } from "./discovery/part.ts";
import { dns } from "./dns/part.ts";
import { drains } from "./drains/part.ts";
import { handlers } from "./handlers/part.ts";
import { http } from "./http/part.ts";
import { journal } from "./journal/part.ts";
import { keys } from "./keys/part.ts";
import type { Part } from "./part.ts";
import { plugins } from "./plugins/part.ts";
import { pushedFiles } from "./pushed_files/part.ts";
import { rollout } from "./rollout/part.ts";
import { snapshot } from "./snapshot/part.ts";
import { syslog } from "./syslog/part.ts";
import { telemetry } from "./telemetry/part.ts";
import { tlsControl } from "./tls_control/part.ts";
import { tokens } from "./tokens/part.ts";
import { why } from "./why/part.ts";

/** The parts by the names of their directories, in the order in which they open. */
export const PARTS = {
  syslog,
  telemetry,
  tokens,
  pushedFiles,
  snapshot,
  journal,
  plugins,
  handlers,
  discovery,
  tlsControl,
  http,
  dns,
  // These open on demand.
  checks,
  drains,
  keys,
  rollout,
  why,
};

export type PartName = keyof typeof PARTS;

type AnyDeclaration = (typeof PARTS)[PartName];

/** The type of a field, in each part that has it. */
type FieldOf<Field extends keyof Part> = Extract<
  AnyDeclaration,
  Record<Field, unknown>
>[Field];

/** Turns `A | B` into `A & B`. */
type AllOf<Union> =
  (Union extends unknown ? (each: Union) => void : never) extends
    (all: infer All) => void ? All : never;

/** Merges the tables that all parts declare under `field` into a single table. */
function joined<
  Field extends "outerKeys" | "requests" | "settings",
>(field: Field): AllOf<FieldOf<Field>> {
  const tables = Object.values<Part>(PARTS).map((part) => part[field]);
  return Object.assign({}, ...tables);
}

/** The settings that parts declare. */
export const PART_SETTINGS = joined("settings");
/** The top-level configuration keys that hold a nested object of a part's settings. */
export const PART_OUTER_KEYS = joined("outerKeys");
/** The client requests that parts handle. */
export const PART_REQUESTS = joined("requests");

/** A module with the HTTP endpoints of a part. */
export type EndpointsModule = Awaited<ReturnType<FieldOf<"endpoints">>>;

/** Loads the HTTP endpoints of all parts that have any. */
export function loadEndpoints(): Promise<readonly EndpointsModule[]> {
  return Promise.all(
    Object.values(PARTS).flatMap((part) =>
      "endpoints" in part ? part.endpoints() : []
    ),
  );
}

/** The settings that parts parse, with their types after parsing. */
export type ParsedSettings = AllOf<Awaited<ReturnType<FieldOf<"parse">>>>;

/** An RPC handler for each of `PART_REQUESTS`. */
export type PartRpcHandlers = RpcHandlersFor<typeof PART_REQUESTS>;
