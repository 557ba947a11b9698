/** The header blocks of answers. Those of a successful call are encoded once. */
import { encodeFields } from './hpack.ts';
import { STATUS_MESSAGE_LENGTH_MAX } from './limits.ts';
import { GRPC_STATUS } from './service.ts';

export const GRPC_HEADERS = encodeFields([
  [':status', '200'],
  ['content-type', 'application/grpc+proto'],
]);
const OK_TRAILERS = encodeFields([['grpc-status', '0']]);
const ENCODINGS = encodeFields([['grpc-accept-encoding', 'identity,deflate,gzip']]);

export const NOT_GRPC_HEADERS = encodeFields([
  [':status', '415'],
  ['content-type', 'text/plain'],
]);
export const NOT_GRPC_BODY = Buffer.from('This port serves gRPC only.\n');

/** @param isWholeAnswer no headers were sent, so this block includes them */
export function trailersOf(status: number, message: string, isWholeAnswer = false): Buffer {
  if (isWholeAnswer) return Buffer.concat([GRPC_HEADERS, ENCODINGS, trailersOf(status, message)]);
  if (status === GRPC_STATUS.ok) return OK_TRAILERS;
  // The round trip through UTF-8 replaces lone surrogates, on which encodeURI throws.
  const text = Buffer.from(message.slice(0, STATUS_MESSAGE_LENGTH_MAX)).toString();
  return encodeFields([
    ['grpc-status', String(status)],
    ['grpc-message', encodeURI(text)],
  ]);
}
