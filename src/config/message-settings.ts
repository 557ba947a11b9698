/** The settings of a broker about what a message may contain. */
import { KIB, MIB } from '../base/sizes.ts';
import { wholeBytes } from './common-settings.ts';
import { setting } from './setting.ts';

/** MESSAGE_LIMITS of the broker. */
const BODY_SIZE_BYTES_DEFAULT = 4 * MIB - 64 * KIB;
const BODY_SIZE_BYTES_MAX = 6 * MIB;
/** JOINT_CALLS of the broker: the paths for small sends do not look at the setting. */
const BODY_SIZE_BYTES_MIN = 64 * KIB;

export const messageSettings = {
  'body-size-bytes-max': setting({
    form: 'number',
    value: 'bytes',
    schema: wholeBytes
      .min(BODY_SIZE_BYTES_MIN, `must be at least ${BODY_SIZE_BYTES_MIN}`)
      .max(BODY_SIZE_BYTES_MAX, `must be at most ${BODY_SIZE_BYTES_MAX}`),
    standard: BODY_SIZE_BYTES_DEFAULT,
    help: 'largest accepted message body, from 64 KiB to 6 MiB',
    more: "RocketMQ's is 4194304. The official Node.js, C# and Rust consumers cannot receive a body above the default. Set it equally on all nodes. Stored messages are unaffected.",
    example: '4194304',
  }),
} as const;
