/** Compares the last-server rule with a model of who serves, on random sites. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { lastServerOf } from "../../../lib/parts/drains/last_server.ts";
import { viewMember } from "../../tools/fake_agent.ts";

const NAMES = ["w1", "w2", "w3", "w4"];

Deno.test("a drain is refused exactly if it takes the last server of a list", () => {
  for (let seed = 0; seed < 2_000; seed++) {
    const random = new Random(seed);
    const some = (share: number) =>
      new Set(NAMES.filter(() => random.chance(share)));
    const drained = some(0.1);
    const weightless = some(0.1);
    const sick = some(0.1);
    const sickApi = some(0.2);
    const noApi = some(0.2);
    const backup = some(0.2);
    const away = some(0.1);
    const wave = some(0.4).difference(drained);
    const site = ["", "api", "81"].map((port) => ({
      port,
      selected: some(0.7),
      down: some(0.2),
    }));

    const downAnywhere = new Set(site.flatMap(({ down }) => [...down]));
    const together = site.map((list) => (
      { ...list, port: "", down: downAnywhere }
    ));
    const isEmptied = ({ port, selected, down }: typeof site[0]): boolean => {
      const listed = port === "api" ? selected.difference(noApi) : selected;
      const unusable = [drained, weightless, sick, away, down];
      if (port === "api") unusable.push(sickApi);
      const serving = unusable.reduce(
        (rest, out) => rest.difference(out),
        listed,
      );
      return listed.difference(away).size > 1 && serving.size > 0 &&
        serving.isSubsetOf(wave);
    };

    // Once the wave has drained, a list's own checks no longer count.
    for (const isAfter of [false, true]) {
      const isHarmful = together.some(isEmptied) ||
        !isAfter && site.some(isEmptied);
      const memberOf = (name: string) =>
        viewMember(
          name,
          {
            port: "80",
            ...(!noApi.has(name) && { "port.api": "81" }),
            ...(weightless.has(name) && { weight: "0" }),
            ...(sick.has(name) && { check: "critical:web" }),
            ...(sickApi.has(name) && { "check.api": "critical:api" }),
            ...(backup.has(name) && { backup: "yes" }),
            ...((drained.has(name) || isAfter && wave.has(name)) &&
              { drain: "yes" }),
          },
          { status: away.has(name) ? "left" : "alive" },
        );
      const lists = site.map(({ port, selected, down }) => ({
        plugin: port,
        port,
        members: [...selected].map(memberOf),
        isWorking: ({ name }: { name: string }) => !down.has(name),
      }));
      const needed = lastServerOf(
        {
          lists,
          down: [...downAnywhere],
          agreements: new Map(),
          reserved: new Set(),
        },
        { nodes: [...wave], isDraining: isAfter },
      );
      assert.equal(needed !== undefined, isHarmful, `seed ${seed}`);
      assert.ok(!needed || wave.has(needed.node), `seed ${seed}`);
    }
  }
});
