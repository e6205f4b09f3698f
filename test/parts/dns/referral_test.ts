/**
 * "Ask over TCP", as the DNS port answers a client beyond its budget: every resolver
 * must follow it. The name server here gives no other answer over UDP.
 */

import { bindUdp } from "../../../lib/platform/deno.ts";
import assert from "node:assert/strict";
import { answerQuery, answerTruncated } from "../../../lib/parts/dns/answer.ts";
import { decodeQuery, type DnsQuery } from "../../../lib/wire/dns/query.ts";
import type { HostPort } from "../../../lib/kit/address.ts";
import { Random } from "../../../lib/kit/random.ts";
import { readPacket, writePacket } from "../../../lib/net/dns_stream.ts";
import { UdpSocket } from "../../../lib/net/udp.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";
import { viewMember } from "../../tools/fake_agent.ts";
import {
  lacks,
  lacksMoreLoopbacks,
  lacksOwnMounts,
} from "../../tools/programs.ts";
import { zoneOf } from "../../tools/dns/answers.ts";
import { answers, dig, Program } from "./cluster.ts";
import { question, read } from "../../tools/dns/dns_packet.ts";

const ZONE = zoneOf([viewMember("web1")]);
/** A port that glibc asks, at an address that is no one else's. */
const SYSTEM_PORT = { host: "127.37.53.1", port: 53 };

class ReferringServer implements AsyncDisposable {
  readonly #listener: Deno.TcpListener;
  readonly #udp: UdpSocket;
  readonly #accepting: Promise<void>;

  constructor({ host, port }: HostPort) {
    this.#listener = Deno.listen({ hostname: host, port });
    this.#udp = new UdpSocket(bindUdp({ hostname: host, port }), {
      onPacket: (from, bytes) => {
        const query = decodeQuery(bytes);
        if (query) this.#udp.send(from, answerTruncated(query));
      },
      onSocketError: () => {},
    });
    this.#udp.receive();
    this.#accepting = this.#accept();
  }

  async #accept(): Promise<void> {
    const limits = { bytesMax: 65_535, isTcp: true };
    for await (const conn of this.#listener) {
      const query = decodeQuery(await readPacket(conn)) as DnsQuery;
      const answer = answerQuery(query, ZONE, limits, new Random(1));
      await writePacket(conn, answer);
      conn.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#udp.close();
    this.#listener.close();
    await this.#accepting;
  }
}

Deno.test("answerTruncated() repeats the question, and speaks for the zone", () => {
  const asked = question("Web1.Node.serf", "A", { id: 77 });
  const answer = read(answerTruncated(decodeQuery(asked) as DnsQuery));
  assert.deepEqual(
    [answer.id, answer.flag_tc, answer.flag_aa, answer.rcode],
    [77, true, true, "NOERROR"],
  );
  assert.equal(answer.questions[0]?.name, "Web1.Node.serf");
  assert.deepEqual(answer.answers, []);
});

Deno.test("dig, kdig and dnsmasq ask over TCP when they are told to", {
  ignore: lacks("dig", "kdig", "dnsmasq"),
}, async () => {
  const at = freeAddress();
  await using _server = new ReferringServer(at);
  assert.deepEqual(await dig(at, "web1.node.serf"), ["10.0.0.1"]);
  const { stdout } = await run([
    ...["kdig", `@${at.host}`, "-p", `${at.port}`, "+short", "web1.node.serf"],
  ]);
  assert.equal(stdout.trim(), "10.0.0.1");

  const front = freeAddress();
  await using dnsmasq = new Program("dnsmasq", [
    ...["-k", "--conf-file=/dev/null", "--no-resolv", "--no-hosts"],
    ...["--user=", "--pid-file=", "--bind-interfaces"],
    ...["--log-facility=-", `--listen-address=${front.host}`],
    ...[`--port=${front.port}`, `--server=/serf/${at.host}#${at.port}`],
  ]);
  await answers(front, ["web1.node.serf"], ["10.0.0.1"], dnsmasq);
});

Deno.test("the resolver of glibc asks over TCP when it is told to", {
  ignore: lacks("unshare", "getent") ||
    lacksOwnMounts() || lacksMoreLoopbacks(),
}, async () => {
  await using _server = new ReferringServer(SYSTEM_PORT);
  using folder = tempFolder();
  const file = folder.write("resolv.conf", `nameserver ${SYSTEM_PORT.host}\n`);
  const { stdout } = await run([
    ...["unshare", "-m", "sh", "-c"],
    `mount --bind ${file} /etc/resolv.conf && getent hosts web1.node.serf`,
  ]);
  assert.match(stdout, /^10\.0\.0\.1 /);
});
