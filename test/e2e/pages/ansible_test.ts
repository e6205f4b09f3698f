/**
 * Follows "Automate with Ansible" with the playbook of `packaging/ansible`. Ansible runs on this
 * machine, and a script that enters the namespaces of the others stands in for `ssh`. A client
 * sends requests through HAProxy from the installation to the end.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../../lib/kit/version.ts";
import { read } from "../../packaging/tools.ts";
import { addressOf, DebianCluster } from "../../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../../tools/debian_machine.ts";
import { tempFolder } from "../../tools/folder.ts";
import { lacks } from "../../tools/programs.ts";
import { ROOT, run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";
import { untilTrue } from "../../tools/until.ts";
import { blocksOf, isShown, type Typed } from "./page.ts";

const MACHINES = ["lb", "web1", "web2"];
const WAIT = { withinMs: 180_000, everyMs: 500 };
const TOKEN = "export SERF_RPC_AUTH=$(cat /root/serf-token)";

/** Appends to /run/answers which server has answered each request, or `failed`. */
const CLIENT = `systemd-run --unit=client sh -c 'while sleep 0.2; do
  curl -fs -m 60 http://lb/name || echo failed; done >> /run/answers'`;

const WEB_SERVICE =
  `mkdir /srv/web && echo ok > /srv/web/health && hostname > /srv/web/name
  printf '%s\\n' [Service] 'ExecStart=python3 -m http.server 8080 -d /srv/web' \\
    > /etc/systemd/system/web.service
  systemctl start web`;

const BREAK_AT_RESTART = `sed -i 's|^ExecStart=.*|ExecStart=/bin/false|' \\
  /etc/systemd/system/web.service && systemctl daemon-reload`;

/** The commands of a section of the guide. */
function commandsOf(section: string): Typed[] {
  const text = read("docs/guides/automation.md").split("\n## ")
    .find((each) => each.startsWith(`${section}\n`));
  assert.ok(text, section);
  return blocksOf(text).filter((block) => block.kind === "command");
}

/** A script whose last two arguments are an address and a command, as Ansible calls `ssh`. */
function fakeSsh(cluster: DebianCluster): string {
  const cases = MACHINES.map((name, i) =>
    `${addressOf(i)}) exec ${cluster.at(name).enter.join(" ")} sh -c "$2" ;;`
  );
  return `#!/bin/sh
    shift $(($# - 2))
    case $1 in ${cases.join("\n")} esac
    exit 255\n`;
}

/** One column of a playbook's recap, such as `lb=0 web1=2`. */
function recap(output: string, column: "changed" | "failed"): string {
  const line = new RegExp(`^(\\w+) +: ok=.* ${column}=(\\d+)`, "gm");
  return [...output.matchAll(line)].map(([, name, n]) => `${name}=${n}`)
    .join(" ");
}

Deno.test("the shipped playbook installs and changes a site under requests", {
  ignore: lacks("ansible-playbook", "python3-apt", "haproxy", "curl", "jq") ||
    lacksBootedMachine(),
}, async (test) => {
  await using cluster = await DebianCluster.boot(MACHINES);
  using home = tempFolder();
  const on = (name: string, script: string) =>
    cluster.at(name).call(`${TOKEN}\n${script}`);
  const onEach = (script: string) =>
    Promise.all(MACHINES.map((name) => on(name, script)));

  /** Runs commands in the reader's copy of the playbook. */
  const attempt = (script: string) =>
    run(["sh", "-ec", `exec 2>&1; cd ~/site 2> /dev/null || cd\n${script}`], {
      env: {
        HOME: home.path,
        PATH: `${home.at("bin")}:${Deno.env.get("PATH")}`,
        LC_ALL: "C.UTF-8",
        ANSIBLE_SSH_EXECUTABLE: home.at("bin/enter"),
        ANSIBLE_SSH_TRANSFER_METHOD: "piped",
        ANSIBLE_REMOTE_USER: "root",
        ANSIBLE_TIMEOUT: "300",
        ANSIBLE_NOCOLOR: "1",
        ANSIBLE_VAULT_PASSWORD_FILE: home.at("password"),
        // With the default, Ansible keeps a processor busy while it waits.
        ANSIBLE_INTERNAL_POLL_INTERVAL: "0.02",
      },
    });
  const type = async (script: string) => {
    const { code, stdout } = await attempt(script);
    assert.equal(code, 0, `${script}\n${stdout}`);
    return stdout;
  };
  const typeSection = (section: string) =>
    type(commandsOf(section).map(({ text }) => text).join("\n"));
  const answers = async () =>
    (await on("lb", "cat /run/answers")).trim().split("\n");
  /** Waits until these servers, and no others, answer ten requests in a row. */
  const serves = async (servers: string) => {
    const { length } = await answers();
    await untilTrue(`${servers} answer`, async () => {
      const last = (await answers()).slice(length).slice(-10);
      const seen = [...new Set(last)].sort().join(" ");
      return last.length === 10 && seen === servers || seen;
    }, WAIT);
    assert.ok(!(await answers()).includes("failed"), "a request has failed");
  };
  const pids = () => onEach("systemctl show --value -p MainPID serf");
  const keyrings = () => onEach("cat /var/lib/serf/keyring.json");
  /** Each step builds on the previous one, so a failure ends the test. */
  const step = async (name: string, fn: () => Promise<void>) =>
    assert.ok(await test.step(name, fn), name);

  Deno.mkdirSync(home.at("bin"));
  Deno.writeTextFileSync(home.at("password"), "secret\n");
  for (
    const [name, text] of Object.entries({
      enter: fakeSsh(cluster),
      serf: `#!/bin/sh\nHOME=${Deno.env.get("HOME")} exec ${
        SERF.join(" ")
      } "$@"\n`,
    })
  ) {
    Deno.writeTextFileSync(home.at(`bin/${name}`), text, { mode: 0o700 });
  }
  // The home directory stands for the checkout, too.
  Deno.symlinkSync(`${ROOT}/packaging`, home.at("packaging"));
  await type(`mkdir -p dist/release
    cp ${cluster.at("lb").path("/root")}/serf_*.deb \\
      dist/release/serf_${VERSION}_amd64.deb`);
  for (const [name, machine] of cluster.machines) {
    await machine.addUnpacked();
    if (name !== "lb") await machine.call(WEB_SERVICE);
  }

  // This agent already runs, without a key or tokens.
  await cluster.at("web2").call("dpkg -i /root/serf_*.deb");

  await step("it installs a site", async () => {
    await typeSection("Copy the playbook");
    await typeSection("Make the secrets");
    await type("ansible-vault encrypt files/keyring.json files/root-token");
    const [install, members] = commandsOf("Install the site");
    assert.ok(install && members?.output);
    const { text, output } = members;
    await type(install.text);
    await untilTrue("the members are as on the page", async () => {
      const { stdout } = await attempt(text);
      return isShown(output, stdout) || stdout;
    }, WAIT);
    await untilTrue("HAProxy has both servers", async () => {
      const { stdout } = await cluster.at("lb").run(
        `${TOKEN}; serf plugin status; curl -fs 'http://lb/name?[1-4]' | sort -u`,
      );
      return /: in step[^]*^web1\nweb2$/m.test(stdout) || stdout;
    }, WAIT);
    await on("lb", `touch /run/answers; ${CLIENT}`);
    await serves("web1 web2");
  });

  const firstKeyrings = await keyrings();
  await on("web2", "serf drain -wait -reason=disk");
  await on("lb", "serf keys -rotate");
  const rotatedKeyrings = await keyrings();
  assert.notDeepEqual(rotatedKeyrings, firstKeyrings);
  const keepsOperatorsWork = async () => {
    assert.deepEqual(await keyrings(), rotatedKeyrings);
    assert.match(await on("web2", "serf members -name=web2"), /drain.*disk/);
    await serves("web1");
  };

  await step("a second run and --check change nothing", async () => {
    const before = await pids();
    for (const flags of ["", "--check --diff"]) {
      const said = await type(
        `ansible-playbook serf.yml -e batch=100% ${flags}`,
      );
      assert.equal(recap(said, "changed"), "lb=0 web1=0 web2=0", said);
    }
    assert.deepEqual(await pids(), before);
    await keepsOperatorsWork();
  });

  await step("it reloads or restarts, as a change needs", async () => {
    const before = await pids();
    await type(`
      sed -i 's/timeout client 50s/timeout client 55s/' templates/haproxy.cfg.j2
      echo '  tags: { rack: a }' >> group_vars/balancers.yml
      echo '  disable_coordinates: true' >> group_vars/web.yml
      ansible-playbook serf.yml`);
    const isRestarted = (await pids()).map((pid, i) => pid !== before[i]);
    assert.deepEqual(isRestarted, [false, true, true]);
    assert.match(await on("lb", "serf members -name=lb"), /rack=a/);
    await on("lb", "grep 'timeout client 55s' /etc/haproxy/haproxy.cfg");
    await keepsOperatorsWork();
  });

  await step("it stops at the first machine with a bad setting", async () => {
    const state = () =>
      onEach("cat /etc/serf/serf.json; systemctl show -p MainPID serf");
    const before = await state();
    const { code, stdout } = await attempt(`
      echo '  log_level: loud' >> group_vars/web.yml
      ansible-playbook serf.yml --limit web`);
    assert.notEqual(code, 0, stdout);
    assert.equal(recap(stdout, "failed"), "web1=1", stdout);
    assert.match(stdout, /Invalid log level/);
    assert.deepEqual(await state(), before);
  });

  await step("drain.yml ends only its own drains", async () => {
    const play = "ansible-playbook drain.yml -e grace_seconds=1 --limit web2";
    await type(play);
    await keepsOperatorsWork();
    await on("web2", "serf drain -wait -undo");
    assert.equal(recap(await type(play), "changed"), "web2=3");
    await serves("web1 web2");
  });

  await step("drain.yml stops at a server that it has broken", async () => {
    await on("web1", BREAK_AT_RESTART);
    const { code, stdout } = await attempt(
      "ansible-playbook drain.yml -e grace_seconds=1 -e health_retries=2",
    );
    assert.notEqual(code, 0, stdout);
    assert.equal(recap(stdout, "failed"), "web1=1", stdout);
    await serves("web2");
  });

  await step("the keyring can be fetched for new machines", async () => {
    const fetch = commandsOf("Change or upgrade it").at(-1);
    assert.ok(fetch);
    await type(fetch.text);
    assert.equal(await type("cat files/keyring.json"), rotatedKeyrings[0]);
  });

  await step("inventory.sh makes a group of each role", async () => {
    await type(`cp inventory.sh ${cluster.at("lb").path("/root")}`);
    const [list] = commandsOf("An inventory from the cluster");
    assert.match(
      await on("lb", `cd; LC_ALL=C.UTF-8 ${list?.text}`),
      /hosts \(2\):\s+web\d\s+web\d\s*$/,
    );
    const { _meta } = JSON.parse(await on("lb", "/root/inventory.sh --list"));
    assert.deepEqual(_meta.hostvars.web2, { ansible_host: addressOf(2) });
  });

  await serves("web2");

  // This is last, because HAProxy pauses its old listeners while it tries to bind.
  await step("a file that HAProxy cannot use is taken back", async () => {
    const file = () =>
      on("lb", "ls /etc/haproxy; cat /etc/haproxy/haproxy.cfg");
    const before = await file();
    const { code, stdout } = await attempt(`
      sed -i 's/bind :80/&,192.0.2.99:81/' templates/haproxy.cfg.j2
      ansible-playbook serf.yml --limit lb`);
    assert.notEqual(code, 0, stdout);
    assert.match(stdout, /"stderr": "[^"]*HAProxy did not take the file/);
    assert.equal(await file(), before);
  });
});
