/**
 * Importing this file makes an interrupt end the program through `Deno.exit`. The listeners
 * for `unload` then kill its processes and remove its namespaces.
 *
 * It is done on import because a listener that a test adds counts as a leak of that test.
 */

const SIGNALS = [["SIGHUP", 1], ["SIGINT", 2], ["SIGTERM", 15]] as const;

for (const [signal, number] of SIGNALS) {
  Deno.addSignalListener(signal, () => Deno.exit(128 + number));
}
