/** The table with which the demonstration ends. */

/** Durations, such as "2.5 s". `check` and `script` are measured only with HashiCorp's agent. */
interface Times {
  readonly ours: string;
  readonly check?: string | undefined;
  readonly script?: string | undefined;
}

export function timesText({ ours, check, script }: Times): string {
  const comparison = script === undefined
    ? ["For a comparison, install HashiCorp's agent: apt install serf"]
    : [
      `  with its own health check only                 ${check}`,
      `  with HashiCorp's agent and a handler script    ${script}`,
    ];
  return [
    "",
    "How long HAProxy sends requests to web4 after the kill:",
    `  with the plug-in                               ${ours}`,
    ...comparison,
  ].join("\n");
}
