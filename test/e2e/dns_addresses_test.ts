/** A DNS port of every interface, on a machine with several addresses. */

import { lacks } from "../tools/programs.ts";
import { lacksNamespaces, Namespaces } from "../tools/e2e/namespaces.ts";

const DEADLINE_MS = 60_000;

Deno.test({
  name: "answers come from the address that was asked, also from a new one",
  ignore: lacksNamespaces() || lacks("dig"),
  async fn() {
    await using machines = new Namespaces(["a", "b"]);
    machines.connect("a", "b");
    machines.ipIn("b", "addr add 10.79.0.2/24 dev toward-a");
    machines.ipIn("a", "addr add 10.79.0.1/24 dev toward-b");
    machines.ipIn("a", "addr add 10.79.0.8/32 dev toward-b");
    const agent = { kind: "ours", name: "n1", where: "a" } as const;
    machines.start({ ...agent, rpcAddr: "127.0.0.1:7373" }, [
      ...["-bind=10.79.0.1:7946", "-dns-addr=0.0.0.0:7353"],
    ]);
    const dig = ["dig", "-p", "7353", "+short", "+time=1", "+tries=1"];
    const isAnsweredAt = (address: string) =>
      machines.until(`an answer from ${address}`, async () => {
        const { stdout } = await new Deno.Command("ip", {
          args: [
            ...["netns", "exec", machines.nameOf("b"), ...dig],
            ...[`@${address}`, "n1.node.serf"],
          ],
        }).output();
        const text = new TextDecoder().decode(stdout);
        return text === "10.79.0.1\n" || text;
      }, DEADLINE_MS);
    await isAnsweredAt("10.79.0.1");
    await isAnsweredAt("10.79.0.8");
    machines.ipIn("a", "addr add 10.79.0.9/32 dev toward-b");
    await isAnsweredAt("10.79.0.9");
  },
});
