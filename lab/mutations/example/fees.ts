/** Code for `mutations_test.ts` to change. `checks.ts` tests it badly on purpose. */

export function fee(age: number): number {
  return age < 18 ? 0 : 10;
}

export function untested(): number {
  return 1;
}
