/**
 * The mutations that tests apply to engines, each with the rule of `lib/sim/check/checkers.ts` that
 * must catch it.
 */

import type { SerfConfig } from "../../lib/serf/config.ts";
import type { Output } from "../../lib/serf/output.ts";
import type { SimSettings } from "../../lib/sim/cluster.ts";
import type { EngineMutation } from "./mutant_engine.ts";

export interface MutationCase {
  /** What an engine with this mutation does. */
  readonly what: string;
  readonly rule: string;
  /** Makes the mutation of one engine. */
  readonly make: () => EngineMutation;
  readonly settings?: SimSettings;
  /** Whether every second node of the cluster follows HashiCorp's rules. */
  readonly isMixed?: boolean;
}

export const MUTATION_CASES: readonly MutationCase[] = [
  {
    what: "never takes back a death",
    rule: "agreement",
    make: neverTakesBack,
  },
  {
    what: "never takes back a death",
    rule: "not called dead",
    make: neverTakesBack,
  },
  {
    what: "accepts lower incarnations",
    rule: "never back",
    make: () => ({ believesLastWord: true }),
  },
  {
    what: "raises the incarnations of others",
    rule: "owner raises",
    make: () => ({
      message: (message) =>
        message.kind === "suspect"
          ? { ...message, incarnation: message.incarnation + 1 }
          : message,
    }),
  },
  {
    what: "calls itself what others call it",
    rule: "self alive",
    make: () => ({ believesAccusations: true }),
  },
  {
    what: "garbles names",
    rule: "no inventions",
    make: () => ({
      message: (message) =>
        message.kind === "alive" && message.node.name === "n1"
          ? { ...message, node: { ...message.node, name: "n!" } }
          : message,
    }),
  },
  {
    what: "delivers user events twice",
    rule: "at most once",
    make: () => ({
      output: (output) =>
        output.kind === "event" && output.event.type === "user"
          ? [output, output]
          : [output],
    }),
  },
  {
    what: "swaps user events",
    rule: "sent order",
    make: swapsEvents,
  },
  {
    what: "does not save which events it delivered",
    rule: "at most once",
    make: () => ({
      output: (output) => {
        if (output.kind !== "persist") return [output];
        const text = output.text.replaceAll(/^event-clock: .*\n/gm, "");
        return [{ ...output, text }];
      },
    }),
  },
  ...[false, true].map((isMixed) => ({
    what: "runs the events of the past" +
      (isMixed ? " in a mixed cluster" : ""),
    rule: "nothing old",
    isMixed,
    make: () => ({
      config: (config: SerfConfig) => ({ ...config, replaysPast: true }),
    }),
  })),
  {
    what: "swaps user events in a mixed cluster",
    rule: "sent order",
    isMixed: true,
    make: swapsEvents,
  },
  {
    what: "reports failures twice",
    rule: "event order",
    make: () => ({
      output: (output) =>
        output.kind === "event" && output.event.type === "member-failed"
          ? [output, output]
          : [output],
    }),
  },
  {
    what: "does not report failures",
    rule: "agreement",
    make: () => ({
      output: (output) =>
        output.kind === "event" && output.event.type === "member-failed"
          ? []
          : [output],
    }),
  },
  {
    what: "does not probe",
    rule: "agreement",
    make: () => ({
      config: (config) => {
        const profile = { ...config.swim.profile, probeIntervalMs: 0 };
        return { ...config, swim: { ...config.swim, profile } };
      },
    }),
  },
  {
    what: "ignores the content of push/pulls",
    rule: "agreement",
    make: () => ({ pushPull: (exchange) => ({ ...exchange, states: [] }) }),
  },
  {
    what: "never updates the tags of others",
    rule: "agreement",
    make: () => {
      const metas = new Map<string, Uint8Array>();
      const first = (name: string, meta: Uint8Array) => {
        if (!metas.has(name)) metas.set(name, meta);
        return metas.get(name) ?? meta;
      };
      return {
        message: (message, self) => {
          if (message.kind !== "alive" || message.node.name === self) {
            return message;
          }
          const { name, meta } = message.node;
          return {
            ...message,
            node: { ...message.node, meta: first(name, meta) },
          };
        },
        pushPull: (exchange, self) => ({
          ...exchange,
          states: exchange.states.map((state) => {
            const { name, meta } = state.node;
            if (name === self) return state;
            return {
              ...state,
              node: { ...state.node, meta: first(name, meta) },
            };
          }),
        }),
      };
    },
  },
  {
    what: "writes old keys to its keyring file",
    rule: "agreement",
    make: () => {
      let first: readonly Uint8Array[] | undefined;
      return {
        output: (output) => {
          if (output.kind !== "saveKeyring") return [output];
          first ??= output.keys.slice(0, 1);
          return [{ ...output, keys: first }];
        },
      };
    },
  },
  {
    what: "has a clock that wraps after 8",
    rule: "clocks rise",
    make: () => ({
      stats: (stats) => {
        const time = Number(stats.get("member_time")) % 8;
        return new Map(stats).set("member_time", String(time));
      },
    }),
  },
  {
    what: "ignores the limit of its queues",
    rule: "bounded queues",
    settings: { queueDepthMax: 2 },
    make: () => ({ config: (config) => ({ ...config, queueDepthMax: 4_096 }) }),
  },
  {
    what: "never closes its streams",
    rule: "streams end",
    make: () => ({
      output: (output) => output.kind === "close" ? [] : [output],
    }),
  },
];

/** Delivers every second user event before the one that came first. */
function swapsEvents(): EngineMutation {
  let kept: Output | undefined;
  return {
    output: (output) => {
      if (output.kind !== "event" || output.event.type !== "user") {
        return [output];
      }
      const outputs = kept === undefined ? [] : [output, kept];
      kept = kept === undefined ? output : undefined;
      return outputs;
    },
  };
}

/** Ignores all alive messages about a member that it has reported as failed. */
function neverTakesBack(): EngineMutation {
  const dead = new Set<string>();
  return {
    output: (output) => {
      if (output.kind === "event" && output.event.type === "member-failed") {
        for (const { name } of output.event.members) dead.add(name);
      }
      return [output];
    },
    message: (message) =>
      message.kind === "alive" && dead.has(message.node.name)
        ? undefined
        : message,
    pushPull: (exchange) => ({
      ...exchange,
      states: exchange.states.filter(({ node }) => !dead.has(node.name)),
    }),
  };
}
