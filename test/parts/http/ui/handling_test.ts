/** The keyboard, the filter and the layout, in Chromium. The agent is made up, but its port is real. */

import assert from "node:assert/strict";
import { byName } from "../../../../lib/views/published.ts";
import {
  memberRow,
  openBrowser,
  PLAYWRIGHT,
  type Route,
} from "../../../tools/browser.ts";
import {
  FakeTarget,
  userEvent,
  viewMember,
} from "../../../tools/fake_agent.ts";
import { FakeViews } from "../../../tools/fake_views.ts";
import { lacksPackages } from "../../../tools/fetched.ts";
import { servePort } from "../../../tools/http_port.ts";
import { lacks } from "../../../tools/programs.ts";
import { untilTrue, WAIT_TIMEOUT_MS } from "../../../tools/until.ts";

const HEIGHT = 900;
const MEMBERS = [
  ...Array.from({ length: 221 }, (_, i) => viewMember(`n${i + 1}`)),
  viewMember("..", { dc: "New York" }),
  viewMember("frontend-7", { note: "a long text ".repeat(30) }),
  viewMember("sick", { check: "critical:disk" }),
  viewMember("the-last-one"),
].sort(byName);

/** The results of a query, as the agent streams them. */
const RESULTS = {
  ok: false,
  sent: true,
  away: [{ name: "n3" }],
  results: [
    { node: "n1", state: "ok", output: "line\n".repeat(200), truncated: true },
    { node: "n2", state: "ok", output: "short" },
  ],
};

Deno.test("the dashboard is easy to handle", {
  ignore: lacks("chromium") || await lacksPackages(PLAYWRIGHT),
}, async ({ step }) => {
  const target = new FakeTarget({
    views: new FakeViews(MEMBERS),
    members: () => MEMBERS,
    coordinate: (name) => (
      { vec: [name.length / 1_000, 0], height: 1e-4, adjustment: 0, error: 0 }
    ),
  });
  await using port = await servePort(target);
  await using browser = await openBrowser();
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const dialog = page.getByRole("dialog");
  const nameOf = (name: string) => memberRow(page, name).getByRole("button");
  const visit = async (width = 1_280) => {
    await page.setViewportSize({ width, height: HEIGHT });
    await page.goto("about:blank");
    await page.goto(`${port.url}/ui/`);
    await nameOf("sick").waitFor();
  };

  await step(
    "the filter takes quotes, and the Status column's words",
    async () => {
      await visit();
      for (
        const [filter, wanted] of [
          ['dc="New York"', ".."],
          ["status=critical", "sick"],
          ["status=alive name=sick", "sick"],
          ["status!=critical name=sick|n2", "n2"],
        ] as const
      ) {
        await page.getByLabel("Filter members").fill(filter);
        await untilTrue(filter, async () => {
          const names = await page.locator("tr.member button").allInnerTexts();
          return `${names}` === wanted || names;
        });
      }
      await page.getByLabel("Filter members").fill("dc=New York");
      await page.getByText("A value with spaces needs quotes").waitFor();
    },
  );
  await step("the focus stays below the header", async () => {
    await visit();
    await nameOf("n100").click();
    await nameOf("n100").click();
    for (let i = 0; i < 40; i++) {
      await page.keyboard.press("ArrowUp");
      const box = await page.locator(":focus").boundingBox();
      assert.ok(box && box.y >= 48, `${box?.y}`);
    }
  });
  await step("Shift+Tab leads from a panel to its row", async () => {
    await visit();
    await nameOf("n100").click();
    await page.getByRole("button", { name: "Drain…" }).waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Shift+Tab");
    assert.equal(await page.locator(":focus").innerText(), "n100");
  });
  await step("a click on the map leaves it in view", async () => {
    await visit();
    const map = page.locator("#map");
    await map.locator('.place[aria-label^="the-last-one,"] .shape').click();
    await page.getByText("the-last-one is healthy").waitFor();
    const box = await map.boundingBox();
    assert.ok(box && box.y > 0 && box.y < HEIGHT, `${box?.y}`);
  });
  await step("a long tag does not break a name", async () => {
    await visit();
    assert.equal((await nameOf("frontend-7").boundingBox())?.height, 20);
  });
  await step("a member that no path can name has advice", async () => {
    await visit();
    await nameOf("..").click();
    await page.locator("tr.why").getByText("serf why ..").waitFor();
  });
  await step("long output hides no other result, on a phone", async () => {
    await visit(360);
    await page.route(
      "**/v1/queries/results?*",
      (route) =>
        route.fulfill({
          body: `event: done\ndata: ${JSON.stringify(RESULTS)}\n\n`,
        }),
    );
    await page.getByRole("button", { name: "Send…" }).click();
    await dialog.getByLabel("Query").click();
    await dialog.getByLabel("Name").fill("log");
    await page.keyboard.press("Enter");
    await dialog.locator(".failed").getByText("they just left: n3").waitFor();
    assert.match(await dialog.innerText(), /output is missing\)\s+line/);
    const list = await dialog.getByLabel("Results").boundingBox();
    const last = await dialog.getByText("short").boundingBox();
    assert.ok(list && last && last.y < list.y + list.height, `${last?.y}`);
    for (const control of ["[name=name]", "[name=where]", ".main"]) {
      assert.equal((await dialog.locator(control).boundingBox())?.height, 40);
    }
  });
  await step("a query to all members stays one after it is sent", async () => {
    await visit();
    await page.route(
      "**/v1/queries/results?*",
      (route) =>
        route.fulfill({
          body: `event: done\ndata: ${JSON.stringify(RESULTS)}\n\n`,
        }),
    );
    await page.getByRole("button", { name: "Send…" }).click();
    await dialog.getByLabel("Query").click();
    await dialog.getByLabel("Name").fill("log");
    await page.keyboard.press("Enter");
    await dialog.getByText("2 of 2 succeeded").waitFor();
    await page.keyboard.press("Escape");
    await nameOf("n1").click();
    await page.getByRole("button", { name: "Send…" }).click();
    assert.equal(await dialog.getByLabel("Members").inputValue(), "");
  });
  await step("two quick clicks on a status toggle both count", async () => {
    await visit();
    const toggle = page.getByLabel("Shown statuses").getByText("critical");
    await toggle.dblclick();
    assert.equal(
      await page.locator(".toggles [aria-pressed=false]").count(),
      0,
    );
  });
  await step("a later action on a member removes its notice", async () => {
    await visit();
    const offer = { action: "drain", missing_rights: [], warnings: [] };
    await page.route(
      "**/n1/actions?all=true",
      (route) => route.fulfill({ body: JSON.stringify({ actions: [offer] }) }),
    );
    const held: Route[] = [];
    await page.route("**/n1/actions?stream=true", (route) => {
      held.push(route);
    });
    const beginDrain = async () => {
      await page.getByRole("button", { name: "Drain…" }).click();
      await dialog.getByRole("button", { name: "Drain" }).click();
      await dialog.getByText("Waiting for the cluster").waitFor();
      await untilTrue("the request is held", () => held.length > 0);
    };
    await nameOf("n1").click();
    await beginDrain();
    await page.keyboard.press("Escape");
    await held.pop()?.fulfill({ status: 502, body: '{"detail":"Too late"}' });
    const notice = page.locator("#notices .outcome");
    await notice.waitFor();
    await beginDrain();
    assert.equal(await notice.count(), 0);
  });
  await step("a repeat without the first answer counts as sent", async () => {
    await visit();
    const problem = { detail: "Too large", code: "still_running", sent: true };
    await page.route(
      "**/v1/events",
      (route) => route.fulfill({ status: 409, body: JSON.stringify(problem) }),
    );
    await page.getByRole("button", { name: "Send…" }).click();
    await dialog.getByLabel("Name").fill("deploy");
    await page.keyboard.press("Enter");
    await dialog.getByText("deploy was sent, but").waitFor();
  });
  await step("a gap has no time that would stand out of order", async () => {
    target.emit(userEvent({ name: "earlier" }));
    // As after a restart, the agent does not know this id.
    await page.setExtraHTTPHeaders({ "last-event-id": "other-1" });
    await visit();
    await page.locator("#events").getByText("earlier").waitFor();
    assert.match(await page.locator("li.gap").innerText(), /^Some events/);
  });
});
