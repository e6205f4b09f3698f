/** Compares a path in another program's configuration with a path in our options. */

/** Whether two paths are equal, or lead to the same file through links. */
export async function isSameFile(a: string, b: string): Promise<boolean> {
  if (a === b) return true;
  try {
    return await Deno.realPath(a) === await Deno.realPath(b);
  } catch {
    return false;
  }
}
