/** `/v1/sd/prometheus`: lists the members as scrape targets, for Prometheus's HTTP discovery. */

import { utf8Bytes } from "../../../kit/bytes.ts";
import { readNumber } from "../../../kit/service_tags.ts";
import type { App } from "../app.ts";
import { MemberLists } from "../member_lists.ts";
import { HttpProblem } from "../problem.ts";
import { list, object, optional, record, text } from "../../../kit/schema.ts";
import { openView, SELECTION } from "../selection.ts";
import { targetsOf } from "../../../views/prometheus_targets.ts";

const TARGETS = list(
  object({
    targets: list(text("ADDRESS:PORT"), "One address"),
    labels: record(text("The value"), "Name, address, status and tags"),
  }),
  "The members that have the port",
);

export function addDiscovery(app: App): void {
  const lists = new MemberLists((member, port: string | undefined) =>
    targetsOf([member], port).map((each) => JSON.stringify(each)).join()
  );
  app.add("GET", "/v1/sd/prometheus", {
    about: "List the members that match as targets of Prometheus (http_sd)",
    scope: "read",
    query: {
      ...SELECTION,
      port: optional(
        text(
          "A number, or NAME for the tag port.NAME; default is the port tag",
        ),
      ),
    },
    answer: TARGETS,
  }, async (call) => {
    const { query } = call;
    if (/^\d+$/.test(query.port ?? "") && !(readNumber(query.port) > 0)) {
      throw new HttpProblem(400, "port is a number from 1 to 65535, or a NAME");
    }
    const view = await openView(app.agent, query);
    const { members, held } = view.published;
    view.close();
    // Prometheus keeps its targets after an error, but an empty list would remove them.
    if (held?.by === "cold") throw new HttpProblem(503, held.text);
    const targets = await lists.encode(members, query.port);
    return { body: [...targets, utf8Bytes("\n")] };
  });
}
