/**
 * Follows "Automate with Ansible" through the life of a site: its takeover, deploys, a new server,
 * patching, and changes of the playbook. Nothing of Serf is set up by hand. A client sends
 * requests all the time; see `ansible_site.ts`.
 */

import assert from "node:assert/strict";
import { addressOf, DebianCluster } from "../../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../../tools/debian_machine.ts";
import { tempFolder } from "../../tools/folder.ts";
import { lacks } from "../../tools/programs.ts";
import { untilTrue } from "../../tools/until.ts";
import { commandsOf, Site, WAIT } from "./ansible_site.ts";
import { PENDING_UPDATE } from "./guides.ts";
import { isShown } from "./page.ts";

const SERVERS = ["web1", "web2", "web3"];
const MACHINES = ["lb", ...SERVERS];
/** The machines of the guide. web3 comes later, and goes again. */
const LASTING = ["lb", "web1", "web2"];
/** No request here is slow, and no release fails late. */
const QUICKLY = "-drain-wait=1s -settle=1s";

/** The reader's changes: a deploy script that keeps a log, and handlers at both levels. */
const OWN_CHANGES = `
  echo 'echo "$release" >> log' >> deploy.sh
  sed -i '/^serf_common_settings:/a\\  event_handlers: ["query:common=true"]' group_vars/all.yml
  echo '  event_handlers: ["query:health=serf check run", "query:keys=serf keys -list"]' \\
    >> group_vars/web.yml`;

const BREAK_AT_RESTART = `sed -i 's|^ExecStart=.*|ExecStart=/bin/false|' \\
  /etc/systemd/system/web.service && systemctl daemon-reload`;

/** One column of a playbook's recap, such as `lb=0 web1=2`. */
function recap(output: string, column: "changed" | "failed"): string {
  const line = new RegExp(`^(\\w+) +: ok=.* ${column}=(\\d+)`, "gm");
  return [...output.matchAll(line)].map(([, name, n]) => `${name}=${n}`)
    .join(" ");
}

Deno.test("the shipped playbook takes over and runs a site under requests", {
  ignore: lacks(
    ...[
      "ansible-playbook",
      "python3-apt",
      "haproxy",
      "curl",
      "jq",
      "pkaction",
    ] as const,
  ) || lacksBootedMachine(),
}, async (test) => {
  await using cluster = await DebianCluster.boot(MACHINES);
  using home = tempFolder();
  const site = await Site.open(cluster, home.path);
  const onEach = (script: string, names = LASTING) =>
    Promise.all(names.map((name) => site.on(name, script)));
  const typeSection = (section: string) =>
    site.type(commandsOf(section).map(({ text }) => text).join("\n"));
  const pids = () => onEach("systemctl show --value -p MainPID serf");
  const keyrings = () => onEach("cat /var/lib/serf/keyring.json");
  const deployLogs = () => onEach("xargs < /srv/web/log", SERVERS);
  const deploy = async (release: string, flags: string, code: number) => {
    await site.expect("any");
    const outcome = await cluster.at("lb").run(
      `serf rollout deploy ${release} -where role=web -drain ${QUICKLY} ${flags} 2>&1`,
    );
    assert.equal(outcome.code, code, outcome.stdout);
    await site.expect(release);
  };
  /** Each step builds on the previous one, so a failure ends the test. */
  const step = async (name: string, fn: () => Promise<void>) =>
    assert.ok(await test.step(name, fn), name);

  // This agent already runs, without a key or tokens.
  await site.on("web2", "dpkg -i /root/serf_*.deb");
  await typeSection("Copy the playbook");
  await typeSection("Make the secrets");
  await site.type(`${OWN_CHANGES}
    ansible-vault encrypt files/keyring.json files/root-token`);
  const [install, members] = commandsOf("Install the site");
  assert.ok(install && members?.output);

  await step("it stops before a live site would lose a server", async () => {
    await site.on(
      "lb",
      `echo '    server spare 10.0.0.4:8080 check' >> /etc/haproxy/haproxy.cfg
      systemctl reload haproxy`,
    );
    const { code, stdout } = await site.attempt(install.text);
    assert.notEqual(code, 0, stdout);
    assert.match(stdout, /are no members: spare\./);
    // A running plug-in would keep the next run from comparing the servers.
    await site.on("lb", "! grep 'BEGIN serf' /etc/haproxy/haproxy.cfg");
    await site.serves("web1 web2 web3");
    await site.on("lb", "sed -i /spare/d /etc/haproxy/haproxy.cfg");
  });

  await step("it takes over the site", async () => {
    await site.type("ansible-playbook serf.yml --limit lb");
    await untilTrue("the members are as on the page", async () => {
      const { stdout } = await site.attempt(members.text);
      return isShown(members.output ?? "", stdout) || stdout;
    }, WAIT);
    await site.serves("web1 web2");
    await site.on(
      "lb",
      `cd /etc/haproxy; grep second haproxy.cfg.before-serf
      grep 'balance roundrobin' haproxy.cfg; ! grep second haproxy.cfg`,
    );
  });

  await step("handlers have a token that can only run checks", async () => {
    const ask = "serf query -results -node=web1";
    await site.on("lb", `${ask} common; ${ask} health`);
    assert.match(await site.on("lb", `! ${ask} keys 2>&1`), /not allow 'keys'/);
    // The unit's own command finds that token too.
    await site.on("web1", "systemctl reload serf");
  });

  await step("it deploys, and pushes private settings", async () => {
    await site.expect("any");
    await site.followOnLb("Deploy", QUICKLY);
    await site.expect("v2");
    await site.followOnLb("Push settings");
    await site.serves("web1 web2");
    await site.on(
      "web1",
      `curl -fs web1:8080/settings | grep workers
      ! runuser -u nobody cat /var/lib/serf/app/web.json`,
    );
  });

  await step("a bad release stops at the canary", async () => {
    const { code, stdout } = await cluster.at("lb").run(
      `serf rollout deploy bad -where role=web -canary web1 -drain ${QUICKLY} 2>&1`,
    );
    assert.equal(code, 1, stdout);
    await site.serves("web2");
    await deploy("v2", "", 0);
    await site.serves("web1 web2");
  });

  await step("a new server gets the release and the settings", async () => {
    await site.type(`echo web3 ansible_host=${addressOf(3)} >> hosts.ini
      ansible-playbook serf.yml --limit web3`);
    await site.serves("web1 web2 web3");
    await site.on(
      "web3",
      "until curl -fs web3:8080/settings | grep workers; do sleep 0.1; done",
    );
  });

  await step(
    "a server that was off runs the deploy that it has missed",
    async () => {
      const switchOn = await cluster.at("web2").switchOff();
      await deploy("v3", "", 3);
      await site.serves("web1 web3");
      await switchOn();
      await site.serves("web1 web2 web3");
    },
  );

  await step("it rolls back", async () => {
    await deploy("v2", "", 0);
    await site.serves("web1 web2 web3");
  });

  const logs = ["v2 bad v2 v3 v2\n", "v2 v2 v3 v2\n", "v2 v3 v2\n"];

  await step("patch-role patches and reboots all servers", async () => {
    await onEach(`${PENDING_UPDATE}; touch /run/not-rebooted`, SERVERS);
    await site.followOnLb("Patch", "1");
    await onEach(
      "dpkg-query -W app | grep -w 2; test ! -e /run/not-rebooted",
      SERVERS,
    );
    await site.serves("web1 web2 web3");
    assert.deepEqual(await deployLogs(), logs);
  });

  await step("a reboot of the whole site repeats no deploy", async () => {
    await site.on("lb", "systemctl stop client");
    const switches = await Promise.all(
      MACHINES.map((name) => cluster.at(name).switchOff()),
    );
    await Promise.all(switches.map((switchOn) => switchOn()));
    await untilTrue("all servers get traffic", async () => {
      const { stdout } = await cluster.at("lb").run("serf plugin status");
      return /: in step[^]*3 of 3 get traffic$/m.test(stdout) || stdout;
    }, WAIT);
    await site.startClient();
    await site.serves("web1 web2 web3");
    assert.deepEqual(await deployLogs(), logs);
  });

  await step("nothing waits for a server that was removed", async () => {
    await site.on("web3", "serf drain -wait; systemctl disable --now web serf");
    await site.on("lb", "serf force-leave -prune web3");
    await site.type("sed -i /^web3/d hosts.ini");
    await (await cluster.at("web3").switchOff())();
    await site.on("web3", "! systemctl is-active serf");
    await deploy("v4", "", 0);
    await site.serves("web1 web2");
  });

  const firstKeyrings = await keyrings();
  await site.on("web2", "serf drain -wait -reason=disk");
  await site.on("lb", "serf keys -rotate");
  const rotatedKeyrings = await keyrings();
  assert.notDeepEqual(rotatedKeyrings, firstKeyrings);
  const keepsOperatorsWork = async () => {
    assert.deepEqual(await keyrings(), rotatedKeyrings);
    assert.match(
      await site.on("web2", "serf members -name=web2"),
      /drain.*disk/,
    );
    await site.serves("web1");
  };

  await step("a second run and --check change nothing", async () => {
    const before = await pids();
    for (const flags of ["", "--check --diff"]) {
      const said = await site.type(
        `ansible-playbook serf.yml -e batch=100% ${flags}`,
      );
      assert.equal(recap(said, "changed"), "lb=0 web1=0 web2=0", said);
    }
    assert.deepEqual(await pids(), before);
    await keepsOperatorsWork();
  });

  await step("it reloads or restarts, as a change needs", async () => {
    const before = await pids();
    // A machine that is off must not keep the change from HAProxy.
    await site.type(`
      echo gone ansible_host=${addressOf(MACHINES.length)} >> hosts.ini
      sed -i 's/timeout client 50s/timeout client 55s/' templates/haproxy.cfg.j2
      echo '  tags: { rack: a }' >> group_vars/balancers.yml
      echo '  disable_coordinates: true' >> group_vars/web.yml
      ansible-playbook serf.yml || [ $? = 4 ]
      sed -i /^gone/d hosts.ini`);
    const isRestarted = (await pids()).map((pid, i) => pid !== before[i]);
    assert.deepEqual(isRestarted, [false, true, true]);
    assert.match(await site.on("lb", "serf members -name=lb"), /rack=a/);
    await site.on("lb", "grep 'timeout client 55s' /etc/haproxy/haproxy.cfg");
    await keepsOperatorsWork();
  });

  await step("it stops at the first machine with a bad setting", async () => {
    const state = () =>
      onEach("cat /etc/serf/serf.json; systemctl show -p MainPID serf");
    const before = await state();
    const { code, stdout } = await site.attempt(`
      echo '  log_level: loud' >> group_vars/web.yml
      ansible-playbook serf.yml --limit web`);
    assert.notEqual(code, 0, stdout);
    assert.equal(recap(stdout, "failed"), "web1=1 web2=0", stdout);
    assert.match(stdout, /Invalid log level/);
    assert.deepEqual(await state(), before);
  });

  await step("drain.yml ends only its own drains", async () => {
    const play = "ansible-playbook drain.yml -e grace_seconds=1 --limit web2";
    await site.type(play);
    await keepsOperatorsWork();
    await site.on("web2", "serf drain -wait -undo");
    assert.equal(recap(await site.type(play), "changed"), "web2=3");
    await site.serves("web1 web2");
  });

  await step("drain.yml stops at a server that it has broken", async () => {
    await site.on("web1", BREAK_AT_RESTART);
    const { code, stdout } = await site.attempt(
      "ansible-playbook drain.yml -e grace_seconds=1 -e health_retries=2",
    );
    assert.notEqual(code, 0, stdout);
    assert.equal(recap(stdout, "failed"), "web1=1", stdout);
    await site.serves("web2");
  });

  await step("the keyring can be fetched for new machines", async () => {
    const fetch = commandsOf("Change or upgrade it").at(-1);
    assert.ok(fetch);
    await site.type(`rm files/keyring.json; umask 022; ${fetch.text}`);
    assert.equal(await site.type("stat -c %a files/keyring.json"), "600\n");
    assert.equal(await site.type("cat files/keyring.json"), rotatedKeyrings[0]);
  });

  await step("inventory.sh makes a group of each role", async () => {
    await site.type(`cp inventory.sh ${cluster.at("lb").path("/root")}`);
    const [list] = commandsOf("An inventory from the cluster");
    assert.match(
      await site.on("lb", `cd; LC_ALL=C.UTF-8 ${list?.text}`),
      /hosts \(2\):\s+web\d\s+web\d\s*$/,
    );
    const { _meta } = JSON.parse(
      await site.on("lb", "/root/inventory.sh --list"),
    );
    assert.deepEqual(_meta.hostvars.web2, { ansible_host: addressOf(2) });
  });

  await site.serves("web2");

  // This is last, because HAProxy pauses its old listeners while it tries to bind.
  await step("a file that HAProxy cannot use is taken back", async () => {
    const file = () =>
      site.on("lb", "ls /etc/haproxy; cat /etc/haproxy/haproxy.cfg");
    const before = await file();
    const { code, stdout } = await site.attempt(`
      sed -i 's/bind :80/&,192.0.2.99:81/' templates/haproxy.cfg.j2
      ansible-playbook serf.yml --limit lb`);
    assert.notEqual(code, 0, stdout);
    assert.match(stdout, /"stderr": "[^"]*HAProxy did not take the file/);
    assert.equal(await file(), before);
  });
});
