import assert from "node:assert/strict";
import { digestOf, TokenRegistry } from "../../lib/access/token_registry.ts";
import {
  hasNothingToGuess,
  holderOf,
  isSameSecret,
  type KnownTokens,
} from "../../lib/rpc/auth.ts";

function holder(token: string, known: KnownTokens) {
  const found = holderOf(token, known);
  assert.ok(typeof found !== "string");
  return found;
}

Deno.test("hasNothingToGuess() holds for rpc_auth until it changes, and for no named token", () => {
  const tokens = new TokenRegistry(() => 0);
  tokens.replace([
    { name: "ci", digest: digestOf("ci"), allow: ["admin"], expiresMs: 1 },
  ]);
  const known = { authKey: "master", tokens };
  const owner = holder("master", known);
  assert.equal(hasNothingToGuess(owner, known), true);
  assert.equal(hasNothingToGuess(holder("ci", known), known), false);
  known.authKey = "next";
  assert.equal(hasNothingToGuess(owner, known), false);
});

Deno.test("isSameSecret() takes only the whole secret", () => {
  assert.equal(isSameSecret("master", "master"), true);
  for (const guess of ["", "maste", "masters", "master\0", "Master"]) {
    assert.equal(isSameSecret(guess, "master"), false, guess);
  }
});
