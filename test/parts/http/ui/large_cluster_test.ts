/** Chromium shows 1,000 members. The agent is made up, but its port is real. */

import assert from "node:assert/strict";
import { byName } from "../../../../lib/views/published.ts";
import {
  type Locator,
  memberRow,
  openBrowser,
  PLAYWRIGHT,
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

const LONG = "ip-10-20-30-40.eu-central-1.compute.internal.example.org";
const HEIGHT = 800;

function membersWith(tagsOfLast: Record<string, string>) {
  return [
    viewMember(LONG, { role: LONG.replaceAll(".", "_"), release: "2026-12" }),
    ...Array.from(
      { length: 998 },
      (_, i) =>
        viewMember(`n${i + 1}`, { role: `app${i % 7}`, rack: `${i % 13}` }),
    ),
    viewMember("n999", { role: "app0", ...tagsOfLast }),
  ].sort(byName);
}

Deno.test("the dashboard stays usable with 1,000 members", {
  ignore: lacks("chromium") || await lacksPackages(PLAYWRIGHT),
}, async ({ step }) => {
  const views = new FakeViews(membersWith({ check: "warning:disk" }));
  const target: FakeTarget = new FakeTarget({
    views,
    members: () => views.published.members,
    async why(node, all) {
      const report = await FakeTarget.prototype.why(node, all);
      const line = { ago_ms: 0, last_ago_ms: 0, fact: "joined", count: 1 };
      return { ...report, timeline: [{ ...line, witnesses: [], text: "met" }] };
    },
  });
  await using port = await servePort(target);
  for (let i = 1; i <= 200; i++) target.emit(userEvent({ name: `e${i}` }));
  await using browser = await openBrowser();
  const context = await browser.newContext();
  const open = async () => {
    const page = await context.newPage();
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    await page.setViewportSize({ width: 1_000, height: HEIGHT });
    await page.goto(`${port.url}/ui/`);
    await page.getByText("Live", { exact: true }).waitFor();
    return page;
  };
  const page = await open();
  const verdict = (name: string) => page.getByText(`${name} is healthy`);
  const comesIntoView = (part: Locator) =>
    untilTrue("it is in view", async () => {
      const box = await part.boundingBox();
      return box !== null && box.y >= 0 && box.y + box.height <= HEIGHT || box;
    });

  await step("long names break no word and no card", async () => {
    const tag = memberRow(page, LONG).getByText("release 2026-12");
    const card = page.locator(".card").filter({ has: page.getByText("ip-10") });
    const other = page.locator(".card").filter({ has: page.getByText("app6") });
    const heights = await Promise.all([tag, card.locator("b")].map(
      async (part) => (await part.boundingBox())?.height,
    ));
    assert.deepEqual(heights, [20, 20]);
    const name = await other.locator("b").boundingBox();
    assert.ok(name && name.width > 40, `${name?.width}`);
    const isCut = "roles.scrollHeight > roles.clientHeight";
    assert.equal(await page.evaluate(isCut), false);
  });
  await step("a panel stays in view when its member recovers", async () => {
    await memberRow(page, "n999").getByRole("button").click();
    views.set(membersWith({}));
    await memberRow(page, "n999").getByText("alive").waitFor();
    await comesIntoView(verdict("n999"));
  });
  await step("the ages in its history advance", async () => {
    await page.locator("tr.why").getByText(/^[2-9] s ago/).waitFor();
  });
  await step(
    "a link shows its member, or says that there is none",
    async () => {
      await page.goto(`${port.url}/ui/#member=n300`);
      await page.reload();
      await comesIntoView(verdict("n300"));
      await page.goto(`${port.url}/ui/#member=gone`);
      await comesIntoView(page.getByText("There is no member gone."));
    },
  );
  await step("Down and Enter lead from the filter to the list", async () => {
    await page.getByLabel("Filter members").fill("n77");
    await page.keyboard.press("ArrowDown");
    await memberRow(page, "n77").locator("button:focus").waitFor();
    await page.getByLabel("Filter members").fill("n88");
    await page.keyboard.press("Enter");
    await verdict("n88").waitFor();
    await page.getByLabel("Filter members").fill("");
  });
  await step("a phone opens Events at the newest, with its date", async () => {
    await page.setViewportSize({ width: 360, height: HEIGHT });
    await page.evaluate("scrollTo(0, 20_000)");
    await page.getByRole("button", { name: "Events" }).click();
    await comesIntoView(page.getByText("e200", { exact: true }));
    await comesIntoView(page.getByText(/^\d{4}-\d\d-\d\d, UTC$/).first());
  });
  await step("a long name leaves the buttons of Send in place", async () => {
    const dialog = page.getByRole("dialog");
    const send = dialog.getByRole("button", { name: "Send event" });
    await page.getByRole("button", { name: "Send…" }).click();
    await dialog.getByLabel("Name").fill(LONG.replaceAll("-", "_"));
    await send.click();
    await dialog.getByText("Sent ip").waitFor();
    const box = await send.boundingBox();
    assert.ok(box && box.x + box.width <= 360, `${box?.x}`);
  });
  await step("five windows of one browser are all live", async () => {
    const pages = [
      page,
      await open(),
      await open(),
      await open(),
      await open(),
    ];
    views.set(membersWith({ check: "critical:disk" }));
    for (const each of pages) await each.getByText("1 problem").waitFor();
  });
});
