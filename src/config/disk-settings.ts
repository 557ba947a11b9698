/** The settings for how a broker reads and writes its log. */
import * as z from 'zod';
import { GIB, MIB } from '../base/sizes.ts';
import { wholeBytes } from './common-settings.ts';
import { setting } from './setting.ts';

/** A small share of a disk's bandwidth and of one core. */
const SCRUB_RATE_BYTES_DEFAULT = 20 * MIB;
/** Faster than any disk. */
const SCRUB_RATE_BYTES_MAX = 64 * GIB;
/** A week, so that corruption is found while the other copies are intact. */
const SCRUB_PERIOD_HOURS_DEFAULT = 168;
/** A year; 0 disables scrubbing. */
const SCRUB_PERIOD_HOURS_MAX = 8_784;

export const diskSettings = {
  'scrub-rate-bytes': setting({
    form: 'number',
    value: 'bytes',
    schema: wholeBytes
      .min(0, 'must not be negative')
      .max(SCRUB_RATE_BYTES_MAX, `must be at most ${SCRUB_RATE_BYTES_MAX}`),
    standard: SCRUB_RATE_BYTES_DEFAULT,
    help: 'maximum read rate of the scrubber, per second; 0 disables it',
    more: 'The scrubber finds corruption while other replicas still have good copies. It yields to log writes.',
    example: '5242880',
  }),
  'scrub-period-hours': setting({
    form: 'number',
    value: 'hours',
    schema: z
      .number('must be a number of hours')
      .min(0, 'must not be negative')
      .max(SCRUB_PERIOD_HOURS_MAX, `must be at most ${SCRUB_PERIOD_HOURS_MAX}`),
    standard: SCRUB_PERIOD_HOURS_DEFAULT,
    help: 'time within which the whole log is scrubbed; 0 disables scrubbing',
    more: 'The metric mqraft_scrub_late is 1 if scrub-rate-bytes is too low for this period.',
    example: '24',
  }),
  'cache-all-writes': setting({
    form: 'switch',
    value: 'true|false',
    schema: z.boolean('must be true or false'),
    standard: false,
    help: 'write new segments, and the log of a follower, through the page cache',
    more: 'It costs processor time and memory. In return, a new leader and a restarted node read less from the disk. Use it on slow disks.',
    example: 'true',
  }),
};
