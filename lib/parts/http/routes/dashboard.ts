/** `/ui/`: serves the dashboard. Its files are embedded in the program, and loaded on first use. */

import type { App } from "../app.ts";
import type { HttpResponse } from "../message.ts";
import { HttpProblem } from "../problem.ts";

/**
 * The page may load only its own files, talk only to this agent, and not be framed. So even a bug
 * in the page could not run a script that a member has put into a tag.
 */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const TYPES: Readonly<Record<string, string>> = {
  css: "text/css; charset=utf-8",
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
};

export function addDashboard(app: App): void {
  const types = [TYPES.html as string];
  // Users often type only the address of the port into a browser.
  for (const path of ["/", "/ui"]) {
    app.add("GET", path, {
      about: "Go to the dashboard",
      types,
    }, () => ({ status: 301, headers: { Location: "ui/" }, body: "" }));
  }
  app.add("GET", "/ui/", {
    about: "Read the dashboard, a page for browsers",
    types,
  }, () => fileAnswer("index.html"));
  app.add("GET", "/ui/{file}", {
    about: "Read a file of the dashboard",
    types: Object.values(TYPES),
  }, ({ path }) => fileAnswer(path.file));
}

async function fileAnswer(name: string): Promise<HttpResponse> {
  const { FILES } = await import("../ui/files.ts");
  const body = FILES.get(name);
  if (body === undefined) {
    throw new HttpProblem(
      404,
      `The dashboard has no file ${name}; it is at /ui/`,
    );
  }
  return {
    headers: {
      "Content-Type": TYPES[name.replace(/^.*\./, "")] as string,
      "Content-Security-Policy": CONTENT_SECURITY_POLICY,
      "Referrer-Policy": "no-referrer",
    },
    body,
  };
}
