/** Nagios raises alarms for failed members of a cluster. See README.md. */

import { demonstrate } from "../plugin_demo.ts";
import { Nagios } from "./server.ts";

await demonstrate((stage) => {
  const nagios = new Nagios(stage);
  nagios.start();
  const watches = (hosts: string) => ({
    text: `Nagios watches ${hosts}`,
    isSeen: () => `${nagios.hosts()}` === `monitor,${hosts}`,
  });
  return {
    plugin: {
      use: "nagios",
      file: nagios.file,
      config: nagios.config,
      nagios: [nagios.program],
      host: "member",
      services: ["web-server"],
    },
    start: watches("n1,n2,n3"),
    join: watches("n1,n2,n3,n4"),
    leave: {
      text: "Nagios keeps n2 for a while, without alarms",
      isSeen: () => nagios.isQuiet("n2"),
    },
    kill: {
      text: "alarm for n3, and for no other",
      isSeen() {
        const alarms = nagios.alarms();
        return alarms.includes("n3 DOWN Serf: failed") &&
          alarms.every((alarm) => alarm.startsWith("n3 "));
      },
    },
  };
});
