/** Writes out a whole value of each deprecated type, and reads each field. Only its types matter. */

import {
  type EngineSeeds,
  Random,
  type SerfConfig,
  SerfEngine,
} from "@serf/serf/engine";

const seeds: EngineSeeds = {
  random: new Random(1),
  nextNonce: () => new Uint8Array(12),
};

export function engineOf(config: SerfConfig): SerfEngine {
  return new SerfEngine(config, seeds);
}
