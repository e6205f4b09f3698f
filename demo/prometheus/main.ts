/** Prometheus scrapes the members of a cluster. See README.md. */

import { demonstrate, type Expectation } from "../plugin_demo.ts";
import { Prometheus } from "./server.ts";

/** Selects all alerts that have fired in the last five minutes. */
const ALARMS = 'count_over_time(ALERTS{alertstate="firing"}[5m])';

await demonstrate((stage) => {
  const prometheus = new Prometheus(stage);
  const scrapes = (up: string): Expectation => ({
    text: `Prometheus gets numbers from ${up}`,
    isSeen: async () => `${await prometheus.instances("up == 1")}` === up,
  });
  return {
    plugin: {
      use: "prometheus",
      file: prometheus.file,
      url: prometheus.url,
    },
    start: scrapes("n1,n2,n3"),
    join: scrapes("n1,n2,n3,n4"),
    leave: {
      text: "Prometheus has forgotten n2",
      isSeen: async () => `${await prometheus.instances("up")}` === "n1,n3,n4",
    },
    kill: {
      text: "alarm for n3, and for no other",
      isSeen: async () => `${await prometheus.instances(ALARMS)}` === "n3",
    },
  };
});
