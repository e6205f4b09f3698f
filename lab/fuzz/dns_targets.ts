/** Fuzz targets for packets from unauthenticated clients on the DNS port. */

import assert from "node:assert/strict";
import {
  answerQuery,
  isTransfer,
  transferZone,
} from "../../lib/parts/dns/answer.ts";
import { decodeQuery, type DnsQuery } from "../../lib/wire/dns/query.ts";
import { decodeResponse } from "../../lib/wire/dns/response.ts";
import { Random } from "../../lib/kit/random.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import { zoneOf } from "../../test/tools/dns/answers.ts";
import { question, read } from "../../test/tools/dns/dns_packet.ts";
import { viewMember } from "../../test/tools/fake_agent.ts";
import type { FuzzTarget } from "./target.ts";

const ZONE = zoneOf([
  viewMember("web1", { role: "web", port: "80", version: "1.2.3" }),
  viewMember("web2", { role: "web", port: "80", "port.admin": "81", dc: "eu" }),
]);

function answerTo(asked: Uint8Array): Uint8Array {
  const limits = { bytesMax: 1_232, isTcp: false };
  const query = decodeQuery(asked) as DnsQuery;
  return answerQuery(query, ZONE, limits, new Random(1));
}

const NAMES = [
  ["web1.node.serf", "TXT"],
  ["eu.dc.web.role.serf", "A"],
  ["1.2.3.version.web.role.serf", "AAAA"],
  ["_admin._tcp.web.role.serf", "SRV"],
  ["1.0.0.10.in-addr.arpa", "PTR"],
  ["serf", "AXFR"],
  ["serf", "IXFR"],
  ["serf", "ANY"],
] as const;

export const DNS_TARGETS: readonly FuzzTarget[] = [
  {
    name: "dns/answerQuery and transferZone",
    seeds: () =>
      NAMES.map(([name, type], i) =>
        question(name, type, { edns: i % 2 * 1_232 })
      ),
    run(bytes) {
      const query = decodeQuery(bytes);
      if (query === undefined) {
        throw new WireError("truncated", "no question");
      }
      for (const bytesMax of [512, 1_232]) {
        const limits = { bytesMax, isTcp: false };
        const answer = answerQuery(query, ZONE, limits, new Random(1));
        assert.ok(answer.length <= bytesMax);
        const { id, type } = read(answer);
        assert.deepEqual([id, type], [query.id, "response"]);
      }
      if ("isMalformed" in query) {
        throw new WireError("badValue", "malformed question");
      }
      if (!isTransfer(query)) return;
      for (const packet of transferZone(query, ZONE)) {
        if (packet !== undefined) read(packet);
      }
    },
  },
  {
    name: "dns/decodeResponse",
    seeds: () => NAMES.map(([name, type]) => answerTo(question(name, type))),
    run(bytes) {
      const response = decodeResponse(bytes);
      if (response === undefined) {
        throw new WireError("badValue", "no answer");
      }
      assert.ok(response.values.length * 10 < bytes.length);
    },
  },
];
