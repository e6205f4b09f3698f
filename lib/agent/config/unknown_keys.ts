/** Suggests the setting that a user meant by an unknown key. */

import { nearest } from "../../kit/nearest.ts";
import { FILE_SETTINGS, SETTINGS } from "./table.ts";

/**
 * Matches Consul's settings for clouds and other data centers, which have no
 * equivalent here.
 */
const FOREIGN_ENDING = /_(wan|ec2|gce|azure)$/;

/**
 * Returns the key of the setting that was probably meant, or its flag if it has
 * no key. The result has neither if no setting is similar.
 */
export function settingMeantBy(
  name: string,
): { readonly key?: string | undefined; readonly flag?: string } {
  // Users often write the name of the flag as the key: "join", "retry_max".
  const flag = name.replaceAll("_", "-");
  const namesake = SETTINGS.find(({ flagName }) => flagName === flag);
  if (namesake !== undefined && namesake.key === undefined) return { flag };
  const meant = namesake ??
    SETTINGS.find(({ foreignKeys }) => foreignKeys?.includes(name));
  if (meant !== undefined) return { key: meant.key };
  if (FOREIGN_ENDING.test(name)) return {};
  return { key: nearest(name, [...FILE_SETTINGS.keys()]) };
}
