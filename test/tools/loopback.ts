/** The name of the loopback interface: `lo` on Linux, `lo0` on macOS. */
export const LOOPBACK_INTERFACE: string =
  Deno.networkInterfaces().find(({ address }) => address === "127.0.0.1")
    ?.name ?? "lo";
