/** Chromium drains and forgets members in the dashboard. Each step checks the effect at the agents. */

import assert from "node:assert/strict";
import { lacksPackages } from "../tools/fetched.ts";
import { confirmAction, openBrowser, PLAYWRIGHT } from "../tools/browser.ts";
import { type Agent, runCli, testCluster } from "../tools/e2e/harness.ts";

/** A machine may be busy; a page waits for what it should show. */
const DEADLINE_MS = 60_000;
const MARKUP = "<img src=x onerror=alert(1)>";
/** A name that needs escaping in a page and in a path. */
const WEB = "<i>web/1?";
const READING = ["read", "stream"];
const TOKENS = {
  anonymous: READING,
  local: [...READING, "tags:drain"],
  drainer: [...READING, "query:serf-drain"],
  cleaner: [...READING, "force-leave"],
  sender: ["event:deploy"],
};

testCluster("the dashboard acts on members", async (cluster, step) => {
  const tokensFile = cluster.writeFile("tokens", "");
  await Deno.remove(tokensFile);
  const tokens = new Map<string, string>();
  for (const [name, scopes] of Object.entries(TOKENS)) {
    const { code, stdout } = await runCli("ours", [
      ...["token", "create", name, `-tokens-file=${tokensFile}`],
      ...scopes.map((scope) => `-allow=${scope}`),
    ]);
    assert.equal(code, 0, stdout);
    tokens.set(name, stdout.trim());
  }
  const configFlag = (name: string, config: object) =>
    `-config-file=${cluster.writeFile(name, JSON.stringify(config))}`;
  // Only the membership of the pool matters here, so no twemproxy runs.
  const pool = {
    use: "twemproxy",
    pool: "cache",
    where: { role: "cache" },
    file: cluster.writeFile(
      "pool.yml",
      `cache:\n  listen: ${cluster.takeAddress().text}\n`,
    ),
    stats_port: cluster.takeAddress().port,
    nutcracker: ["true"],
    restart: ["true"],
  };
  const brokenList = {
    use: "servers-file",
    where: { role: "db" },
    file: cluster.writeFile("servers.json", ""),
    reload: ["false"],
  };
  const [guarded, open] = [cluster.takeAddress(), cluster.takeAddress()];
  const options = { kind: "ours", profile: "local" } as const;
  // `cache` has tokens and is in its own pool. `db` has the default settings.
  const cache = await cluster.start({
    ...options,
    name: "cache",
    tags: { role: "cache", port: "11211" },
    extraArgs: [
      `-http-addr=${guarded.text}`,
      `-tokens-file=${tokensFile}`,
      configFlag("cache.json", { plugins: [pool, brokenList] }),
    ],
  });
  const join = [cache.gossip.text];
  let web = await cluster.start({
    ...options,
    name: WEB,
    tags: { role: "web", port: "8080" },
    extraArgs: [configFlag("web.json", { allow_drain: true })],
    join,
  });
  const db = await cluster.start({
    ...options,
    name: "db",
    tags: { role: "db", port: "5432" },
    extraArgs: [`-http-addr=${open.text}`],
    join,
  });

  await using browser = await openBrowser();
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(DEADLINE_MS);
  const troubles: string[] = [];
  page.on("pageerror", ({ message }) => troubles.push(message));
  page.on("dialog", (dialog) => {
    troubles.push("markup was run");
    dialog.dismiss();
  });
  const panel = page.locator("tr.why");
  const offers = page.locator(".actions > button");
  const dialog = page.getByRole("dialog");
  const button = (name: string) => panel.getByRole("button", { name });
  const press = (name: string) =>
    dialog.getByRole("button", { name, exact: true }).click();
  const select = (name: string) =>
    page.locator("#members").getByRole("button", { name, exact: true }).click();
  /** Opens the panel of a member in a fresh page, by default without a token. */
  const visit = async (name: string, url = `http://${guarded.text}/ui/`) => {
    if (page.url() !== "about:blank") {
      await page.evaluate("sessionStorage.clear()");
    }
    await page.goto("about:blank");
    await page.goto(url);
    await select(name);
  };
  const useToken = async (token: string) => {
    await panel.getByLabel("Token").fill(tokens.get(token) ?? token);
    await button("Use token").click();
  };
  const lacksRight = async (label: string, right: string) => {
    await panel.getByText(`Needs the scope ${right}.`).waitFor();
    assert.equal(await offers.innerText(), label);
    assert.equal(await offers.isDisabled(), true);
  };
  const tagOf = async (agent: Agent, tag = "drain") =>
    (await agent.members()).get(agent.name)?.Tags[tag];
  const audited = (token: string, change: string, result: string) =>
    cluster.eventually(
      `the audit line of ${change}`,
      () =>
        cache.output.split("\n").some((line) =>
          line.includes(`=${token} `) &&
          line.includes(`change="${change}" result=${result}`)
        ),
    );

  await step("a drain needs its right, and no other gives it", async () => {
    await visit(WEB);
    await lacksRight("Drain…", "query:serf-drain");
    await useToken("wrong");
    await panel.getByText("The token is not known here").waitFor();
    await useToken("local");
    await panel.getByRole("alert").waitFor({ state: "detached" });
    await lacksRight("Drain…", "query:serf-drain");
    const path = `/v1/members/${encodeURIComponent(WEB)}/actions`;
    const answer = await fetch(`http://${guarded.text}${path}`, {
      method: "POST",
      headers: {
        authorization: `Bearer ${tokens.get("local")}`,
        "content-type": "application/json",
      },
      body: '{"action": "drain"}',
    });
    assert.match((await answer.json()).detail, /not allow query:serf-drain/);
    assert.equal(await tagOf(web), undefined);
  });
  await step(
    "a token that may only send does so, and the page reads without it",
    async () => {
      await visit(WEB);
      await useToken("sender");
      await panel.getByText("The page uses this token now").waitFor();
      await page.getByRole("button", { name: "Send…" }).click();
      await dialog.getByLabel("Name").fill("deploy");
      await press("Send event");
      await dialog.getByText("Sent deploy").waitFor();
      await page.reload();
      await page.getByText("Live", { exact: true }).waitFor();
    },
  );
  await step("it takes a token from its address, and hides it", async () => {
    const address = (token = "") =>
      `http://${guarded.text}/ui/#${new URLSearchParams({
        token,
        member: WEB,
      })}`;
    await page.goto("about:blank");
    await page.goto(address(tokens.get("drainer")));
    await page.locator(".actions > button:enabled").waitFor();
    assert.match(page.url(), /#member=[^&]+$/);
    // Only the fragment changes, so the page is not loaded again.
    await page.goto(address(tokens.get("local")));
    await lacksRight("Drain…", "query:serf-drain");
    assert.match(page.url(), /#member=[^&]+$/);
    await page.goto(address("typo"));
    await page.locator("#notices").getByText("The token is not known")
      .waitFor();
    assert.doesNotMatch(await panel.innerText(), /revoked/);
    assert.match(await panel.innerText(), /Checks[^]*Use token/);
    await useToken("local");
    await page.locator("#notices p").waitFor({ state: "detached" });
    // As after a restart of the agent, whose credentials end with it.
    const loseToken = () =>
      page.evaluate(`sessionStorage.setItem("serf-token", "unknown")`);
    const advises = async () => {
      await panel.getByText("Run serf ui again").waitFor();
      await page.getByText("Live", { exact: true }).waitFor();
    };
    await loseToken();
    await advises();
    // The same at a page's start. A running page would drop the token at its next poll.
    const dashboard = page.url();
    await page.goto(`http://${guarded.text}/ui/style.css`);
    await loseToken();
    await page.goto(dashboard);
    await advises();
  });
  await step("it warns first, and Escape changes nothing", async () => {
    await useToken("drainer");
    await button("Drain…").click();
    await dialog.getByText(`${WEB} is the last server of role web`).waitFor();
    await dialog.getByText("so a restart would end the drain").waitFor();
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "detached" });
    assert.equal(await tagOf(web), undefined);
  });
  await step("the keyboard drains a member, with a reason", async () => {
    await page.keyboard.press("Enter");
    await dialog.getByLabel("Drain anyway").waitFor();
    await dialog.getByLabel("Reason").fill("x".repeat(101));
    for (const key of ["Tab", "Space", "Enter"]) await page.keyboard.press(key);
    await dialog.getByText("may have at most 100 bytes").waitFor();
    assert.equal(await tagOf(web), undefined);
    await dialog.getByLabel("Reason").fill(MARKUP);
    await page.keyboard.press("Enter");
    await dialog.getByText(`${WEB} is drained until its agent stops`).waitFor();
    assert.equal(await tagOf(web), "yes");
    assert.equal(await tagOf(web, "drain.reason"), MARKUP);
    await audited("drainer", `drain ${WEB}`, "ok");
    const shown = await dialog.innerText();
    assert.match(shown, /was the last server of role web/);
    await page.keyboard.press("Enter");
    await dialog.waitFor({ state: "detached" });
    await panel.locator("button:focus").getByText("Undo drain…").waitFor();
  });
  await step("undoing needs the right too, and works on a phone", async () => {
    await page.setViewportSize({ width: 360, height: 640 });
    await visit(WEB);
    await lacksRight("Undo drain…", "query:serf-drain");
    await useToken("drainer");
    await button("Undo drain…").click();
    await confirmAction(page);
    await dialog.getByText(`${WEB} gets traffic again`).waitFor();
    assert.equal(await tagOf(web), undefined);
    assert.equal(await tagOf(web, "drain.reason"), undefined);
    await audited("drainer", `drain -undo ${WEB}`, "ok");
    await press("Close");
    await page.setViewportSize({ width: 1280, height: 720 });
  });
  await step("the agent drains itself, but its pool keeps it", async () => {
    await select("cache");
    await lacksRight("Drain…", "tags:drain");
    await useToken("local");
    await button("Drain…").click();
    await confirmAction(page);
    await dialog.getByText("a cache pool retains cache, and still sends")
      .waitFor();
    assert.equal(await tagOf(cache), "yes");
    await audited("local", "drain cache", "ok");
  });
  // It joins late, because each drain waits until it is known to have no plug-ins.
  const old = await cluster.start({
    ...options,
    kind: "hashicorp",
    name: "old",
    join,
  });
  await step("a member that refuses says what to do instead", async () => {
    await visit("db");
    await useToken("drainer");
    await button("Drain…").click();
    // It has said so before anything was confirmed.
    for (const text of ["Run this on db: serf drain", '"allow_drain": true']) {
      await dialog.getByText(text).waitFor();
    }
    assert.doesNotMatch(cache.output, /change="drain db"/);
    await press("Close");

    await select("old");
    await button("Drain…").click();
    await confirmAction(page);
    await dialog.getByText("HashiCorp's").waitFor();
    await dialog.getByText("Run this on old: serf tags -set drain=yes")
      .waitFor();
    await audited("drainer", "drain old", '"old ');
    await press("Close");
    assert.deepEqual(
      [await tagOf(db), await tagOf(old)],
      [undefined, undefined],
    );
  });
  await step("HashiCorp's agent ends its drain as advised", async () => {
    await old.succeed("hashicorp", "tags", ["-set", "drain=yes"]);
    await button("Undo drain…").click();
    await confirmAction(page);
    await dialog.getByText("Run this on old: serf tags -delete drain")
      .waitFor();
    assert.equal(await tagOf(old), "yes");
    await press("Close");
    await old.succeed("hashicorp", "tags", ["-delete", "drain"]);
    await panel.getByText("Drain…", { exact: true }).waitFor();
  });
  await step("a member that dies meanwhile is not drained", async () => {
    await visit(WEB);
    await useToken("drainer");
    await button("Drain…").click();
    await dialog.getByLabel("Drain anyway").click();
    web.signal("SIGSTOP");
    await confirmAction(page);
    // A slow browser comes after the failure detection.
    await dialog.getByText(/did not answer|is not alive/).waitFor();
    await web.process.kill();
    await press("Close");
  });
  await step("a member that is back is not forgotten", async () => {
    await lacksRight("Forget…", "force-leave");
    await useToken("cleaner");
    await button("Forget…").click();
    await dialog.locator(".main:enabled").waitFor();
    // No list has it, so there is nothing to warn of.
    assert.doesNotMatch(await dialog.innerText(), /still gets traffic/);
    web = await cluster.restart(web);
    await cluster.eventually(
      "its return",
      async () => (await cache.members()).get(WEB)?.Status === "alive",
    );
    await confirmAction(page);
    await dialog.getByText(`${WEB} is alive now, so it was not forgotten`)
      .waitFor();
    assert.doesNotMatch(cache.output, /Force leaving/);
    // Another attempt would not help.
    assert.deepEqual(await dialog.getByRole("button").allInnerTexts(), [
      "Close",
    ]);
    await press("Close");
  });
  await step("a failed member is forgotten everywhere", async () => {
    await panel.getByText("Drain…", { exact: true }).waitFor();
    await web.process.kill();
    await button("Forget…").click();
    await confirmAction(page);
    await dialog.getByText(`${WEB} is forgotten`).waitFor();
    for (const agent of [cache, db, old]) {
      await cluster.eventually(
        `${agent.name} forgets it`,
        async () => !(await agent.members()).has(WEB),
      );
    }
    await audited("cleaner", `force-leave -prune ${WEB}`, "ok");
    await press("Close");
  });
  await step("so is one of HashiCorp's", async () => {
    await old.process.kill();
    await select("old");
    await button("Forget…").click();
    await confirmAction(page);
    await dialog.getByText("old is forgotten").waitFor();
    await cluster.eventually(
      "db forgets it",
      async () => !(await db.members()).has("old"),
    );
  });
  await step(
    "it warns that a forgotten cache server loses its keys",
    async () => {
      const tags = { role: "cache", port: "11211" };
      const server = await cluster.start({
        ...options,
        name: "c2",
        tags,
        join,
      });
      await cluster.eventually(
        "the pool has it",
        async () =>
          /cache pool retains it/.test(
            (await cache.command("ours", "why", ["c2"])).stdout,
          ),
      );
      await server.process.kill();
      await visit("c2");
      await lacksRight("Forget…", "force-leave");
      await useToken("cleaner");
      await button("Forget…").click();
      await dialog.getByText("Forgetting it moves its keys").waitFor();
    },
  );
  await step("without tokens, other machines may not act", async () => {
    await page.setExtraHTTPHeaders({ "x-forwarded-for": "192.0.2.1" });
    await visit("db", `http://${open.text}/ui/`);
    await lacksRight("Drain…", "tags:drain");
    await panel.getByText("Open the address that serf ui prints").waitFor();
    await page.setExtraHTTPHeaders({});
  });
  await step("another site cannot act, even without tokens", async () => {
    const target = `http://${open.text}/v1/members/db/actions`;
    // The form's body is valid JSON.
    const html = `
      <iframe src="http://${open.text}/ui/"></iframe> <iframe name="result"></iframe>
      <form method="post" enctype="text/plain" target="result" action="${target}">
        <input name='{"action": "drain", "reason": "' value='"}'> <button>Send</button>
      </form>`;
    await using site = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response(html, { headers: { "content-type": "text/html" } }),
    );
    // The first is another origin of the same site, and the second is another site.
    for (const host of ["127.0.0.1", "localhost"]) {
      await page.goto(`http://${host}:${site.addr.port}/`);
      const titles = await Promise.all(page.frames().map((f) => f.title()));
      assert.ok(!titles.some((title) => /serf/.test(title)), `${titles}`);
      const sent = page.waitForResponse(target);
      await page.getByRole("button").click();
      assert.equal((await sent).status(), 403);
      await page.evaluate(`Promise.allSettled(["cors", "no-cors"].map((mode) =>
        fetch("${target}", {
          mode, method: "POST", body: '{"action": "drain"}',
          headers: { "content-type": "application/json" },
        })))`);
    }
    assert.equal(await tagOf(db), undefined);
    assert.doesNotMatch(db.output, /change="drain/);
  });
  await step("it waits for a load balancer that misses the drain", async () => {
    await visit("db", (await db.succeed("ours", "ui")).trim());
    await button("Drain…").click();
    await confirmAction(page);
    await dialog.getByText("Waiting: cache has not applied the drain")
      .waitFor();
    assert.equal(await tagOf(db), "yes");
  });
  await step("it does not claim an outcome without an answer", async () => {
    await db.process.kill();
    await dialog.getByText("It is unknown whether the action").waitFor();
  });
  await step("it warns before it forgets a retained server", async () => {
    const tags = { role: "db", port: `${cluster.takeAddress().port}` };
    const last = await cluster.start({ ...options, name: "db2", tags, join });
    await cluster.eventually(
      "the list has it",
      async () =>
        /1 of 2 gets traffic/.test(
          (await cache.command("ours", "plugin", ["status"])).stdout,
        ),
    );
    await last.process.kill();
    await visit("db2");
    await lacksRight("Forget…", "force-leave");
    await useToken("cleaner");
    await button("Forget…").click();
    await dialog.getByText("db2 still gets traffic. Forgetting it").waitFor();
  });
  assert.deepEqual(troubles, []);
}, { needs: ["chromium", "serf"], ignore: await lacksPackages(PLAYWRIGHT) });
