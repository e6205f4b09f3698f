/** Commands and handlers, where Windows and its shells differ from Linux. */

import assert from "node:assert/strict";
import type { Outcome } from "../../tools/run.ts";
import { until, untilTrue } from "../../tools/until.ts";
import { CTRL_C } from "../../tools/wine/wine_machine.ts";
import { testOnWindows, type Windows } from "./windows.ts";

const AGENT = "serf agent -node a -bind 127.0.0.1";

testOnWindows(
  "a flag that PowerShell has split does nothing",
  async (windows) => {
    await windows.startAgent(
      `${AGENT} -tag version=0 -event-handler query=ver`,
    );
    const lines = [
      "serf tags -set=version=1.2.3",
      "serf keygen -keyring-file=keyring.json",
      "serf query -results -where=version=0.2 restart",
      "serf agent -bind=127.0.0.1:7947",
    ];
    for (const line of lines) {
      const { code, stdout, stderr } = await windows.run("PowerShell", line);
      const [flag] = /-[\w-]+=/.exec(line) ?? [];
      assert.notEqual(code, 0, line);
      assert.match(stdout + stderr, new RegExp(`PowerShell .* -${flag}`));
    }
    assert.match(await windows.call("serf members"), / version=0\s*$/);
    assert.equal(windows.read("keyring"), "");

    const valid = "serf tags -set a=1.2 --set=b=1.2 '-set=c=1.2' -set=d=1";
    assert.equal((await windows.run("PowerShell", valid)).code, 0);
    assert.match(await windows.call("serf members"), /a=1.2,b=1.2,c=1.2,d=1$/m);
  },
);

testOnWindows(
  "a flag that npm's serf.ps1 has split does nothing",
  async (windows) => {
    await windows.startAgent(`${AGENT} -tag url=none`);
    // npm's script passes on its arguments in this way.
    windows.write("npm.ps1", "& serf $args\nexit $LASTEXITCODE\n");
    const script = windows.machine.pathOf(`${windows.folder}\\npm.ps1`);
    const serf = (line: string): Promise<Outcome> =>
      windows.run("PowerShell", `& '${script.replaceAll("'", "''")}' ${line}`);
    const lines = [
      "tags -set=url=http://a/b",
      "keygen -keyring-file=C:keyring",
      "agent -config-dir=C:\\settings",
    ];
    for (const line of lines) {
      const { code, stdout, stderr } = await serf(line);
      const [flag] = /-[\w-]+=/.exec(line) ?? [];
      assert.notEqual(code, 0, line);
      assert.match(stdout + stderr, new RegExp(`at a colon; write -${flag}`));
    }
    assert.match(await windows.call("serf members"), / url=none\s*$/);

    const valid = 'tags --set=url=http://a/b --set="zones=a,b"';
    assert.equal((await serf(valid)).code, 0);
    assert.match(
      await windows.call("serf members"),
      / url=http:\/\/a\/b,zones=a,b\s*$/,
    );
  },
);

testOnWindows(
  "a variable in a flag with one dash gets a warning",
  async (windows) => {
    await windows.startAgent(AGENT);
    const serf = (line: string): Promise<Outcome> =>
      windows.run("PowerShell", `$secret = 'x'\nserf ${line}`);
    const lines = [
      "tags -set=a=$secret",
      "keygen -keyring-file=$secret",
      "agent -tag=a=$secret -check -bind 127.0.0.1:7947 -rpc-addr 127.0.0.1:7374",
    ];
    for (const line of lines) {
      const { code, stdout, stderr } = await serf(line);
      const [flag] = /-[\w-]+=/.exec(line) ?? [];
      assert.equal(code, 0, stdout + stderr);
      assert.match(stderr, new RegExp(`^Warning: PowerShell .* -${flag}`));
      assert.doesNotMatch(stderr, /secret/);
    }
    const { code, stderr } = await serf(
      "tags --set=b=$secret -set=c=d:$secret",
    );
    assert.deepEqual([code, stderr], [0, ""]);
    assert.match(
      await windows.call("serf members"),
      / a=\$secret,b=x,c=d:x\s*$/,
    );
  },
);

testOnWindows("a command in -set keeps its backslashes", async (windows) => {
  windows.write("names.liquid", "{{ members | size }}");
  windows.write("reload.cmd", "@echo done> %~dp0reloaded\n");
  const settings = {
    template: "names.liquid",
    file: "names",
    reload: "reload.cmd",
  };
  const flags = Object.entries(settings)
    .map(([name, file]) => `-set ${name}=${windows.folder}\\${file}`);
  await windows.call(
    `mkdir settings\nserf plugin install template -dir settings ${
      flags.join(" ")
    }`,
  );
  await windows.startAgent(`${AGENT} -config-dir settings`);
  await until("the command runs", () => windows.read("reloaded") !== "");
});

const RESUMING_AGENT = `${AGENT} -config-file agent.json`;

/** Gives the agent a handler that notes each start, and then waits for ten minutes. */
function installSlowHandler(windows: Windows): void {
  windows.write("deploy.cmd", "@echo start>> starts\n@ping -n 600 127.0.0.1\n");
  const handler = {
    filter: "user",
    script: "deploy.cmd",
    resume: "deploy",
    timeout: "20m",
  };
  windows.write(
    "agent.json",
    JSON.stringify({ event_log: "events", event_handlers: [handler] }),
  );
}

function untilStarts(windows: Windows, count: number): Promise<void> {
  return untilTrue(`the handler has started ${count} times`, () => {
    const text = windows.read("starts");
    return text === "start\r\n".repeat(count) || text;
  });
}

testOnWindows(
  "resume repeats a handler that has ended with a leave",
  async (windows) => {
    installSlowHandler(windows);
    const agent = await windows.startAgent(RESUMING_AGENT);
    await windows.call("serf event deploy");
    await untilStarts(windows, 1);
    await windows.call("serf leave");
    await until("the agent has ended", () => agent.status !== undefined);
    await windows.startAgent(RESUMING_AGENT);
    await untilStarts(windows, 2);
  },
);

testOnWindows(
  "resume repeats a handler that Ctrl-C has ended",
  async (windows) => {
    installSlowHandler(windows);
    const { machine, folder } = windows;
    await using keyboard = await machine.openConsole(folder);
    await keyboard.type(`${RESUMING_AGENT}\r`);
    const answers = async () =>
      (await windows.run("cmd", "serf members")).code === 0;
    await until("the agent answers", answers);
    await windows.call("serf event deploy");
    await untilStarts(windows, 1);
    await keyboard.type(CTRL_C);
    await until(
      "the agent has ended",
      async () => !(await windows.call("tasklist")).includes("serf.exe"),
    );
    await windows.startAgent(RESUMING_AGENT);
    await untilStarts(windows, 2);
  },
);
