/** The secret in a file of the user. */

/** Says why no client could sign with a secret as it was read; null if one can. */
export function secretProblem(secret: string): string | null {
  if (secret === '') return 'is missing or empty';
  return /[\0\ufffd]/.test(secret) ? 'is not UTF-8 text' : null;
}
