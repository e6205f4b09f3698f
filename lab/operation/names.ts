/** The machines of the site, and their addresses. */

export const SERVERS = ["w1", "w2", "w3", "w4"] as const;
/** `lb` has HAProxy, the servers have the web service, `db` and `mon` only an agent. */
export const MACHINES = ["lb", ...SERVERS, "db", "mon"] as const;
/** The machines whose lists of servers are watched. They are also the seeds. */
export const READERS = ["lb", "mon"] as const;

export type Name = typeof MACHINES[number];

export const SUBNET = "10.64.0";

/** The last part of its address. */
export function hostOf(name: Name): number {
  return MACHINES.indexOf(name) + 1;
}

export function ipOf(name: Name): string {
  return `${SUBNET}.${hostOf(name)}`;
}

export function isName(text: string): text is Name {
  return MACHINES.some((name) => name === text);
}

export function isServer(name: Name): boolean {
  return SERVERS.some((server) => server === name);
}
