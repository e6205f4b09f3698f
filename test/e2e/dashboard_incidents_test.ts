/**
 * An operator works in the dashboard while things go wrong around it. Chromium shows the agent
 * `ops`, also through nginx. The agent `lb` keeps `web1` and `web2` in HAProxy.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { memberRow, openBrowser, PLAYWRIGHT } from "../tools/browser.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";
import { WebServer } from "../tools/e2e/web_site.ts";
import { lacksPackages } from "../tools/fetched.ts";
import { Process } from "../tools/process.ts";

/** A machine may be busy; a page waits for what it should show. */
const DEADLINE_MS = 60_000;
/** Twice the time within which the page must mark old data. */
const MARKED_MS = 20_000;

testCluster("the dashboard during incidents", async (cluster, step) => {
  const [http, proxy, site] = [1, 2, 3].map(() => cluster.takeAddress().text);
  const eventLog = cluster.writeFile("events", "");
  const folder = dirname(eventLog);
  const haproxyFile = cluster.writeFile(
    "haproxy.cfg",
    `global
  stats socket ${folder}/admin level admin
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend site
  bind ${site}
  default_backend web
backend web
  balance roundrobin
`,
  );
  await using haproxy = new Process(["haproxy", "-db", "-f", haproxyFile]);
  const temporaries = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${folder}/${kind};`).join(" ");
  const nginxFile = cluster.writeFile(
    "nginx.conf",
    `daemon off; master_process off; pid ${folder}/nginx.pid; events {}
    http {
      access_log off; ${temporaries}
      server {
        listen ${proxy};
        location / { proxy_pass http://${http}; proxy_set_header Host $http_host; }
      }
    }`,
  );
  await using _nginx = new Process(["nginx", "-e", "stderr", "-c", nginxFile]);

  const start = (name: string, config: object, join: string[]) => {
    const file = cluster.writeFile(`${name}.json`, JSON.stringify(config));
    const extraArgs = [`-config-file=${file}`, `-snapshot=${file}.snapshot`];
    const profile = "local";
    return cluster.start({ kind: "ours", name, profile, extraArgs, join });
  };
  const plugin = {
    use: "haproxy",
    where: { role: "web" },
    backend: "web",
    file: haproxyFile,
    socket: `${folder}/admin`,
  };
  const lb = await start("lb", { tags: { role: "lb" }, plugins: [plugin] }, []);
  let ops = await start("ops", { http_addr: http }, [lb.gossip.text]);
  await using servers = new AsyncDisposableStack();
  const startWeb = async (name: string, tags: object, handlers: string[]) => {
    const server = new WebServer(cluster.takeAddress().port);
    servers.defer(() => server.stop());
    const agent = await start(name, {
      tags: { role: "web", port: `${server.port}`, ...tags },
      checks: ["app", "disk"].map((name) => ({ name, ttl: "1h" })),
      event_handlers: ["query:mark=echo marked", ...handlers],
      allow_drain: true,
    }, [lb.gossip.text]);
    for (const check of ["app", "disk"]) await report(agent, "pass", check);
    return agent;
  };
  const report = (agent: Agent, ...words: string[]) =>
    agent.succeed("ours", "check", words);
  const web1 = await startWeb("web1", { rack: "1", dc: "eu" }, [
    `user:restart=cat >> ${eventLog}`,
    "query:slow=echo quick",
  ]);
  const web2 = await startWeb("web2", { rack: "10", dc: "us" }, [
    // It hangs until the test deletes the file, at the latest with its folder.
    `query:slow=while [ -e ${folder}/hang ]; do sleep 0.1; done; echo late`,
  ]);

  await using browser = await openBrowser();
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(DEADLINE_MS);
  const troubles: string[] = [];
  page.on("pageerror", ({ message }) => troubles.push(message));
  const dialog = page.getByRole("dialog");
  const panel = page.locator("tr.why");
  const verdict = panel.locator("p[role=status] > b");
  const checks = panel.locator(".member-checks");
  const row = (name: string) => memberRow(page, name);
  const select = (name: string) => row(name).getByRole("button").click();
  const press = (name: string) =>
    dialog.getByRole("button", { name, exact: true }).click();
  /** Opens the address that `serf ui` prints in a fresh page, or the same through nginx. */
  const visit = async (address = http) => {
    const url = new URL(await ops.succeed("ours", "ui"));
    url.host = `${address}`;
    await page.goto("about:blank");
    await page.goto(url.href);
    await row("web2").waitFor();
  };
  const allIsWell = () => page.getByText("All is well: 4 members").waitFor();
  const fillSend = async (kind: string, name: string) => {
    await page.keyboard.press("s");
    await dialog.getByLabel(kind).click();
    await dialog.getByLabel("Name").fill(name);
  };
  const handled = (text: string) =>
    cluster.eventually(`the handler got ${text}`, async () => {
      const lines = await Deno.readTextFile(eventLog);
      return lines.endsWith(text) || lines;
    });
  const isDrained = async (agent: Agent) =>
    (await agent.members()).get(agent.name)?.Tags["drain"] === "yes";
  const siteStatus = async () => {
    const answer = await fetch(`http://${site}/`);
    await answer.body?.cancel();
    return answer.status;
  };
  const undrain = (agent: Agent) =>
    agent.command("ours", "drain", ["-wait", "-undo"]);

  await step("the filter selects what -where selects", async () => {
    await visit();
    for (
      const filter of ["rack=1", "role!=web", "dc=eu|us", "role!=web role!=lb"]
    ) {
      const flags = filter.split(" ").flatMap((each) => ["-where", each]);
      const wanted = (await ops.succeed("ours", "members", flags))
        .match(/^\w+/gm) ?? [];
      await page.getByLabel("Filter members").fill(filter);
      await cluster.eventually(filter, async () => {
        const shown = await page.locator("tr.member button").allInnerTexts();
        return `${shown.sort()}` === `${wanted}` || shown;
      }, DEADLINE_MS);
      await page.locator("output").getByText(`${wanted.length} of 4`).waitFor();
    }
    await page.getByLabel("Filter members").fill("role=web B2");
    await page.locator("output").getByText("1 of 4").waitFor();
    await page.getByLabel("Filter members").fill("rol=web");
    await page.getByText("Did you mean 'role'?").waitFor();
    await page.getByLabel("Filter members").fill("role=(");
    await page.getByText("Invalid expression").waitFor();
  });

  await step("Send keeps the members of a query", async () => {
    await visit();
    await fillSend("Query", " mark ");
    await dialog.getByLabel("Members").fill("role!=lb role!=^$");
    await dialog.getByText("2 members: web1 and web2").waitFor();
    await dialog.getByLabel("Members").fill("role=web");
    await press("Send query");
    await dialog.getByText("2 of 2 succeeded").waitFor();
    await page.keyboard.press("Escape");
    await page.keyboard.press("s");
    assert.equal(await dialog.getByLabel("Members").inputValue(), "role=web");
    await dialog.getByLabel("Name").fill("other");
    await page.keyboard.press("Enter");
    await dialog.getByText("other: 0 of 2 succeeded").waitFor();
    await dialog.getByLabel("Event").click();
    await dialog.getByText("succeeded").waitFor({ state: "detached" });
    assert.equal(await dialog.locator("li").count(), 0);
    await press("Clear");
    assert.equal(await dialog.getByLabel("Name").inputValue(), "");
  });
  await step("two events in quick succession both run", async () => {
    await visit();
    await fillSend("Event", "restart");
    for (const payload of ["api", "worker"]) {
      await dialog.getByLabel("Payload").fill(payload);
      const sent = page.waitForResponse("**/v1/events");
      await press("Send event");
      await sent;
    }
    await handled("api\nworker\n");
  });
  await step("an event does not fix the members of a later query", async () => {
    await visit();
    await fillSend("Event", "restart");
    await page.keyboard.press("Escape");
    await select("web2");
    await fillSend("Query", "mark");
    assert.equal(await dialog.getByLabel("Members").inputValue(), "name=web2");
  });
  await step("a lost response is not called a failure", async () => {
    await visit();
    await page.route("**/v1/events", async (route) => {
      await route.fetch();
      await route.abort();
    });
    await fillSend("Event", "restart");
    await dialog.getByLabel("Payload").fill("lost");
    await press("Send event");
    await handled("lost\n");
    await page.unrouteAll();
    await dialog.getByText("It is unknown whether restart was sent").waitFor();
  });
  await step("results that arrive while Send is closed are kept", async () => {
    await visit();
    const hang = cluster.writeFile("hang", "");
    await fillSend("Query", "slow");
    await dialog.getByLabel("Members").fill("role=web");
    await press("Send query");
    await page.keyboard.press("Escape");
    await cluster.prints(ops, 'change="query slow"');
    await Deno.remove(hang);
    await page.locator("dialog").getByText("2 of 2 succeeded")
      .waitFor({ state: "attached" });
    await page.keyboard.press("s");
    await dialog.getByText("late", { exact: true }).waitFor();
  });
  await step("a handler that hangs hides no result behind nginx", async () => {
    await visit(proxy);
    const hang = cluster.writeFile("hang", "");
    await fillSend("Query", "slow");
    await dialog.getByLabel("Members").fill("role=web");
    await press("Send query");
    await dialog.getByText("quick", { exact: true }).waitFor();
    await dialog.getByText("waiting for 1 of 2").waitFor();
    await press("Stop waiting");
    await dialog.getByText("slow was sent, but some results are unknown")
      .waitFor();
    assert.match(await dialog.innerText(), /web2 unknown[^]*web1 ok/);
    await Deno.remove(hang);
  });

  await step("a check's output is whole", async () => {
    const output = JSON.stringify({ trace: "é€ ".repeat(600), cause: "pool" });
    await report(web1, "warn", "app", output);
    await visit();
    await row("web1").locator(".status").getByText("warning").waitFor();
    await select("web1");
    await checks.getByText(output, { exact: true }).waitFor();
  });
  await step("an open panel follows its member", async () => {
    await report(web1, "warn", "app", "pool is empty");
    await visit();
    await select("web1");
    await checks.getByText("pool is empty").waitFor();
    // Neither its state nor its tags change.
    await report(web1, "warn", "app", "queue is full");
    await checks.getByText("queue is full").waitFor();
    await verdict.getByText("queue is full").waitFor();
    await report(web1, "warn", "disk", "no space");
    await page.locator("#events").getByText(
      "a warning from its checks app, disk",
    ).waitFor();
    await report(web1, "pass", "app");
    await verdict.getByText("queue is full").waitFor({ state: "detached" });
    await verdict.getByText("no space").waitFor();
    await page.locator("#events").getByText("passes its check app; has a")
      .waitFor();
  });
  await step("a changing output does not start diagnoses", async () => {
    await visit();
    await select("web1");
    await verdict.getByText("no space").waitFor();
    await page.evaluate("performance.clearResourceTimings()");
    const startMs = performance.now();
    for (const ms of [1, 2, 3, 4]) {
      await report(web1, "warn", "disk", `no space after ${ms} ms`);
      await checks.getByText(`after ${ms} ms`).waitFor();
    }
    const diagnoses = await page.evaluate(
      `performance.getEntriesByType("resource")
      .filter(({ name }) => name.includes("why/web1?all")).length`,
    );
    // The diagnosis repeats itself once soon, and then every 30 s.
    const most = 2 + (performance.now() - startMs) / 30_000;
    assert.ok(Number(diagnoses) <= most, `${diagnoses} diagnoses`);
  });
  await step("a panel recovers from the limit on diagnoses", async () => {
    await report(web1, "pass", "disk");
    await visit();
    let isFlooding = true;
    const flood = (async () => {
      while (isFlooding) await (await fetch(`http://${http}/v1/why/-`)).text();
    })();
    try {
      await cluster.eventually("the page meets the limit", async () => {
        await select("web2");
        await verdict.getByText(/^(?!Asking)./).waitFor();
        const text = await verdict.innerText();
        if (text.startsWith("Too many diagnostic requests")) return true;
        await select("web2");
        return text;
      });
    } finally {
      isFlooding = false;
      await flood;
    }
    // On a busy machine, the verdict may be about the network.
    await panel.getByText("Seen by").waitFor();
  });

  await step("a drain is judged when it is confirmed", async () => {
    await visit(proxy);
    await allIsWell();
    await select("web2");
    await panel.getByRole("button", { name: "Drain…" }).click();
    await dialog.locator(".main:enabled").waitFor();
    assert.doesNotMatch(await dialog.innerText(), /Warning/);
    await web1.command("ours", "drain", ["-wait"]);
    await press("Drain");
    await dialog.getByText(/web2 (is|was) the last server/).waitFor();
    assert.deepEqual([await isDrained(web2), await siteStatus()], [false, 200]);
    await cluster.prints(ops, 'change="drain web2" result="Nothing was done');
    await dialog.getByLabel("Drain anyway").click();
    await press("Drain");
    await dialog.getByText("web2 gets no new traffic").waitFor();
    assert.deepEqual([await isDrained(web2), await siteStatus()], [true, 503]);
    await press("Close");
    await panel.getByRole("button", { name: "Undo drain…" }).click();
    await press("Undo drain");
    await dialog.getByText("web2 gets traffic again").waitFor();
    assert.equal(await siteStatus(), 200);
  });

  await step("a drain that waits blocks no other action", async () => {
    await undrain(web1);
    await visit();
    await allIsWell();
    await select("web2");
    await panel.getByRole("button", { name: "Drain…" }).click();
    await dialog.locator(".main:enabled").waitFor();
    // The plug-in cannot confirm the drain while HAProxy does not answer.
    haproxy.signal("SIGSTOP");
    try {
      await dialog.getByLabel("Reason").fill("bad disk");
      await press("Drain");
      await dialog.getByText("lb has not applied").waitFor();
      await press("Close");
      await select("web1");
      await panel.getByRole("button", { name: "Drain…" }).click();
      await dialog.getByText("Drain web1?").waitFor();
      assert.equal(await dialog.getByLabel("Reason").inputValue(), "");
      await press("Cancel");
      await select("web2");
      await panel.getByRole("button", { name: "Undo drain…" }).click();
      await press("Undo drain");
      await cluster.prints(ops, "while the command waited");
    } finally {
      haproxy.signal("SIGCONT");
    }
    await dialog.getByText("web2 gets traffic again").waitFor();
    await press("Close");
    // The outcome of the drain is obsolete, so it does not follow.
    await page.locator("dialog.action form").waitFor({ state: "detached" });
    assert.equal(await page.locator("#notices").innerText(), "");
  });

  await step("a frozen agent's data is marked as old", async () => {
    for (const agent of [web1, web2]) await undrain(agent);
    await visit();
    await allIsWell();
    ops.signal("SIGSTOP");
    try {
      await page.locator(".stale").waitFor({ timeout: MARKED_MS });
      await page.getByText(/The page shows the state of .* UTC/).waitFor();
      assert.match(await page.title(), /^…/);
      assert.equal(await page.getByText("All is well").count(), 0);
    } finally {
      ops.signal("SIGCONT");
    }
    await page.getByText("Live", { exact: true }).waitFor();
  });
  await step("a panel that opens during an outage recovers", async () => {
    await visit();
    await ops.process.kill();
    await page.getByText("Disconnected").waitFor();
    await select("web2");
    await verdict.getByText("Asking the members").waitFor();
    ops = await cluster.restart(ops);
    await panel.getByText("Seen by").waitFor();
    await checks.getByText("disk").waitFor();
  });
  await step(
    "an agent that restarts without seeds gives no verdict",
    async () => {
      await report(web2, "fail", "app", "broken");
      await visit();
      await row("web2").locator(".status").getByText("critical").waitFor();
      await page.evaluate(`new MutationObserver(() => {
      globalThis.saidWell ||= document.body.innerText.includes("All is well");
    }).observe(document.body, { subtree: true, childList: true, characterData: true })`);
      // The title has all names of an event, and the text only the first.
      const joined = `#events li.joined:has(b[title*="web2"])`;
      await page.locator(joined).first().waitFor();
      const others = [lb, web1, web2];
      for (const agent of others) {
        await cluster.eventually(`${agent.name} sees the check`, async () => {
          const tags = (await agent.members()).get("web2")?.Tags;
          return tags?.["check"] === "critical:app" || JSON.stringify(tags);
        });
      }
      // Otherwise they might find it again at once.
      for (const agent of others) agent.signal("SIGSTOP");
      try {
        ops = await cluster.restart(ops, { join: [] });
        // The row is gone at first, and has failed once the agent gives up on its snapshot.
        await row("web2").locator(".status").getByText("critical")
          .waitFor({ state: "detached" });
        await page.getByText("Live", { exact: true }).waitFor();
      } finally {
        for (const agent of others) agent.signal("SIGCONT");
      }
      await ops.succeed("ours", "join", [lb.gossip.text]);
      await row("web2").locator(".status").getByText("critical").waitFor();
      await page.locator(`${joined}:has(~ li.gap)`).first().waitFor();
      assert.equal(await page.evaluate("saidWell"), false);
      assert.equal(await row("web2").locator(".age").innerText(), "");
      await report(web2, "pass", "app");
      await row("web2").locator(".age").getByText(/\d s/).waitFor();
    },
  );

  await step(
    "a drain without the balancer's agent fails as the command does, and its remedy works",
    async () => {
      await visit();
      await lb.process.kill();
      await row("lb").getByText("failed").waitFor();
      await select("web1");
      await panel.getByRole("button", { name: "Drain…" }).click();
      await dialog.getByText(/the agent of lb is down/).waitFor();
      await dialog.getByLabel("Drain anyway").click();
      await press("Drain");
      await dialog.getByText(/^web1 is drained, but/).waitFor();
      const shown = await dialog.innerText();
      const { code, stdout } = await ops.command("ours", "drain", [
        "-wait",
        "web1",
      ]);
      assert.equal(code, 1);
      const cause = /web1 is drained, but .*the agent of lb is down.*/;
      assert.ok(shown.includes(cause.exec(stdout)?.[0] ?? assert.fail(stdout)));
      const advised = /serf drain (-wait .*)/.exec(shown)?.[1] ??
        assert.fail(shown);
      await ops.succeed("ours", "drain", advised.split(" "));
    },
  );
  assert.deepEqual(troubles, []);
}, {
  needs: ["chromium", "haproxy", "nginx"],
  ignore: await lacksPackages(PLAYWRIGHT),
});
