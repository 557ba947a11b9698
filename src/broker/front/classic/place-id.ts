/** RocketMQ's offset message id: address, port and physical offset in hexadecimal. */

import { parseHostAddress } from '../../../protocol/message/host-address.ts';
import {
  highWordOf,
  type MessagePlace,
  placeOfShown,
} from '../../../protocol/remoting/shown-offset.ts';
import type { SendReceipt } from '../../common/broker-api.ts';

const HEX_DIGITS = '0123456789ABCDEF';

/** A node has one store host, so its digits are computed once. */
let known = { storeHost: '', digits: '' };

export function placeId(
  { physicalOffset, groupNumber }: Pick<SendReceipt, 'physicalOffset' | 'groupNumber'>,
  storeHost: string,
): string {
  if (known.storeHost !== storeHost) known = { storeHost, digits: hostDigitsOf(storeHost) };
  return known.digits + hex(highWordOf(physicalOffset, groupNumber)) + hex(physicalOffset >>> 0);
}

const OFFSET_DIGITS = 16;

/** null: the text is not such an id. The address is IPv4 or IPv6. */
export function placeOfId(id: string): MessagePlace | null {
  if (!/^([0-9a-f]{32}|[0-9a-f]{56})$/i.test(id)) return null;
  return placeOfShown(BigInt(`0x${id.slice(-OFFSET_DIGITS)}`));
}

export function hostDigitsOf(storeHost: string): string {
  const { ip, port } = parseHostAddress(storeHost) ?? { ip: new Uint8Array(4), port: 0 };
  return Buffer.from(ip).toString('hex').toUpperCase() + hex(port);
}

/** Eight digits. `toString(16)` is slow for numbers above 2^31. */
function hex(u32: number): string {
  const at = (shift: number) => HEX_DIGITS.charCodeAt((u32 >>> shift) & 0xf);
  return String.fromCharCode(at(28), at(24), at(20), at(16), at(12), at(8), at(4), at(0));
}
