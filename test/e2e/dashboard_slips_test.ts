/**
 * An operator's hand slips in the dashboard, a connection breaks, or a clock is wrong. Each action
 * must still happen once, and only if it was meant. Chromium shows the agent `ops`.
 *
 * No step races the page. A test holds a request back to make its answer late.
 */

import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import {
  confirmAction,
  type Locator,
  memberRow,
  openBrowser,
  type Page,
  PLAYWRIGHT,
  type Route,
} from "../tools/browser.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";
import { lacksPackages } from "../tools/fetched.ts";

/** A machine may be busy; a page waits for what it should show. */
const DEADLINE_MS = 60_000;
const MINUTE_MS = 60_000;

/** Forwards connections. After `cutNextPost`, it closes one instead of passing on the answer. */
function openRelay(port: number, targetPort: number) {
  const sockets = new Set<Socket>();
  let isArmed = false;
  const server = createServer((client) => {
    const target = connect(targetPort, "127.0.0.1");
    let isDoomed = false;
    client.on("data", (bytes) => {
      if (isArmed && `${bytes}`.startsWith("POST ")) {
        [isArmed, isDoomed] = [false, true];
      }
      target.write(bytes);
    });
    target.on(
      "data",
      (bytes) => isDoomed ? client.destroy() : client.write(bytes),
    );
    for (const [one, other] of [[client, target], [target, client]] as const) {
      sockets.add(one.on("error", () => {}).on("close", () => other.end()));
    }
  }).listen(port, "127.0.0.1");
  return {
    cutNextPost: () => void (isArmed = true),
    hasCut: () => !isArmed,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

testCluster("the dashboard does only what was meant", async (cluster, step) => {
  const [http, relayed] = [cluster.takeAddress(), cluster.takeAddress()];
  await using relay = openRelay(relayed.port, http.port);
  const runs = cluster.writeFile("runs", "");
  const hang = cluster.writeFile("hang", "");
  const start = (name: string, config: object, join: string[]) => {
    const record = `echo $SERF_SELF_NAME $(cat) >> ${runs}`;
    const file = cluster.writeFile(
      `${name}.json`,
      JSON.stringify({
        event_handlers: [
          `user:mark=${record}`,
          `query:mark=${record}`,
          // It hangs on web1, until the test's folder is deleted.
          `query:slow=while [ ${name} = web1 -a -e ${hang} ]; do sleep 0.1; done; echo quick`,
        ],
        allow_drain: true,
        ...config,
      }),
    );
    const extraArgs = [`-config-file=${file}`, `-snapshot=${file}.snapshot`];
    const profile = "local";
    return cluster.start({ kind: "ours", name, profile, extraArgs, join });
  };
  const tags = { role: "web", port: "8080" };
  const web1 = await start("web1", { tags }, []);
  const join = [web1.gossip.text];
  const web10 = await start("web10", { tags }, join);
  const checkNames = ["a", "b", "c"];
  // The check `long` fails with the text of this file, unless that is empty.
  const printed = cluster.writeFile("printed", "");
  const exec = `cat ${printed}; test ! -s ${printed}`;
  const db = await start("db", {
    tags: { role: "db" },
    checks: [
      { name: "long", exec, interval: "1s" },
      ...checkNames.map((name) => ({ name, ttl: "1h" })),
    ],
  }, join);
  for (const name of checkNames) {
    await db.succeed("ours", "check", ["pass", name]);
  }
  // With a DNS port, it remembers the servers across a restart.
  const dns = cluster.takeAddress().text;
  let ops = await start("ops", { http_addr: http.text, dns_addr: dns }, join);

  await using browser = await openBrowser();
  const troubles: string[] = [];
  let page: Page;
  let dialog: Locator;
  /** Opens the address that `serf ui` prints, in a new browser context. */
  const visit = async (
    { host = http.text, prepare = async () => {} } = {},
  ) => {
    await page?.close();
    page = await (await browser.newContext()).newPage();
    page.setDefaultTimeout(DEADLINE_MS);
    page.on("pageerror", ({ message }) => troubles.push(message));
    dialog = page.getByRole("dialog");
    await prepare();
    const url = new URL(await ops.succeed("ours", "ui"));
    url.host = host;
    await page.goto(url.href);
    await filter().waitFor();
  };
  const filter = () => page.getByLabel("Filter members");
  const row = (name: string) => memberRow(page, name);
  const select = (name: string) => row(name).getByRole("button").click();
  const button = (name: string) =>
    page.getByRole("button", { name, exact: true });
  const fillSend = async (kind: string, name: string, payload = "") => {
    await button("Send…").click();
    await dialog.getByLabel(kind).click();
    await dialog.getByLabel("Payload").fill(payload);
    await dialog.getByLabel("Name").fill(name);
  };
  /** The second click of a double click, wherever the pointer is. */
  const clickAgain = async () => {
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
  };
  /** Holds matching requests back until the returned function is called. */
  const hold = async (pattern: string) => {
    const released = Promise.withResolvers<void>();
    await page.route(pattern, async (route: Route) => {
      await released.promise;
      await route.continue();
    });
    return released.resolve;
  };
  const isDrained = async (agent: Agent) =>
    (await agent.members()).get(agent.name)?.Tags["drain"] === "yes";
  const membersWithRun = async (payload: string) =>
    (await Deno.readTextFile(runs)).split("\n").map((line) => line.split(" "))
      .filter(([, text]) => text === payload).map(([name]) => name).sort();
  /** Sends another payload from the open dialog. A repeat would have run before it. */
  const ranOnce = async (kind: string, payload: string, mayMiss = false) => {
    await dialog.getByLabel("Payload").fill(`${payload}-end`);
    await button(`Send ${kind.toLowerCase()}`).click();
    for (const each of [`${payload}-end`, ...mayMiss ? [] : [payload]]) {
      await cluster.eventually(`all have run ${each}`, async () => {
        const names = await membersWithRun(each);
        return new Set(names).size === 4 || `${names}`;
      });
    }
    const runs = await membersWithRun(payload);
    const all = ["db", "ops", "web1", "web10"];
    assert.deepEqual(
      runs,
      all.filter((name) => !mayMiss || runs.includes(name)),
    );
  };

  await visit();
  await page!.getByText("All is well: 4 members").waitFor();
  for (
    const [kind, done] of [
      ["Event", "Sent mark"],
      ["Query", "4 of 4 s"],
    ] as const
  ) {
    const send = () => button(`Send ${kind.toLowerCase()}`);
    await step(`${kind}: a double click sends once`, async () => {
      await visit();
      await fillSend(kind, "mark", `click${kind}`);
      await send().click();
      await dialog.getByText(done).waitFor();
      await send().hover();
      await clickAgain();
      await ranOnce(kind, `click${kind}`);
    });
    await step(`${kind}: a held Enter sends once`, async () => {
      // The key outlasts the time within which an equal request counts as a second tap.
      await visit();
      await fillSend(kind, "mark", `key${kind}`);
      await page.keyboard.down("Enter");
      await dialog.getByText(done).waitFor();
      await page.evaluate("new Promise((end) => setTimeout(end, 1_100))");
      await page.keyboard.down("Enter");
      await page.keyboard.up("Enter");
      await ranOnce(kind, `key${kind}`);
    });
    await step(`${kind}: the browser's own repeat does not run`, async () => {
      await visit({ host: relayed.text });
      await row("db").waitFor();
      await fillSend(kind, "mark", `reset${kind}`);
      relay.cutNextPost();
      await send().click();
      await dialog.getByText(new RegExp(`${done}|unknown`)).waitFor();
      assert.ok(relay.hasCut());
      // A query ends with its connection, so members may miss it. The page must then say so.
      const isUnknown = /unknown/.test(await dialog.innerText());
      await ranOnce(kind, `reset${kind}`, kind === "Query" && isUnknown);
    });
  }
  await step("a double click on Stop waiting keeps the results", async () => {
    await visit();
    await fillSend("Query", "slow");
    await dialog.getByLabel("Members").fill("role=web");
    await button("Send query").click();
    await dialog.getByText("quick", { exact: true }).waitFor();
    const whileWaiting = await dialog.innerText();
    const place = await button("Stop waiting").boundingBox();
    await button("Stop waiting").click();
    await dialog.getByText("some results are unknown").waitFor();
    await clickAgain();
    assert.equal(await dialog.getByLabel("Members").inputValue(), "role=web");
    assert.match(await dialog.innerText(), /web10 ok/);
    assert.deepEqual(await button("Stop waiting").boundingBox(), place);
    assert.match(whileWaiting, /To send more, wait/);
    await Deno.remove(hang);
  });
  await step("a look at Query does not fix its members", async () => {
    await visit();
    await fillSend("Query", "mark");
    await dialog.getByLabel("Event").click();
    await page.keyboard.press("Escape");
    await page.locator("#roles").getByText("web", { exact: true }).click();
    await fillSend("Query", "mark");
    assert.equal(await dialog.getByLabel("Members").inputValue(), "role=web");
  });

  await step("a check's long output has its cause, and a mark", async () => {
    const noise = (chars: number) => "a line of noise\n".repeat(chars / 16);
    for (const text of [
      `${noise(6_000)}cause last`,
      `cause first\n${noise(13_000)}`,
    ]) {
      await Deno.writeTextFile(printed, text);
      await visit();
      await select("db");
      const cause = /cause \w+/.exec(text)?.[0] ?? assert.fail();
      await page.locator(".output").getByText(cause).getByText("[... cut ...]")
        .waitFor();
    }
    await Deno.writeTextFile(printed, "");
  });
  await step("the advised command shows the rest of an output", async () => {
    // Together they are more than the agent fetches from a member.
    const output = `first\n${"€".repeat(4_000)}\nlast`;
    for (const name of checkNames) {
      await db.succeed("ours", "check", ["warn", name, output]);
    }
    await visit();
    await row("db").getByText("warning:a+b+c").waitFor();
    await select("db");
    const advice = page.locator(".member-checks code").first();
    const [, command = "", ...words] = (await advice.innerText()).split(" ");
    const shown = await db.succeed("ours", command, words);
    assert.equal(shown.match(/last\b(?!_)/g)?.length, checkNames.length, shown);
    for (const name of checkNames) {
      await db.succeed("ours", "check", ["pass", name]);
    }
  });

  await step("a late warning does not take the keyboard", async () => {
    await visit();
    await select("web1");
    await button("Drain…").click();
    const release = await hold("**/actions?stream=true");
    await confirmAction(page);
    await button("Close").click();
    await web10.succeed("ours", "drain");
    await row("web10").locator(".status").getByText("drained").waitFor();
    await filter().fill("d");
    release();
    await page.getByText("web1 is the last server").waitFor();
    await page.keyboard.type("b");
    assert.equal(await filter().inputValue(), "db");
    await page.keyboard.press("Enter");
    await page.locator("tr.selected").getByText("db").first().waitFor();
    assert.equal(await isDrained(web1), false);
  });
  await step("Enter does not confirm a warning", async () => {
    await visit();
    await select("web1");
    await button("Drain…").click();
    await dialog.getByText("web1 is the last server").waitFor();
    await dialog.getByLabel("Reason").fill("new disk");
    await page.keyboard.press("Enter");
    assert.match(await dialog.innerText(), /^Drain web1\?/);
    assert.equal(await isDrained(web1), false);
  });
  await step("a late failure stays until it is dismissed", async () => {
    await visit();
    await select("web10");
    await button("Undo drain…").click();
    const release = await hold("**/actions?stream=true");
    await confirmAction(page);
    await button("Close").click();
    await web10.process.kill();
    await row("web10").getByText("failed").waitFor();
    await fillSend("Event", "mark");
    await dialog.getByLabel("Payload").fill("one");
    release();
    const failure = page.getByText("web10 is not alive");
    await failure.waitFor();
    await page.keyboard.type(" two");
    assert.equal(await page.getByLabel("Payload").inputValue(), "one two");
    await page.keyboard.press("Escape");
    await button("Dismiss").click();
    await failure.waitFor({ state: "detached" });
  });

  await step("Enter opens the member with the typed name", async () => {
    await visit();
    await row("web10").getByText("failed").waitFor();
    await filter().fill("web1");
    await page.keyboard.press("Enter");
    assert.equal(await page.locator("tr.selected th").innerText(), "web1");
  });
  await step("Enter waits for the agent's answer", async () => {
    await visit();
    const release = await hold("**/targets?*");
    await filter().fill("name=web1");
    await page.keyboard.press("Enter");
    release();
    assert.equal(await page.locator("tr.selected th").innerText(), "web1");
  });
  await step("ages follow the agent's clock", async () => {
    await ops.succeed("ours", "event", ["tick"]);
    for (const minutes of [12, -12]) {
      const time = Date.now() + minutes * MINUTE_MS;
      await visit({ prepare: () => page.clock.install({ time }) });
      const age = row("web10").locator(".age");
      await age.getByText(/^([1-9]\d? s|\d min)$/).waitFor();
      await page.locator("rect.tick.event").first().waitFor();
    }
  });
  await step("data from before a pause is not live", async () => {
    await visit({ prepare: () => page.clock.install({ time: Date.now() }) });
    await page.getByText("Live", { exact: true }).waitFor();
    // To the page, the agent is frozen.
    const release = await hold("**/v1/roles/examined");
    await page.clock.pauseAt(Date.now() + MINUTE_MS);
    const header = await page.locator(".stale .bar").count() > 0 &&
      await page.locator(".bar").innerText();
    assert.match(`${header}`, /The state is unknown\s+(Waiting|Disconnected)/);
    release();
    await page.clock.resume();
    await page.getByText("Live", { exact: true }).waitFor();
  });
  await step("filtered rows and a diagnosis outlast the agent", async () => {
    await visit();
    await filter().fill("role=web");
    await page.locator("output").getByText("2 of 4").waitFor();
    await select("web1");
    const witnesses = page.locator("tr.why").getByText("Seen by");
    await witnesses.waitFor();
    await ops.process.kill();
    // The request for the filter has failed.
    await page.locator(".stale output").getByText(/^(…|0 of 4)$/).waitFor();
    const names = await page.locator("tr.member th").allInnerTexts();
    assert.deepEqual(names, ["web10", "web1"]);
    // So has the request for the diagnosis.
    await page.locator("tr.why div[aria-busy=true]").waitFor();
    assert.equal(await witnesses.count(), 1);
  });
  await step("an agent that is alone gives no verdict on others", async () => {
    ops = await cluster.restart(ops);
    await visit();
    await row("db").getByText("alive").waitFor();
    // After a leave, neither side looks for the other.
    ops.signal("SIGINT");
    await cluster.exitOf(ops);
    ops = await cluster.restart(ops, { join: [] });
    await cluster.eventually("it takes the servers for failed", async () => {
      const report = await (await fetch(`http://${http.text}/v1/roles`)).text();
      return report.includes("web1 has failed") || report;
    });
    await visit();
    await page.getByText("Live", { exact: true }).waitFor();
    assert.equal(
      await page.locator(".summary").innerText(),
      "This agent is alone",
    );
    const problems = page.locator("#problems, #roles");
    assert.doesNotMatch(`${await problems.allInnerTexts()}`, /web/);
    await ops.succeed("ours", "join", join);
    await page.locator("#roles").getByText("db", { exact: true }).waitFor();
  });
  assert.deepEqual(troubles, []);
}, { needs: ["chromium"], ignore: await lacksPackages(PLAYWRIGHT) });
