/** The `serf` program: runs a command and exits with its code. */

import { keepDebuggerShut } from "./lib/platform/debugger_guard.ts";

keepDebuggerShut();
// Loaded here, because a static import would run before that call. Nothing is awaited, for the
// bundler's sake (`build/bundle.ts`).
import("./cmd/mod.ts").then(({ runProgram }) => runProgram()).catch(
  reportError,
);
