/**
 * Chromium for tests of the dashboard, driven by Playwright.
 *
 * If a call on a page fails, such as a wait, its error also says what the page showed, which errors
 * it had, and which of its requests were open.
 */

import { fetched } from "./fetched.ts";

export const PLAYWRIGHT = "playwright-core@1.66.1";

/** How much of a page's text a failure shows, characters. */
const TEXT_LENGTH_MAX = 2_000;
/** How many of a page's errors a failure shows. It shows the last ones. */
const ERRORS_MAX = 20;
/** How long a page may take to give its text after a failure, ms. */
const READ_MS = 10_000;

type Pattern = string | RegExp;

/** What the tests use of Playwright, whose own types would be fetched for each build. */
export interface Locator {
  getByRole(
    role: string,
    options?: { readonly name: Pattern; readonly exact?: boolean },
  ): Locator;
  getByText(text: Pattern, options?: { readonly exact: boolean }): Locator;
  getByLabel(text: Pattern): Locator;
  locator(selector: string): Locator;
  filter(options: { readonly has: Locator }): Locator;
  waitFor(
    options?: {
      readonly state?: "attached" | "detached";
      readonly timeout?: number;
    },
  ): Promise<void>;
  click(): Promise<void>;
  hover(): Promise<void>;
  isDisabled(): Promise<boolean>;
  dblclick(): Promise<void>;
  boundingBox(): Promise<Record<"x" | "y" | "width" | "height", number> | null>;
  allInnerTexts(): Promise<string[]>;
  fill(text: string): Promise<void>;
  count(): Promise<number>;
  innerText(options?: { readonly timeout: number }): Promise<string>;
  inputValue(): Promise<string>;
  first(): Locator;
}

export interface Page
  extends Pick<Locator, "getByRole" | "getByText" | "getByLabel" | "locator"> {
  readonly keyboard: Readonly<
    Record<"press" | "type" | "down" | "up", (text: string) => Promise<void>>
  >;
  readonly mouse: {
    move(x: number, y: number): Promise<void>;
    down(options?: { readonly clickCount: number }): Promise<void>;
    up(options?: { readonly clickCount: number }): Promise<void>;
  };
  /** The clock of all pages of the context. */
  readonly clock: {
    install(options: { readonly time: number }): Promise<void>;
    /** Jumps to a time, as after a laptop's sleep, and stops there. */
    pauseAt(ms: number): Promise<void>;
    resume(): Promise<void>;
  };
  on(event: "pageerror", listener: (error: Error) => void): void;
  on(
    event: "console",
    listener: (message: Record<"type" | "text", () => string>) => void,
  ): void;
  on(
    event: "request" | "requestfinished" | "requestfailed",
    listener: (request: PageRequest) => void,
  ): void;
  on(
    event: "dialog",
    listener: (dialog: { dismiss(): Promise<void> }) => void,
  ): void;
  setDefaultTimeout(ms: number): void;
  goto(url: string): Promise<unknown>;
  reload(): Promise<unknown>;
  setViewportSize(
    size: { readonly width: number; readonly height: number },
  ): Promise<void>;
  setExtraHTTPHeaders(headers: Readonly<Record<string, string>>): Promise<void>;
  waitForResponse(url: string): Promise<{ status(): number }>;
  route(
    url: string,
    handler: (route: Route) => void,
  ): Promise<unknown>;
  unrouteAll(): Promise<void>;
  frames(): readonly Pick<Page, "title">[];
  url(): string;
  title(): Promise<string>;
  evaluate(script: string): Promise<unknown>;
  addInitScript(script: { readonly content: string }): Promise<unknown>;
  screenshot(options: { readonly path: string }): Promise<unknown>;
  close(): Promise<void>;
}

export interface Route
  extends Record<"fetch" | "abort" | "continue", () => Promise<unknown>> {
  fulfill(
    response: { readonly status?: number; readonly body: string },
  ): Promise<void>;
}

interface PageRequest {
  url(): string;
  failure(): { readonly errorText: string } | null;
}

interface Browser extends AsyncDisposable {
  newContext(): Promise<{ newPage(): Promise<Page> }>;
  newPage(options: {
    readonly viewport: { readonly width: number; readonly height: number };
    readonly colorScheme: "light" | "dark";
  }): Promise<Page>;
}

/** Opens Debian's Chromium without a window. It is closed with its scope. */
export async function openBrowser(): Promise<Browser> {
  const { href } = await fetched(PLAYWRIGHT, "index.mjs");
  const { chromium } = await import(href);
  const browser: Browser = await chromium.launch({
    executablePath: "/usr/bin/chromium",
    // As root, and in containers, its sandbox does not work.
    args: ["--no-sandbox", "--disable-lcd-text"],
  });
  return {
    async newContext() {
      const context = await browser.newContext();
      return { newPage: async () => watched(await context.newPage()) };
    },
    newPage: async (options) => watched(await browser.newPage(options)),
    [Symbol.asyncDispose]: () => browser[Symbol.asyncDispose](),
  };
}

/** Records a page's errors and requests, and adds them and its text to each failure. */
function watched(page: Page): Page {
  const errors: string[] = [];
  const open = new Set<PageRequest>();
  const note = (error: string) => {
    if (errors.push(error) > ERRORS_MAX) errors.shift();
  };
  page.on("pageerror", (error) => note(`${error.stack || error}`));
  page.on("console", (message) => {
    if (message.type() === "error") note(message.text());
  });
  page.on("request", (request) => open.add(request));
  page.on("requestfinished", (request) => open.delete(request));
  page.on("requestfailed", (request) => {
    open.delete(request);
    note(`${request.url()}: ${request.failure()?.errorText}`);
  });
  return withExplanation(page, async () => {
    const text = await page.locator("body").innerText({ timeout: READ_MS })
      .catch((error) => `(it cannot be read: ${error.message})`);
    const lines = text.slice(0, TEXT_LENGTH_MAX).split("\n").filter(Boolean);
    return section(`The page ${page.url()} shows`, lines) +
      section("Its errors", errors) +
      section("Its open requests", [...open].map((each) => each.url()));
  });
}

function section(title: string, lines: readonly string[]): string {
  return `\n${title}:\n  ${lines.join("\n  ") || "(nothing)"}`;
}

/** Appends an explanation to the errors of a page or a locator, and of the locators that it makes. */
function withExplanation<T extends object>(
  target: T,
  explain: () => Promise<string>,
): T {
  return new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => {
        const result = member.apply(target, args);
        if (result?.waitFor) return withExplanation(result, explain);
        if (!(result instanceof Promise)) return result;
        return result.catch(async (error) => {
          error.message += await explain();
          throw error;
        });
      };
    },
  });
}

/** Confirms the dialog of an action on a member, with all the warnings that it has. */
export async function confirmAction(page: Page): Promise<void> {
  const dialog = page.getByRole("dialog");
  const button = dialog.locator(".main:enabled");
  await button.waitFor();
  const box = dialog.locator(".confirm input:not(:checked)");
  if (await box.count() > 0) await box.click();
  await button.click();
}

/** The row of a member in the dashboard. */
export function memberRow(page: Page, name: string): Locator {
  return page.locator("tr.member").filter({
    has: page.getByRole("button", { name, exact: true }),
  });
}
