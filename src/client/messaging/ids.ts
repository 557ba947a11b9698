import { randomBytes } from 'node:crypto';

const RANDOM_BYTES = 14;
const COUNTER_DIGITS = 4;
const IDS_PER_PREFIX = 16 ** COUNTER_DIGITS;

/** Ids in the shape of RocketMQ 5: a version byte and 16 more, in upper-case hex. The last two count, which is cheaper than chance. */
export function idMaker(): () => string {
  let [prefix, count] = ['', 0];
  return () => {
    if (count === 0) prefix = `01${randomBytes(RANDOM_BYTES).toString('hex').toUpperCase()}`;
    const id = prefix + count.toString(16).toUpperCase().padStart(COUNTER_DIGITS, '0');
    count = (count + 1) % IDS_PER_PREFIX;
    return id;
  };
}
