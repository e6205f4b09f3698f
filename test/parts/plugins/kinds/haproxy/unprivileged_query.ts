/**
 * Asks HAProxy for the backend "web" as the user and group 901, and prints "ok" or the error. Root
 * starts it with the path of the socket.
 */

import process from "node:process";
import { fetchBackend } from "../../../../../lib/parts/plugins/kinds/haproxy/process.ts";

process.setgroups?.([]);
process.setgid?.(901);
process.setuid?.(901);

const [socket = ""] = Deno.args;
console.log(
  await fetchBackend({ socket, backend: "web", slots: 0 }, () => false)
    .then(() => "ok", ({ message }) => message),
);
