/** Drivers for tests. */

import { bindUdp } from "../../lib/platform/deno.ts";
import { formatEndpoint } from "../../lib/kit/address.ts";
import { utf8Text } from "../../lib/kit/bytes.ts";
import type { SocketPair } from "../../lib/net/bind.ts";
import { type DriverOptions, NodeDriver } from "../../lib/net/driver.ts";
import { SnapshotStore } from "../../lib/disk/snapshot_store.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { PROFILES, type SwimProfile } from "../../lib/swim/config.ts";
import { socketsPolled } from "../../lib/system/cooperative_scheduler.ts";
import { Keyring } from "../../lib/wire/keyring.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";

/** A driver on loopback, with what it said. */
export class Node {
  readonly events: string[] = [];
  readonly log: string[] = [];
  readonly driver: NodeDriver;

  constructor(
    name: string,
    options: {
      host?: string;
      port?: number;
      key?: Uint8Array;
      profile?: SwimProfile;
      advertise?: DriverOptions["advertise"];
      interfaceChoices?: DriverOptions["interfaceChoices"];
      onTimer?: DriverOptions["onTimer"];
      snapshot?: SnapshotStore;
      onEvent?: (event: SerfEvent) => void;
      onNameLost?: () => void;
      saveKeyring?: DriverOptions["saveKeyring"];
    } = {},
  ) {
    const { host = "127.0.0.1", key, advertise } = options;
    const port = options.port ?? freeAddress(host).port;
    const { interfaceChoices, onTimer, saveKeyring, snapshot } = options;
    this.driver = new NodeDriver({
      sockets: socketsAt(host, port),
      ...(advertise && { advertise }),
      ...(interfaceChoices && { interfaceChoices }),
      ...(onTimer && { onTimer }),
      ...(snapshot && { snapshot }),
      config: {
        swim: {
          name,
          profile: options.profile ?? PROFILES.local,
          ...(key && { keyring: new Keyring([key]) }),
        },
      },
      onEvent: (event) => {
        this.events.push(shortText(event));
        options.onEvent?.(event);
      },
      onLog: (level, text) => this.log.push(`[${level}] ${text}`),
      onNameLost: () => options.onNameLost?.(),
      ...(saveKeyring && { saveKeyring }),
    });
  }

  get address(): string {
    const { host, port } = this.driver.bound;
    return formatEndpoint(host, port);
  }

  /** `name status` of everybody, by name. */
  get view(): string[] {
    return this.driver.engine.members().map(({ name, status }) =>
      `${name} ${status}`
    );
  }

  sees(...view: string[]): Promise<void> {
    const text = view.join(", ");
    return until(text, () => this.view.join(", ") === text);
  }

  join(...addresses: string[]): Promise<number> {
    return this.driver.join(addresses, { replay: false });
  }

  userEvent(name: string): void {
    const options = { coalesce: false };
    this.driver.callEngine((engine, nowMs) =>
      engine.userEvent(name, new Uint8Array(0), options, nowMs)
    );
  }

  leave(): Promise<unknown> {
    return this.driver.request((engine, nowMs) => engine.leave(nowMs));
  }

  /** Also waits for its sockets, and for the scheduler's timers, which long work has started. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.driver.shutdown();
    await socketsPolled();
  }

  /** For a test that holds the time, in which the scheduler's timers never fire. */
  [Symbol.dispose](): void {
    this.driver.shutdown();
  }
}

/** Like `bindSockets`, at once. */
export function socketsAt(host: string, port: number): SocketPair {
  return {
    at: { host, port },
    isDynamic: false,
    listener: Deno.listen({ hostname: host, port }),
    udp: bindUdp({ hostname: host, port }),
  };
}

function shortText(event: SerfEvent): string {
  if (event.type === "query") return `query ${event.name}`;
  return event.type === "user"
    ? `user ${event.name} ${utf8Text(event.payload)}`
    : `${event.type} ${event.members.map(({ name }) => name).join(" ")}`;
}
