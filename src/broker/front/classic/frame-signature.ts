/**
 * How RocketMQ 4 clients sign: HMAC-SHA1 with their secret over the values of all fields, in the order of their names,
 * and the body.
 */

import type { SortedFields } from '../../../protocol/remoting/object-fields.ts';
import { isHmacOf } from '../../../protocol/security/hmac.ts';
import type { Signature } from '../../../protocol/security/signature.ts';

const SIGNATURE = 'Signature';
/** Fields that are added after signing: by later hooks, and by versions before 4.9.4. */
const ADDED_LATER = ['__ZONE_NAME', '__ZONE_MODE', '_UNIQUE_KEY_QUERY'];

/** null: the request is unsigned. */
export function signatureOfFields(fields: SortedFields, body: Uint8Array): Signature | null {
  const { names, values } = fields;
  const user = values[names.indexOf('AccessKey')];
  if (user === undefined || user === '') return null;
  const claimed = Buffer.from(values[names.indexOf(SIGNATURE)] ?? '', 'base64');
  return {
    user,
    isMadeWith: (secret) =>
      isHmacOf(claimed, secret, signedText(fields, []), body) ||
      (ADDED_LATER.some((name) => names.includes(name)) &&
        isHmacOf(claimed, secret, signedText(fields, ADDED_LATER), body)),
  };
}

function signedText({ names, values }: SortedFields, omitted: readonly string[]): string {
  let text = '';
  names.forEach((name, at) => {
    if (name !== SIGNATURE && !omitted.includes(name)) text += values[at];
  });
  return text;
}
