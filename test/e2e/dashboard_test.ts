/** Chromium shows the dashboard of a real agent, which follows its cluster. */

import assert from "node:assert/strict";
import { lacksPackages } from "../tools/fetched.ts";
import { openBrowser, PLAYWRIGHT } from "../tools/browser.ts";
import { runCli, testCluster } from "../tools/e2e/harness.ts";
import { lacks } from "../tools/programs.ts";

/** A machine may be busy; a page waits for what it should show. */
const DEADLINE_MS = 60_000;
const MARKUP = "<img src=x onerror=alert(1)>";
/** Browsers would show the text after it from right to left. */
const REVERSAL = "\u202e";

testCluster("the dashboard follows the cluster", async (cluster, step) => {
  const http = cluster.takeAddress();
  const tokensFile = cluster.writeFile("tokens", "");
  await Deno.remove(tokensFile);
  const createToken = async (name: string, ...allowed: string[]) => {
    const { code, stdout } = await runCli("ours", [
      ...["token", "create", name, `-tokens-file=${tokensFile}`],
      ...["read", "stream", ...allowed].map((scope) => `-allow=${scope}`),
    ]);
    assert.equal(code, 0, stdout);
    return stdout.trim();
  };
  await createToken("anonymous");
  const token = await createToken("ci", "event:deploy", "query:disk");
  const options = { kind: "ours", profile: "local" } as const;
  const n1 = await cluster.start({
    ...options,
    name: "n1",
    tags: { role: "web", note: MARKUP + REVERSAL },
    extraArgs: [`-http-addr=${http.text}`, `-tokens-file=${tokensFile}`],
  });
  const join = [n1.gossip.text];
  // More checks than fit into one answer to a query.
  const checks = Array.from(
    { length: 20 },
    (_, i) => ({ name: `job${i}`, ttl: "1h" }),
  );
  const n2 = await cluster.start({
    ...options,
    name: "n2",
    tags: { role: "db" },
    extraArgs: [
      "-event-handler=query:disk=echo no space left; exit 1",
      `-config-file=${
        cluster.writeFile("n2.json", JSON.stringify({ checks }))
      }`,
    ],
    join,
  });
  for (const { name } of checks) {
    await n2.succeed("ours", "check", ["pass", name]);
  }
  let n3 = await cluster.start({
    ...options,
    name: "n3",
    tags: { port: `${http.port}` },
    join,
  });
  await using browser = await openBrowser();
  const context = await browser.newContext();
  const page = await context.newPage();
  page.setDefaultTimeout(DEADLINE_MS);
  const troubles: string[] = [];
  page.on("pageerror", ({ message }) => troubles.push(message));
  page.on("dialog", (dialog) => {
    troubles.push("markup was run");
    dialog.dismiss();
  });
  const header = page.locator(".summary");
  const problems = page.locator("#problems");
  const row = (name: string) =>
    page.getByRole("row").filter({
      has: page.getByRole("button", { name, exact: true }),
    });

  await step("it lists the members, with markup as text", async () => {
    const url = await n1.succeed("ours", "ui");
    assert.ok(url.startsWith(`http://${http.text}/ui/`), url);
    await page.goto(url.trim());
    for (const name of ["n1", "n2", "n3"]) {
      await row(name).getByText("alive").waitFor();
    }
    await row("n1").getByText(`${MARKUP}\\u202e`).waitFor();
  });
  await step(
    "hidden pages leave the connections to those in view",
    async () => {
      const hidden = (
        value: boolean,
      ) => `Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange", { bubbles: true }));`;
      const hasStreams = (wanted: number) =>
        cluster.eventually(`${wanted} streams`, async () => {
          const answer = await fetch(`http://${http.text}/metrics`);
          const [, streams] =
            /^serf_agent_http_streams\S* (\d+)$/m.exec(await answer.text()) ??
              [];
          return Number(streams) === wanted || `${streams}`;
        });
      await hasStreams(1);
      await page.evaluate(hidden(true));
      const tab = await context.newPage();
      await tab.addInitScript({ content: hidden(true) });
      await tab.goto(page.url());
      await cluster.eventually("its title", async () => {
        const title = await tab.title();
        return title === "n1 · serf" || title;
      });
      await hasStreams(0);
      await tab.close();
      await page.evaluate(hidden(false));
      await hasStreams(1);
    },
  );
  await step("a member dies and returns without a reload", async () => {
    await n3.process.kill();
    await row("n3").getByText("failed").waitFor();
    await problems.getByText("n3 has failed").waitFor();
    assert.equal(await header.innerText(), "1 problem");
    assert.equal(await row("n3").locator(".number").innerText(), "");
    n3 = await cluster.restart(n3);
    await row("n3").getByText("alive").waitFor();
    await header.getByText("All is well: 3 members").waitFor();
  });
  await step("a chosen member says why it is as it is", async () => {
    const choose = () => row("n3").getByRole("button", { name: "n3" }).click();
    const why = page.locator("tr.why");
    // The page asks once, and a member may answer too late.
    await cluster.eventually("all three say why", async () => {
      await choose();
      await why.getByRole("status").getByText("n3 ").waitFor();
      await why.getByText("Asking").waitFor({ state: "detached" });
      const text = await why.innerText();
      await choose();
      return /^n3 is healthy; it was restarted/m.test(text) &&
          text.includes("Seen by n1, n2 and n3") || text;
    });
  });
  await step("a row opens all checks of its member", async () => {
    await n2.succeed("ours", "check", ["warn", "job19", MARKUP]);
    await row("n2").locator(".status").getByText("warning").waitFor();
    const lines = page.locator(".member-checks li");
    await cluster.eventually("all checks", async () => {
      await row("n2").locator(".address").click();
      await page.getByText("Asking for its").waitFor({ state: "detached" });
      const texts = await lines.allInnerTexts();
      await row("n2").locator(".address").click();
      return texts.length === 20 &&
          texts[0]?.startsWith("job19 warning") && texts[0].endsWith(MARKUP) &&
          texts.slice(1).every((text) => /^job\d+ passing/.test(text)) ||
        texts.join();
    });
    await n2.succeed("ours", "check", ["pass", "job19"]);
  });
  await step("the filter finds tags", async () => {
    await page.keyboard.press("/");
    await page.keyboard.type("db");
    await row("n1").waitFor({ state: "detached" });
    assert.equal(await row("n2").count(), 1);
    await page.keyboard.press("Escape");
    await row("n1").waitFor();
  });
  await step("an event needs a token", async () => {
    await page.keyboard.press("s");
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Name").fill("deploy");
    await dialog.getByLabel("Payload").fill("v42");
    await dialog.getByRole("button", { name: "Send event" }).click();
    for (const [wrong, error] of [["typo", "not known"], ["“x”", "curly"]]) {
      await dialog.getByLabel("Token").fill(`${wrong}`);
      await dialog.getByRole("button", { name: "Use token" }).click();
      await dialog.getByRole("alert").getByText(`${error}`).waitFor();
    }
    await dialog.getByLabel("Token").fill(token);
    await dialog.getByRole("button", { name: "Use token" }).click();
    await dialog.getByText("The page uses this token now").waitFor();
    assert.doesNotMatch(await dialog.innerText(), /needs a token|curly/);
    await dialog.getByRole("button", { name: "Send event" }).click();
    await dialog.getByText("Sent deploy").waitFor();
    await page.keyboard.press("Escape");
    await page.locator("#events").getByText("v42").waitFor();
  });
  await step("the events tell a rollout, and hide its queries", async () => {
    const events = page.locator("#events");
    // No member has a handler for it.
    await n2.command("ours", "rollout", ["upgrade", "v43"]);
    await events.getByText("begins at").waitFor();
    await events.getByText("has deployed nothing").waitFor();
    assert.equal(await events.getByText("rollout upgrade v43").count(), 2);
    assert.equal(await events.getByText("serf-rollout").count(), 0);
    await events.getByLabel("Internal queries").click();
    await cluster.eventually(
      "the queries",
      async () => await events.getByText("serf-rollout").count() > 0,
    );
  });
  await step("a role filters the members, also after a reload", async () => {
    await page.locator("#roles").getByText("db", { exact: true }).click();
    await row("n1").waitFor({ state: "detached" });
    assert.match(page.url(), /#role=db$/);
    await page.reload();
    await row("n2").waitFor();
    assert.equal(await row("n1").count(), 0);
  });
  await step("a query goes to that role, and has results", async () => {
    await page.keyboard.press("s");
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Query").click();
    await dialog.getByText("1 member: n2").waitFor();
    await dialog.getByLabel("Name").fill("disk");
    await dialog.getByRole("button", { name: "Send query" }).click();
    await dialog.getByText("0 of 1 succeeded").waitFor();
    assert.match(
      await dialog.locator("li").innerText(),
      /n2 failed exit status 1[^]*no space left/,
    );
    await page.keyboard.press("Escape");
    await page.locator(".chosen").click();
  });
  await step("the Tab key reaches the list of events", async () => {
    await page.evaluate(`document.querySelector("#events input").focus()`);
    await page.keyboard.press("Tab");
    // Not every browser focuses a scrolling list that has no `tabindex`.
    assert.equal(await page.locator("#events ol[tabindex]:focus").count(), 1);
  });
  await step("it calls a revoked token revoked, and reads on", async () => {
    await runCli("ours", [
      "token",
      "revoke",
      "ci",
      `-tokens-file=${tokensFile}`,
    ]);
    n1.signal("SIGHUP");
    await cluster.eventually("its end", async () => {
      const headers = { authorization: `Bearer ${token}` };
      const url = `http://${http.text}/v1/agent`;
      return (await fetch(url, { method: "HEAD", headers })).status === 401;
    });
    await page.keyboard.press("s");
    const dialog = page.getByRole("dialog");
    // The page takes the same query within a second for a double click.
    await dialog.getByLabel("Name").fill("load");
    await dialog.getByRole("button", { name: "Send query" }).click();
    await dialog.getByText("Your token was revoked").waitFor();
    await page.keyboard.press("Escape");
    await page.getByText("Live", { exact: true }).waitFor();
  });
  await step("it shows nothing that it may no longer read", async () => {
    const reader = await createToken("reader");
    const revoke = async (name: string) => {
      const flag = `-tokens-file=${tokensFile}`;
      await runCli("ours", ["token", "revoke", name, flag]);
      n1.signal("SIGHUP");
    };
    await revoke("anonymous");
    await page.locator(".notice").getByText("This needs a token").waitFor();
    await page.locator("#events li:has(time)").first()
      .waitFor({ state: "detached" });
    assert.doesNotMatch(await page.locator("body").innerText(), /\bn[123]\b/);
    await page.locator(".notice").getByLabel("Token").fill(reader);
    await page.keyboard.press("Enter");
    await row("n2").waitFor();
    await page.locator("#events").getByText("v42").waitFor();
    await createToken("anonymous");
    await revoke("reader");
  });
  await step("it is not live while the agent gives no report", async () => {
    // As with a frozen agent, the stream stays open.
    await page.route("**/v1/roles/examined", () => {});
    await header.getByText("The state is unknown").waitFor();
    assert.equal(await page.locator(".bar .link").innerText(), "Disconnected");
    await page.unrouteAll();
    await page.getByText("Live", { exact: true }).waitFor();
  });
  await step("it says when the agent is gone, and finds it again", async () => {
    await n1.process.kill();
    await page.getByText("Disconnected").waitFor();
    await cluster.restart(n1, { join: [n3.gossip.text] });
    await page.getByText("Live", { exact: true }).waitFor();
    await row("n2").getByText("alive").waitFor();
  });
  await step("a damped check is not called failing", async () => {
    // Seven failures make the hold five minutes long.
    for (let i = 0; i < 7; i++) {
      await n2.succeed("ours", "check", ["fail", "job0"]);
      await n2.succeed("ours", "check", ["pass", "job0"]);
    }
    // If the overview has asked just before the last pass, it asks again only after a minute.
    await problems.getByText("n2 passes its checks again")
      .waitFor({ timeout: 150_000 });
    await row("n2").getByText("damped").click();
    await page.locator(".member-checks")
      .getByText("passes again, but counts as failed until").waitFor();
    await row("n2").getByText("damped").click();
  });
  await step(
    "it shows a mass failure, which programs do not see yet",
    async () => {
      await n3.process.kill();
      await row("n3").getByText("failed").waitFor();
      await n2.process.kill();
      await row("n2").getByText("failed").waitFor();
      await problems.getByText("n2 has failed").waitFor();
      await problems.getByText("n3 has failed").waitFor();
      await row("n3").getByText("still gets traffic").waitFor();
      const answer = await fetch(`http://${http.text}/v1/members?status=alive`);
      const { members, current } = await answer.json();
      assert.deepEqual([members.length, current.length], [2, 1]);
    },
  );
  assert.deepEqual(troubles, []);
}, { ignore: lacks("chromium") || await lacksPackages(PLAYWRIGHT) });
