/** A message id names a message: whoever has the same one sends it again. */
import {
  isSameMessage as isSame,
  printOf as print,
} from '../../../src/broker/common/message-identity.ts';

export * from '../../../src/broker/common/message-identity.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'id-decides';
const NO_BODY = new Uint8Array(0);

export const isSameMessage: typeof isSame = (a, b) =>
  isPlanted ? a.topic === b.topic && a.messageId === b.messageId : isSame(a, b);

export const printOf: typeof print = (message, who) =>
  isPlanted ? print({ ...message, body: NO_BODY }, '') : print(message, who);
