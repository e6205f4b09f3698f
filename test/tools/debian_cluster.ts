/**
 * Several Debian machines that have booted with systemd, on one switch. They are 10.0.0.1,
 * 10.0.0.2 and so on, know each other's names, and reach nothing else.
 *
 * Each is as a new user finds it: no `serf` is installed, and our package lies in /root under
 * its name in a release. A test that uses them has `ignore: lacksBootedMachine()`.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../lib/kit/version.ts";
import { DebianMachine } from "./debian_machine.ts";
import { Network } from "./network/network.ts";

const SUBNET = "10.0.0";
const PACKAGE = `/root/serf_${VERSION}_${
  Deno.build.arch === "aarch64" ? "arm64" : "amd64"
}.deb`;

export interface ClusterOptions {
  /** Whether the machines keep Debian's package of HashiCorp's Serf. Its agent does not run. */
  readonly hasDebiansSerf?: boolean;
}

export class DebianCluster implements AsyncDisposable {
  /** By host name, in the order of their addresses. */
  readonly machines: ReadonlyMap<string, DebianMachine>;
  readonly #parts: AsyncDisposableStack;

  private constructor(
    machines: ReadonlyMap<string, DebianMachine>,
    parts: AsyncDisposableStack,
  ) {
    this.machines = machines;
    this.#parts = parts;
  }

  /** @param names the host names, at most 254 */
  static async boot(
    names: readonly string[],
    { hasDebiansSerf = false }: ClusterOptions = {},
  ): Promise<DebianCluster> {
    assert.equal(new Set(names).size, names.length, "two names are the same");
    for (const name of names) assert.match(name, /^[a-z][a-z\d-]*$/);
    const hosts = names.map((name, i) => `${addressOf(i)} ${name}`).join("\n");
    await using parts = new AsyncDisposableStack();
    const network = parts.use(new Network({ subnet: SUBNET }));
    const machines = new Map<string, DebianMachine>();
    for (const [i, name] of names.entries()) {
      const machine = parts.use(await DebianMachine.boot({ hasSystemd: true }));
      network.add(`m${i + 1}`, { host: i + 1, pid: machine.pid });
      await machine.call(`
        hostname ${name}
        echo ${name} > /etc/hostname
        echo '127.0.0.1 localhost\n${hosts}' > /etc/hosts`);
      if (!hasDebiansSerf) await machine.call("dpkg --purge serf");
      await machine.addPackage(PACKAGE);
      machines.set(name, machine);
    }
    return new DebianCluster(machines, parts.move());
  }

  at(name: string): DebianMachine {
    const machine = this.machines.get(name);
    assert.ok(machine, `there is no machine ${name}`);
    return machine;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }
}

/** The address of the machine with this index, counted from 0. */
export function addressOf(index: number): string {
  return `${SUBNET}.${index + 1}`;
}
