/**
 * How RocketMQ 4 clients sign: HMAC-SHA1 with their secret over the values of all fields, in the order of their names,
 * and the body.
 */
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { isHmacOf, type Signature } from '../../../protocol/security/signature.ts';

const SIGNATURE = 'Signature';
/** Added after signing: by later hooks, and by versions before 4.9.4. */
const ADDED_LATER = ['__ZONE_NAME', '__ZONE_MODE', '_UNIQUE_KEY_QUERY'];

/** null: the request is unsigned. */
export function signatureOfFrame({ fields, body }: Frame): Signature | null {
  const user = fields.get('AccessKey');
  if (user === undefined || user === '') return null;
  const claimed = Buffer.from(fields.get(SIGNATURE) ?? '', 'base64');
  // By UTF-16 units, as Java sorts.
  const names = [...fields.keys()].filter((name) => name !== SIGNATURE).sort();
  const own = names.filter((name) => !ADDED_LATER.includes(name));
  const signed = own.length === names.length ? [names] : [names, own];
  return {
    user,
    isMadeWith: (secret) =>
      signed.some((each) => {
        const text = each.map((name) => fields.get(name) ?? '').join('');
        return isHmacOf(claimed, secret, [text, body]);
      }),
  };
}
