/** Errors that keep an agent from starting. Their messages are what it prints. */

/** An error that may be caused by a setting. */
export class SettingError extends Error {
  /** The setting at fault, if it is a single one and known. */
  readonly setting: string | undefined;
  /** The list item at fault, which identifies the file or flag that supplied it. */
  readonly item: unknown;
  /** Text that follows the setting's name in the hint, if the fault is not its value. */
  readonly remedy: string | undefined;

  constructor(message: string, options?: SettingErrorOptions) {
    super(message, options);
    this.setting = options?.setting;
    this.item = options?.item;
    this.remedy = options?.remedy;
  }
}

interface SettingErrorOptions extends ErrorOptions {
  readonly setting?: string;
  readonly item?: unknown;
  readonly remedy?: string | undefined;
}

/** Invalid settings. */
export class ConfigError extends SettingError {
  override name = "ConfigError";
}

/** The setting that caused an error; `undefined` if the error names no setting. */
export function settingAt(error: unknown): string | undefined {
  return error instanceof SettingError ? error.setting : undefined;
}

/** The agent could not be started with valid settings. */
export class AgentStartError extends SettingError {
  override name = "AgentStartError";
}

/**
 * Wraps an error as an `AgentStartError` that names the setting at fault.
 *
 * @param failure the prefix of the message, unless the cause is an `AgentStartError` already
 * @param setting the one at fault, unless the cause names another
 */
export function startErrorOf(
  cause: unknown,
  failure: string,
  setting: string,
): AgentStartError {
  if (cause instanceof AgentStartError && cause.setting !== undefined) {
    return cause;
  }
  const { message } = cause as Error;
  const text = cause instanceof AgentStartError ? message : failure + message;
  return new AgentStartError(text, {
    cause,
    setting: settingAt(cause) ?? setting,
    remedy: cause instanceof SettingError ? cause.remedy : undefined,
  });
}

/**
 * Runs one step of the agent's start, and attributes any failure to a setting.
 *
 * @throws {AgentStartError} as `startErrorOf` makes it
 */
export async function runStartupStep<T>(
  setting: string,
  failure: string,
  step: () => T | Promise<T>,
): Promise<T> {
  try {
    return await step();
  } catch (error) {
    throw startErrorOf(error, failure, setting);
  }
}

/** The message for a file that the agent cannot use. */
export function setupText(reason: string): string {
  return `Failed to setup the Serf agent: ${reason}`;
}
