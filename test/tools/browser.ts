/** Chromium for tests of the dashboard, driven by Playwright. */

import { fetched } from "./fetched.ts";

export const PLAYWRIGHT = "playwright-core@1.66.1";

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
  dblclick(): Promise<void>;
  boundingBox(): Promise<Record<"x" | "y" | "width" | "height", number> | null>;
  allInnerTexts(): Promise<string[]>;
  fill(text: string): Promise<void>;
  count(): Promise<number>;
  innerText(): Promise<string>;
  inputValue(): Promise<string>;
  first(): Locator;
}

export interface Page
  extends Pick<Locator, "getByRole" | "getByText" | "getByLabel" | "locator"> {
  readonly keyboard: Readonly<
    Record<"press" | "type", (text: string) => Promise<void>>
  >;
  readonly mouse: {
    move(x: number, y: number): Promise<void>;
    down(): Promise<void>;
    up(): Promise<void>;
  };
  on(event: "pageerror", listener: (error: Error) => void): void;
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
    handler: (route: Record<"fetch" | "abort", () => Promise<unknown>>) => void,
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
  return await chromium.launch({
    executablePath: "/usr/bin/chromium",
    // As root, and in containers, its sandbox does not work.
    args: ["--no-sandbox", "--disable-lcd-text"],
  });
}

/** The row of a member in the dashboard. */
export function memberRow(page: Page, name: string): Locator {
  return page.locator("tr.member").filter({
    has: page.getByRole("button", { name, exact: true }),
  });
}
