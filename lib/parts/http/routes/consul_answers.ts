/** The answers that Consul's clients follow; see `consul.ts`. */

import * as requests from "../../why/requests.ts";
import { utf8Bytes } from "../../../kit/bytes.ts";
import type { ViewMember } from "../../../views/member.ts";
import { type LiveView, withForgotten } from "../../../views/published.ts";
import { WeakMemo } from "../weak_memo.ts";
import type { AnyCall, HttpTarget, LastingCall } from "../endpoint.ts";
import { MemberLists } from "../member_lists.ts";
import type { HttpAnswer, Pieces } from "../message.ts";
import { Problem } from "../problem.ts";
import { rttMs } from "./coordinates.ts";
import { readDuration, waitForChange } from "../wait.ts";
import {
  ASKED_AGENT,
  type ConsulPath,
  type ConsulQuery,
  DATACENTER,
} from "./consul.ts";
import { ConsulCatalog, consulTags, type Indexed } from "./consul_catalog.ts";
import { CheckOutputs } from "./consul_outputs.ts";
import {
  catalogServiceOf,
  checksOf,
  healthOf,
  isPassing,
  nodeOf,
  nodeWithServicesOf,
  serviceChecksOf,
} from "./consul_records.ts";

const WAIT_DEFAULT_MS = 300_000;
const WAIT_MAX_MS = 600_000;
/**
 * Longest wait of a client whose index is higher than ours, ms. It is of another agent, behind a
 * balancer, or from before our clock was set back, so that the client may have missed a change.
 */
const UNKNOWN_INDEX_WAIT_MAX_MS = 10_000;

interface ConsulCall extends LastingCall, Pick<AnyCall, "ask"> {
  readonly path: Readonly<Record<string, string>>;
  readonly query: ConsulQuery;
}

/** An answer, and when it has changed last. */
interface Result {
  readonly index: number;
  /** How many it lists; absent if the answer is short. */
  readonly members?: number;
  /** Makes the JSON. Requests that wait need only the index, after each change. */
  body(): string | Promise<Pieces>;
}

type Members = readonly ViewMember[];

/** The paths of lists: how each shows a member, with one record or several. */
const LISTS = {
  "/catalog/nodes": nodeOf,
  "/catalog/service/{name}": catalogServiceOf,
  "/health/service/{name}": healthOf,
  "/health/checks/{name}": serviceChecksOf,
  "/health/node/{name}": checksOf,
  "/health/state/{state}": checksOf,
} satisfies Partial<Record<ConsulPath, Convert>>;

type ListPath = keyof typeof LISTS;
type Convert = (
  member: ViewMember,
  index: number,
) => object | readonly object[];

export class ConsulAnswers {
  readonly #view: Promise<LiveView>;
  readonly #catalog = new ConsulCatalog(Date.now());
  readonly #outputs = new CheckOutputs();
  readonly #lists = new Map(
    Object.keys(LISTS).map((path) => [
      path,
      new MemberLists((member, state: string) =>
        this.#textOf(path as ListPath, member, state)
      ),
    ]),
  );
  /** Many clients wait for the same members, and for the same services. */
  readonly #selected = new WeakMemo<Members, Members, string>();
  readonly #services = new WeakMemo<ConsulCatalog, string, number>();

  constructor(readonly target: HttpTarget) {
    this.#view = target.views.open({});
  }

  /** Answers as soon as there is more than the client has. */
  async answer(path: ConsulPath, call: ConsulCall): Promise<HttpAnswer> {
    const { wait = "", pretty } = call.query;
    const known = readIndex(call.query.index);
    const waitMs = wait === ""
      ? WAIT_DEFAULT_MS
      : Math.min(readDuration(wait, "wait"), WAIT_MAX_MS);
    const view = await this.#view;
    const read = () => {
      this.#catalog.update(withForgotten(view.published));
      return this.#read(path, call);
    };
    const { index, members = 0 } = read();
    if (known > 0) {
      await waitForChange(call, {
        limitMs: known > index
          ? Math.min(waitMs, UNKNOWN_INDEX_WAIT_MAX_MS)
          : waitMs,
        members,
        hasChanged: known < index,
        subscribe: (onChange) =>
          view.subscribe(() => {
            if (read().index !== index) onChange();
          }),
      });
    }
    const { held } = view.published;
    // Clients then keep what they have, as if Consul's servers had no leader.
    if (held?.by === "cold") {
      throw new Problem(500, `No cluster leader: ${held.text}`);
    }
    const result = read();
    const body = await result.body();
    return {
      headers: headersOf(result.index),
      body: pretty === undefined || typeof body !== "string"
        ? body
        : `${JSON.stringify(JSON.parse(body), null, 4)}\n`,
    };
  }

  #read(path: ConsulPath, call: ConsulCall): Result {
    const catalog = this.#catalog;
    const { name = "" } = call.path;
    const { query } = call;
    switch (path) {
      case "/catalog/datacenters":
        return {
          index: catalog.startIndex,
          body: () => JSON.stringify([DATACENTER]),
        };
      case "/catalog/services":
        return {
          index: catalog.servicesIndex,
          body: () => this.#servicesText(query),
        };
      case "/catalog/node/{name}": {
        const { index, members: [member] } = catalog.node(name);
        const body = () => JSON.stringify(nodeWithServicesOf(member, index));
        return { index, body };
      }
      case "/catalog/service/{name}":
      case "/health/service/{name}":
      case "/health/checks/{name}":
        return this.#list(path, catalog.service(name), call);
      case "/health/node/{name}":
        return this.#list(path, catalog.node(name), call);
      case "/catalog/nodes":
      case "/health/state/{state}":
        return this.#list(path, catalog.nodes, call);
      case "/kv/{+key}": {
        // Without an index to wait with, programs that look for keys would ask without a pause.
        const index = catalog.startIndex;
        const body = () => {
          const headers = headersOf(index);
          throw new Problem(404, "Serf has no key-value store", { headers });
        };
        return { index, body };
      }
    }
  }

  #servicesText(query: ConsulQuery): string {
    const catalog = this.#catalog;
    const textOf = (isCounted?: (member: ViewMember) => boolean) =>
      JSON.stringify(catalog.tagsByService(isCounted));
    return query["node-meta"] === undefined
      ? this.#services.of(catalog, () => textOf(), catalog.servicesIndex)
      : textOf((each) => isWanted(each, query));
  }

  /** The records of those members that the query wants. */
  #list(
    path: ListPath,
    { index, members }: Indexed,
    { ask, path: { state = "any" }, query }: ConsulCall,
  ): Result {
    const { near, pretty, tag, passing, "node-meta": meta } = query;
    const body = async () => {
      const selected = this.#selected.of(
        members,
        () => members.filter((member) => isWanted(member, query)),
        JSON.stringify([tag, passing, meta]),
      );
      const shown = path.startsWith("/health/")
        ? await this.#outputs.explain(
          selected,
          (nodes) => ask(requests.failedChecks, { nodes }),
        )
        : selected;
      const isPretty = pretty !== undefined;
      const shared = this.#lists.get(path);
      // Distances change all the time.
      const lists = near === undefined && !isPretty && shared
        ? shared
        : new MemberLists<string>((each) =>
          this.#textOf(path, each, state, isPretty)
        );
      const list = await lists.encode(
        sortedByDistance(shown, near, this.target),
        state,
      );
      const end = utf8Bytes(list.length > 1 ? "\n]\n" : "[]\n");
      return isPretty ? [...list.slice(0, -1), end] : list;
    };
    return { index, members: members.length, body };
  }

  /** The records that a list has of a member, with commas between them. */
  #textOf(
    path: ListPath,
    member: ViewMember,
    state: string,
    isPretty = false,
  ): string {
    const convert: Convert = LISTS[path];
    return [convert(member, this.#catalog.indexOf(member))].flat()
      .filter((record) =>
        state === "any" || "Status" in record && record.Status === state
      )
      .map((record) => isPretty ? indented(record) : JSON.stringify(record))
      .join();
  }
}

function headersOf(index: number): Readonly<Record<string, string>> {
  return {
    "X-Consul-Index": `${index}`,
    "X-Consul-KnownLeader": "true",
    "X-Consul-LastContact": "0",
  };
}

/** @returns 0, which is lower than every index, for a client that will not wait */
function readIndex(index = "0"): number {
  if (/^\d{0,20}$/.test(index)) return Number(index);
  throw new Problem(400, "index must be the X-Consul-Index of an answer");
}

/** An element of a list, as `JSON.stringify` would indent the whole. */
function indented(record: object): string {
  return `\n${JSON.stringify(record, null, 4)}`.replaceAll("\n", "\n    ");
}

function isWanted(
  member: ViewMember,
  { tag: wanted = [], passing, "node-meta": meta = [] }: ConsulQuery,
): boolean {
  const tags = wanted.length === 0 ? [] : consulTags(member);
  // In Consul, `passing` alone means true.
  const isHealthy = passing !== undefined && !/^(0|f|false)$/i.test(passing);
  return wanted.every((tag) => tags.includes(tag)) &&
    meta.every((pair) => {
      const [, key = "", value = ""] = /^([^:]*):?(.*)$/s.exec(pair) ?? [];
      return member.tags.get(key) === value;
    }) &&
    (!isHealthy || isPassing(member));
}

/** Members at an unknown distance come last. */
function sortedByDistance(
  members: readonly ViewMember[],
  near: string | undefined,
  target: Pick<HttpTarget, "name" | "coordinate">,
): readonly ViewMember[] {
  if (near === undefined) return members;
  const from = target.coordinate(near === ASKED_AGENT ? target.name : near);
  const distances = new Map(
    members.map((member) => [
      member,
      rttMs(from, target.coordinate(member.name)) ?? Infinity,
    ]),
  );
  const distanceOf = (member: ViewMember) => distances.get(member) as number;
  return members.toSorted((a, b) => {
    const [first, second] = [distanceOf(a), distanceOf(b)];
    return first === second ? 0 : first - second;
  });
}
