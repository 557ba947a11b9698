/** The syntax of the settings that let people sign in through OpenID Connect. */

export const NO_ISSUER = 'off';
export const NO_MAPPED_USERS = 'none';
export const SAME_CLIENT = 'same';
export const NO_CLIENT_SECRET = 'none';
export const OIDC_SETTING_LENGTH_MAX = 1_000;

/** Without TLS, an attacker on the network could supply its own signing keys. */
export function isIssuer(text: string): boolean {
  const isSafe = /^(https:\/\/[^/]|http:\/\/(localhost|127\.0\.0\.1|\[::1\])([:/]|$))/.test(text);
  // With the address of the metadata itself, the library would not check the issuer in it.
  const isPlain = !/[\s?#@]|\/\.well-known\//.test(text) && URL.canParse(text);
  return text === NO_ISSUER || (isSafe && isPlain && text.length <= OIDC_SETTING_LENGTH_MAX);
}

export function isOidcWord(text: string): boolean {
  return /^[!-~]+$/.test(text) && text.length <= OIDC_SETTING_LENGTH_MAX;
}

export interface MappedUser {
  /** A value of the claim. */
  readonly value: string;
  readonly user: string;
}

/** Reads `mq-admins=admin, Support Desk=viewer`. @returns null if the text has another form */
export function parseMappedUsers(text: string): readonly MappedUser[] | null {
  if (text === NO_MAPPED_USERS) return [];
  if (text.length > OIDC_SETTING_LENGTH_MAX) return null;
  const mapped: MappedUser[] = [];
  for (const pair of text.split(',')) {
    const [, value = '', user = ''] = /^([^=\p{C}]+)= *([\w.@-]+) *$/u.exec(pair) ?? [];
    if (value.trim() === '') return null;
    mapped.push({ value: value.trim(), user });
  }
  return mapped;
}
