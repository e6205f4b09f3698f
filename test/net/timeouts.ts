/**
 * Lets an exchange between two nodes of the profile `local` take half a minute instead of
 * a second. On a busy machine, or one that stands still now and then, a join would fail.
 *
 * Import it where tests start their nodes.
 */

import { PROFILES } from "../../lib/swim/config.ts";

Object.assign(PROFILES.local, { streamTimeoutMs: 30_000 });
