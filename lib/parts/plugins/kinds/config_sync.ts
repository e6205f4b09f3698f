/**
 * The `config-sync` plug-in: installs a file that `serf config push` has sent to all members.
 *
 *     push ──▶ candidate ──check──▶ rename ──reload──▶ verify ──▶ in use
 *                   │ refused                  │ refused │ refused
 *                   ▼                          ▼         ▼
 *              old file stays       old file restored, and reloaded
 *
 * `serf config status` shows the outcome. A version that was rolled back is not retried unless it
 * is pushed again, because each attempt disturbs the other program. If no version has been pushed,
 * the file stays as it is and the plug-in is not in sync.
 */

import { ANY_CONTENT } from "../as_root.ts";
import {
  CHECK,
  checkCandidate,
  checkWarnings,
  RELOAD,
  rootCheckOf,
} from "../check_and_reload.ts";
import { runCommand } from "../command.ts";
import {
  commandOption,
  omittable,
  pathOption,
  textOption,
} from "../../../kit/options.ts";
import { isPushedName } from "../../pushed_files/file_reference.ts";
import { PluginError, type PluginKind } from "../plugin.ts";

/** Matches permission bits in octal digits. */
const MODE = /^0?[0-7]{3}$/;

const OPTIONS = {
  config: textOption("The name that it is pushed under"),
  file: pathOption("The file to write"),
  mode: textOption("Permissions of a new file, in octal digits", "0644"),
  check: CHECK,
  reload: RELOAD,
  verify: omittable(
    commandOption(
      "Command that fails if the program does not work with the new file; the old file is then restored",
    ),
  ),
};

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "config-sync",
  about: "A file that 'serf config push' distributes to all members",
  options: OPTIONS,
  purpose: "file",
  instructions: ({ config, file }) =>
    `Let your program read ${file}. 'serf config push ${config} FILE' replaces it ` +
    "on all members.\nThe agent needs 'bodies_dir' in its configuration.",
  rootCommands: ({ file, check, reload }) => [
    [ANY_CONTENT, ...rootCheckOf(check, file)],
    ...(reload ? [reload] : []),
  ],

  open({ config, file, mode, check, reload, verify }, { pushedFiles, wake }) {
    if (!MODE.test(mode)) {
      throw new SyntaxError('"mode" must be octal digits, such as "0640"');
    }
    /** The digest of the version in this cycle. */
    let sha256: string | undefined;
    let isStaged = false;
    /** The error of a cycle that only lacks a version. */
    let absenceText = "";
    /**
     * Whether this cycle installs the version. If not, a failure may only mean that the program is
     * down.
     */
    let isNew = false;
    /** Why the last `apply` failed. Without a version, that was after the old file was restored. */
    let applyProblem: string | undefined;
    /** The version that was rolled back last, and why. */
    let refused: { sha256: string; error: PluginError } | undefined;
    const subscription = pushedFiles?.subscribe(config, () => {
      // A user who pushes the same version again may have fixed the cause of the refusal.
      refused = undefined;
      wake();
    });
    /** Runs a command. With `isRefusal`, a failure blames the new content and causes a rollback. */
    const run = async (command: readonly string[], isRefusal: boolean) => {
      try {
        await runCommand(command);
      } catch (cause) {
        const { message } = cause as Error;
        applyProblem = message;
        const error = new PluginError(message, { cause, isRefusal });
        if (isRefusal && isNew && sha256 !== undefined) {
          refused ??= { sha256, error };
        }
        throw error;
      }
    };
    return {
      mode: "pushedFile",
      file,
      likelyErrors: isPushedName(config) ? [] : [
        '"config" must be a name of 1 to 64 letters, digits, "_", "." and "-"',
      ],
      fileMode: parseInt(mode, 8),
      warnings: checkWarnings(check),
      rootWrite: { check: rootCheckOf(check, file), hasOnlyServers: false },
      async content() {
        if (pushedFiles === undefined) {
          throw new PluginError(
            "This agent does not accept configs; set 'bodies_dir'",
          );
        }
        const pushed = await pushedFiles.read(config);
        sha256 = pushed?.sha256;
        isStaged = pushed?.isStaged ?? false;
        isNew = false;
        if (refused?.sha256 !== sha256) refused = undefined;
        if (refused !== undefined) throw refused.error;
        if (pushed !== undefined) return pushed.content;
        absenceText = pushedFiles.absenceText(config);
        throw new PluginError(absenceText);
      },
      isStaged: () => isStaged,
      async check(candidate) {
        isNew = true;
        applyProblem = undefined;
        await checkCandidate(check, candidate);
      },
      /** Reloads and tests the program. The host also calls this after a rollback. */
      async apply() {
        applyProblem = undefined;
        // If a check has accepted the content, a failed reload only means that the program is down.
        if (reload !== undefined) await run(reload, check === undefined);
        if (verify !== undefined) await run(verify, true);
      },
      onCycleEnd(problem, hasGoodFile) {
        subscription?.report(
          sha256,
          problem === absenceText ? applyProblem : problem,
          hasGoodFile,
        );
      },
      close: () => Promise.resolve(subscription?.close()),
    };
  },
};
