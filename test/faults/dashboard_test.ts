/** An operator forgets a member in the dashboard, although a partition only hides that member. */

import assert from "node:assert/strict";
import { memberRow, openBrowser, PLAYWRIGHT } from "../tools/browser.ts";
import { type Place, testLan } from "../tools/faults/lan.ts";
import { lacksPackages } from "../tools/fetched.ts";
import { lacks } from "../tools/programs.ts";
import { WAIT_TIMEOUT_MS } from "../tools/until.ts";

const QUICK = ["-profile=local"];
const PLACES: readonly Place[] = [
  { kind: "ours", name: "a1", args: [...QUICK, "-http-addr=0.0.0.0:7380"] },
  { kind: "hashicorp", name: "b1", args: QUICK },
  { kind: "ours", name: "a2", args: QUICK },
  { kind: "ours", name: "a3", args: QUICK },
];
const lacksBrowser = lacks("chromium") || await lacksPackages(PLAYWRIGHT);

testLan("the dashboard forgets during a partition", PLACES, async (lan) => {
  const [a1, b1] = [lan.host("a1"), lan.host("b1")];
  const [a2, a3] = [lan.host("a2"), lan.host("a3")];
  await using browser = await openBrowser();
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  await page.goto((await lan.command(a1, "ours", ["ui"])).text.trim());
  const dialog = page.getByRole("dialog");
  const row = memberRow(page, "a3");
  {
    using _cut = lan.cutOff([a2, a3]);
    await lan.allSee([a1, b1], a3, "failed", WAIT_TIMEOUT_MS);
    await row.getByText("failed").click();
    await page.getByRole("button", { name: "Forget…" }).click();
    await dialog.getByText("a3 may still be running").waitFor();
    await dialog.getByLabel("Forget anyway").click();
    await dialog.getByRole("button", { name: "Forget" }).click();
    await dialog.getByText("a3 is forgotten").waitFor();
    await dialog.getByRole("button", { name: "Close" }).click();
    await page.getByText("There is no member a3.").waitFor();
    assert.equal((await a2.statuses()).get("a3"), "alive");
  }
  // As the warning says.
  await row.getByText("alive").waitFor();
}, lacksBrowser ? "it needs a browser" : undefined);
