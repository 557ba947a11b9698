/** How an archive is named. */

/** The value of the setting `archive` in a cluster that has none. */
export const NO_ARCHIVE = 'off';
export const ARCHIVE_NAME_LENGTH_MAX = 512;

/** `s3://bucket/prefix`, or an absolute path. It has no credentials, and no slash at its end. */
export function isArchiveUrl(url: string): boolean {
  const isUrl = /^(s3:\/\/[a-z0-9][a-z0-9.-]{1,62}|\/[^/\p{C}]+)(\/[^/\p{C}]+)*$/u.test(url);
  return isUrl && url.length <= ARCHIVE_NAME_LENGTH_MAX && !/\/\.\.?(\/|$)/.test(url);
}
