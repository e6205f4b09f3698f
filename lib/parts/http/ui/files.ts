/**
 * The files of the dashboard, embedded as texts. There is no build step: only the imports of the
 * two packages are rewritten to relative paths.
 */

import actions from "./actions.js" with { type: "text" };
import actionsStyle from "./actions.css" with { type: "text" };
import address from "./address.js" with { type: "text" };
import agent from "./agent.js" with { type: "text" };
import ages from "./ages.js" with { type: "text" };
import answers from "./answers.js" with { type: "text" };
import arrows from "./arrows.js" with { type: "text" };
import app from "./app.js" with { type: "text" };
import checks from "./checks.js" with { type: "text" };
import clock from "./clock.js" with { type: "text" };
import format from "./format.js" with { type: "text" };
import html from "./html.js" with { type: "text" };
import htm from "htm" with { type: "text" };
import map from "./map.js" with { type: "text" };
import marks from "./marks.js" with { type: "text" };
import members from "./members.js" with { type: "text" };
import notices from "./notices.js" with { type: "text" };
import panels from "./panels.css" with { type: "text" };
import page from "./index.html" with { type: "text" };
import layout from "./layout.js" with { type: "text" };
import polled from "./polled.js" with { type: "text" };
import preact from "preact" with { type: "text" };
import problems from "./problems.js" with { type: "text" };
import repeats from "./repeats.js" with { type: "text" };
import requests from "./requests.js" with { type: "text" };
import roles from "./roles.js" with { type: "text" };
import rolesStyle from "./roles.css" with { type: "text" };
import send from "./send.js" with { type: "text" };
import state from "./state.js" with { type: "text" };
import states from "./states.js" with { type: "text" };
import eventText from "./event_text.js" with { type: "text" };
import stream from "./stream.js" with { type: "text" };
import style from "./style.css" with { type: "text" };
import timeline from "./timeline.js" with { type: "text" };
import tokenForm from "./token_form.js" with { type: "text" };
import overallStatus from "./overall_status.js" with { type: "text" };
import where from "./where.js" with { type: "text" };
import whyStyle from "./why.css" with { type: "text" };
import why from "./why.js" with { type: "text" };

const SCRIPTS = {
  "actions.js": actions,
  "address.js": address,
  "agent.js": agent,
  "ages.js": ages,
  "answers.js": answers,
  "app.js": app,
  "arrows.js": arrows,
  "checks.js": checks,
  "clock.js": clock,
  "format.js": format,
  "htm.js": htm,
  "html.js": html,
  "map.js": map,
  "marks.js": marks,
  "members.js": members,
  "layout.js": layout,
  "notices.js": notices,
  "polled.js": polled,
  "preact.js": preact,
  "problems.js": problems,
  "repeats.js": repeats,
  "requests.js": requests,
  "roles.js": roles,
  "send.js": send,
  "state.js": state,
  "states.js": states,
  "event_text.js": eventText,
  "stream.js": stream,
  "timeline.js": timeline,
  "token_form.js": tokenForm,
  "overall_status.js": overallStatus,
  "where.js": where,
  "why.js": why,
};

/** The content of each file, by its name. */
export const FILES: ReadonlyMap<string, string> = new Map([
  ["index.html", page],
  ["style.css", style],
  ["panels.css", panels],
  ["actions.css", actionsStyle],
  ["roles.css", rolesStyle],
  ["why.css", whyStyle],
  ...Object.entries(SCRIPTS).map(([name, text]): [string, string] => [
    name,
    text.replaceAll(/ from "(htm|preact)";/g, ' from "./$1.js";'),
  ]),
]);
