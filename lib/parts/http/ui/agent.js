/** The panel with the health of the agent that serves this page. */

import { html, pure } from "./html.js";
import { Mark } from "./marks.js";

/** @typedef {import("./state.js").State} State */

/** @typedef {Pick<State, "checks" | "facts" | "self" | "report">} AgentProps */

export const Agent = pure((/** @type {AgentProps} */ props) => {
  const { facts, self, report } = props;
  const checks = [
    ...props.checks.map((check) => ({ ...check, mark: "missing" })),
    ...(report?.plugins ?? []).map(({ name, level }) => ({
      name: `plug-in ${name}`,
      ok: level === "ok",
      mark: level === "warn" ? "warn" : "missing",
      text: `Plug-in ${name}`,
    })),
  ];
  return html`
    <section id="agent" class="panel" aria-labelledby="agent-title">
      <header>
        <h2 id="agent-title">This agent</h2>
        <p class="note"><bdi>${self}</bdi></p>
      </header>
      <ul class="checks">
        ${checks.map(({ name, ok, text, mark }) => html`
          <li key=${name} class=${ok ? "ok" : "missing"}>
            <${Mark} kind=${ok ? "ok" : mark} />${text}
          </li>
        `)}
      </ul>
      <dl>
        ${facts.map(([name, value]) => html`
          <div key=${name}>
            <dt>${name}</dt>
            <dd>${value}</dd>
          </div>
        `)}
      </dl>
    </section>
  `;
});
