import assert from "node:assert/strict";
import {
  type InterfaceFacts,
  isPublicIp,
  lastResortsOf,
  parseInterfaceFacts,
  rankAddresses,
} from "../../lib/net/interfaces.ts";
import type { LocalAddress } from "../../lib/platform/contract.ts";

function best(
  wildcard: string,
  addresses: readonly LocalAddress[],
  facts: InterfaceFacts,
): string | undefined {
  return rankAddresses(wildcard, addresses, facts)[0]?.address;
}

Deno.test("isPublicIp() knows the special blocks of RFC 6890", () => {
  const special = "0.0.0.0 10.255.255.255 100.64.0.1 100.127.255.255 " +
    "127.0.0.1 169.254.1.1 172.16.0.1 172.31.255.255 192.168.1.1 198.19.0.1 " +
    "240.0.0.1 ::1 :: fd00::1 fe80::1 2001:db8::1";
  const open = "9.9.9.9 100.128.0.1 172.32.0.1 192.169.0.1 2606:4700::1";
  for (const ip of special.split(" ")) assert.equal(isPublicIp(ip), false, ip);
  for (const ip of open.split(" ")) assert.equal(isPublicIp(ip), true, ip);
});

const MACHINE = [
  { name: "lo", address: "127.0.0.1" },
  { name: "lo", address: "::1" },
  { name: "docker0", address: "172.17.0.1" },
  { name: "eth0", address: "9.9.9.9" },
  { name: "eth0", address: "fd00::2" },
  { name: "eth0", address: "192.168.1.5" },
  { name: "eth0", address: "fe80::1" },
];

const ETH0 = { defaultRouteInterface: "eth0" };

Deno.test("rankAddresses() prefers private, the default route, then IPv4", () => {
  assert.equal(best("0.0.0.0", MACHINE, ETH0), "192.168.1.5");
  const lan = { name: "eth1", address: "10.1.1.1" };
  assert.equal(
    best("0.0.0.0", [lan, ...MACHINE], ETH0),
    "192.168.1.5",
  );
  assert.equal(
    best("0.0.0.0", [lan, ...MACHINE], {}),
    "10.1.1.1",
  );
  assert.equal(
    best("0.0.0.0", MACHINE.slice(3, 5), ETH0),
    "9.9.9.9",
    "a public address is better than one that an IPv4 socket cannot hear",
  );
  assert.equal(best("::", MACHINE.slice(3, 5), ETH0), "fd00::2");
});

Deno.test("rankAddresses() takes an address that all machines have only if there is no other", () => {
  const shared = [
    ...["docker0", "br-0123456789ab", "podman0", "cni-podman0", "virbr0"],
    ...["lxcbr0", "lxdbr0", "vboxnet0", "vmnet8", "docker_gwbridge"],
    ...["cni0", "flannel.1", "cilium_host", "weave", "lo", "lo0"],
  ];
  for (const name of shared) {
    const bridge = { name, address: "172.17.0.1" };
    const choose = (...others: typeof MACHINE) =>
      best("0.0.0.0", [bridge, ...others], { defaultRouteInterface: name });
    assert.equal(choose({ name: "eth0", address: "9.9.9.9" }), "9.9.9.9");
    assert.equal(choose(), "172.17.0.1");
  }
  // Bridges of the machine's own network.
  for (const name of ["br0", "br-lan", "vmbr0"]) {
    const bridge = { name, address: "10.0.0.7" };
    const eth1 = { name: "eth1", address: "10.9.9.9" };
    assert.equal(best("0.0.0.0", [bridge, eth1], {}), "10.0.0.7");
  }
});

Deno.test("rankAddresses() never chooses an interface that is down", () => {
  const eth1 = { name: "eth1", address: "9.9.9.10" };
  const choose = (...up: string[]) =>
    best("0.0.0.0", [...MACHINE, eth1], { up: new Set(up) });
  assert.equal(choose("lo", "eth1"), "9.9.9.10");
  assert.equal(choose("lo"), undefined);
});

Deno.test("rankAddresses() never chooses a local address", () => {
  assert.equal(
    best("::", [...MACHINE.slice(0, 2), MACHINE[6]!], {}),
    undefined,
  );
});

Deno.test("rankAddresses() prefers a private address to the default route only if it leads to a network", () => {
  const choose = (
    name: string,
    more: Partial<LocalAddress>,
    routed: string[] = [],
  ) =>
    best("0.0.0.0", [
      { name: "eth0", address: "9.9.9.9" },
      {
        name,
        address: "10.1.1.1",
        mac: "02:00:00:00:00:01",
        netmask: "255.255.255.255",
        ...more,
      },
    ], { ...ETH0, routed: new Set(["eth0", ...routed]) });
  assert.equal(
    choose("eth1", { netmask: "255.255.255.0" }),
    "10.1.1.1",
    "a LAN",
  );
  assert.equal(
    choose("eth1", {}, ["eth1"]),
    "10.1.1.1",
    "a LAN behind a gateway",
  );
  assert.equal(
    choose("tun0", { mac: "00:00:00:00:00:00" }),
    "10.1.1.1",
    "a VPN",
  );
  assert.equal(choose("kube-ipvs0", {}), "9.9.9.9");
});

/** Parses entries such as `eth0:1 10.0.0.2/32`. Without `/32`, an address has a subnet. */
function machine(...entries: string[]): LocalAddress[] {
  return entries.map((entry) => {
    const [name = "", address = "", bits] = entry.split(/[ /]/);
    const netmask = bits === "32" ? "255.255.255.255" : "255.255.255.0";
    return { name, address, netmask, mac: "02:00:00:00:00:01" };
  });
}

/** The names of the choices on such a machine, the best first. Only eth9 is down. */
function order(...entries: string[]): string {
  const up = new Set(["lo", "eth0", "eth1", "venet0", "docker0", "lxdbr0"]);
  return rankAddresses("0.0.0.0", machine(...entries), {
    up,
    routed: new Set(),
  })
    .map(({ name }) => name).join(" ");
}

const ALIAS = "eth0:1 10.0.0.2";
const DOCKER = "docker0 172.17.0.1";

Deno.test("an address with a label is the last resort", () => {
  assert.equal(order("lo 127.0.0.1", ALIAS), "eth0:1");
  assert.equal(order("eth0:vip 10.0.0.100"), "");
  assert.equal(order("eth0:vip 10.0.0.100", ALIAS), "eth0:1");
  assert.equal(order("eth9:1 10.0.0.2"), "");
  const others = [
    "eth1 9.9.9.9",
    "eth1 10.1.1.1/32",
    "eth0 fd00::2",
    "lxdbr0 10.8.0.1",
    "lo 10.7.0.1/32",
  ];
  for (const other of others) {
    assert.equal(order(ALIAS, other), `${other.split(" ")[0]} eth0:1`);
  }
});

Deno.test("an address with a label wins beside Docker's bridge, unless it is floating", () => {
  assert.equal(order(DOCKER, ALIAS), "eth0:1 docker0");
  assert.equal(order(DOCKER, ALIAS, "eth0 fd00::2"), "eth0:1 docker0 eth0");
  assert.equal(
    order(DOCKER, "venet0 127.0.0.1/32", "venet0:0 9.9.9.9/32"),
    "venet0:0 docker0",
  );
  const floating = [
    "eth0:vip 10.0.0.100",
    "eth0:1 10.0.0.100/32",
    "lo:0 10.0.0.100",
    "docker0:1 172.18.0.1",
  ];
  for (const entry of floating) assert.equal(order(DOCKER, entry), "docker0");
  assert.equal(order(DOCKER, "eth0 9.9.9.9/32", ALIAS), "docker0 eth0");
  assert.equal(order(DOCKER, "eth0 9.9.9.9", ALIAS), "eth0 docker0");
});

Deno.test("lastResortsOf() has the labels of an interface that has no other address", () => {
  const of = (name: string, ...entries: string[]) =>
    lastResortsOf(name, machine(...entries)).map(({ name }) => name).join(" ");
  assert.equal(
    of("eth0", "eth0 fe80::1", "eth0:vip 10.0.0.100", ALIAS, "eth1:1 10.1.1.1"),
    "eth0:1",
  );
  assert.equal(
    of("venet0", "venet0 127.0.0.1", "venet0:0 9.9.9.9"),
    "venet0:0",
  );
  assert.equal(of("eth0", "eth0 9.9.9.9", ALIAS), "");
  assert.equal(of("eth0", "eth0 fd00::2", ALIAS), "");
  assert.equal(of("eth0:1", ALIAS), "");
  assert.equal(of("lo", "lo 127.0.0.1", "lo:0 10.0.0.100"), "");
});

Deno.test("temporary and deprecated IPv6 addresses come last, and IPv6 has a default route", () => {
  const zeros = "0".repeat(32);
  const facts = parseInterfaceFacts([
    `${zeros} 00 ${zeros} 00 ${zeros} ffffffff 00000001 00000000 00200200       lo`,
    `${zeros} 00 ${zeros} 00 fe800000000000000000000000000001 00000400 00000001 00000000 00000003     eth1`,
    "fd630000000000007ca146c3f82400fa 02 40 00 01     eth1",
    "fd990000000000000000000000000001 02 40 00 a0     eth1",
    "fd630000000000000000000000000001 02 40 00 80     eth1",
  ].join("\n"));
  const addresses = ["fd63::7ca1:46c3:f824:fa", "fd99::1", "fd63::1"]
    .map((address) => ({ name: "eth1", address }));
  const other = { name: "eth0", address: "fd11::1" };
  assert.equal(best("0.0.0.0", [other, ...addresses], facts), "fd63::1");
});

const ROUTES = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask";
const LOCAL_ROUTE = "docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF";
/** Recorded with Linux 6.18, where eth0 was down. */
const GROUPS = `Idx	Device    : Count Querier	Group    Users Timer	Reporter
1	lo        :     1      V3
				010000E0     1 0:00000000		0
2	wlan0     :     2      V3
				FB0000E0     1 0:00000000		0
				010000E0     1 0:00000000		0
3	tailscale0:     1      V3
				010000E0     1 0:00000000		0
4	eth0      :     1      V3
				FB0000E0     1 0:00000000		0
`;

Deno.test("parseInterfaceFacts() finds the default route with a gateway", () => {
  const vpn = "wg0\t00000000\t00000000\t0001\t0\t0\t0\t00000000";
  const route = "eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000";
  const find = (...lines: string[]) =>
    parseInterfaceFacts([ROUTES, ...lines, GROUPS].join("\n"))
      .defaultRouteInterface;
  assert.equal(find(LOCAL_ROUTE, vpn, route), "eth0");
  assert.equal(find(LOCAL_ROUTE, vpn), undefined);
});

Deno.test("parseInterfaceFacts() finds the interfaces that are up", () => {
  const { up } = parseInterfaceFacts(`${ROUTES}\n${LOCAL_ROUTE}\n${GROUPS}`);
  assert.deepEqual([...up ?? []], ["lo", "wlan0", "tailscale0"]);
  assert.equal(parseInterfaceFacts(ROUTES).up, undefined);
});
