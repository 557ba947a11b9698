/** The settings of a broker about reads that followers serve. */
import * as z from 'zod';
import { MIB } from '../base/sizes.ts';
import { wholeBytes } from './common-settings.ts';
import { setting } from './setting.ts';

/** Several seconds of the fastest traffic, so that a live consumer stays with the leader. */
const BEHIND_BYTES_DEFAULT = 256 * MIB;
/** A name server drops a dead leader after 2 minutes, and clients learn that 30 s later. */
const LEADERLESS_SECONDS_DEFAULT = 300;
/** A day. */
const LEADERLESS_SECONDS_MAX = 86_400;

export const followerSettings = {
  'follower-read-bytes': setting({
    form: 'number',
    value: 'bytes',
    schema: wholeBytes.min(0, 'must not be negative'),
    standard: BEHIND_BYTES_DEFAULT,
    help: 'send a classic consumer to a follower when it is this far behind the end of the log; 0 disables',
    more: 'Use the same value on all nodes.',
    example: '1073741824',
  }),
  'leaderless-read-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z
      .number('must be a number of seconds')
      .min(0, 'must not be negative')
      .max(LEADERLESS_SECONDS_MAX, `must be at most ${LEADERLESS_SECONDS_MAX}`),
    standard: LEADERLESS_SECONDS_DEFAULT,
    help: 'how long a node without a leader serves pulls and searches; 0 disables',
    more: 'A node that is cut off does not learn of revoked rights or deleted topics for this long.',
    example: '3600',
  }),
};
