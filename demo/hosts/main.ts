/** Demo: programs resolve cluster members through the hosts file. See README.md. */

import { demonstrate, type Expectation } from "../plugin_demo.ts";
import { MissingProgram } from "../sandbox.ts";
import { canLookUp, lookUp } from "./look_up.ts";

await demonstrate(async (stage) => {
  const file = stage.write("hosts", "127.0.0.1 localhost\n");
  if (!await canLookUp(file)) {
    throw new MissingProgram(
      "This system does not let users mount files in a namespace of their own",
    );
  }
  const finds = (name: string, address: string): Expectation => ({
    text: `getent hosts ${name}: ${address || "no answer"}`,
    isSeen: async () => await lookUp(file, name) === address,
  });
  return {
    plugin: { use: "hosts", file },
    tagsOf: (name) => ({ addr: name.replace("n", "10.0.0.") }),
    start: finds("n3", "10.0.0.3"),
    join: finds("n4", "10.0.0.4"),
    leave: finds("n2", ""),
    kill: finds("n3", ""),
  };
});
