/** The actions in a member's panel, and the dialog that asks before one is carried out. */

/** @param {{ name: string, status: string }} _ */
export function Actions(_) {
  return null;
}

export function ActionDialog() {
  return null;
}
