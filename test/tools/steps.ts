/** Steps of a test that mostly wait for programs. */

const AT_ONCE = 2;
/**
 * Deno lets steps overlap only without their own checks. The test around them is still
 * checked for leaks, and so for those of its steps.
 */
const OVERLAPPING = {
  sanitizeOps: false,
  sanitizeResources: false,
  sanitizeExit: false,
};

/** Defines a test whose steps need nothing of each other, and so run at the same time. */
export function testAtOnce(
  name: string,
  steps: readonly Deno.TestStepDefinition[],
): void {
  Deno.test(name, async (t) => {
    const left = steps.values();
    const runNext = async () => {
      for (const step of left) await t.step({ ...step, ...OVERLAPPING });
    };
    await Promise.all(Array.from({ length: AT_ONCE }, runNext));
  });
}
