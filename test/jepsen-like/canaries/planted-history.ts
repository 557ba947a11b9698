/** A handshake that believes every directory to be as new as it must be (H22, H23). */
import { verifyHistory as judge } from '../../../src/replica/peers/peer-history.ts';

export * from '../../../src/replica/peers/peer-history.ts';

const isCredulous = ['wiped-voter-votes', 'old-image-votes'].includes(
  process.env['MQ_RAFT_CANARY'] ?? '',
);

export const verifyHistory: typeof judge = (known, claimed) =>
  isCredulous ? { kind: 'laterStart', isProven: true } : judge(known, claimed);
