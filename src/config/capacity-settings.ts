/** The settings of a broker that limit the number of topics and consumer groups. */
import { z } from 'zod';
import { CAPACITY_MAX, DEFAULT_CAPACITIES } from '../protocol/capacity.ts';
import { setting } from './setting.ts';

const count = z
  .int('must be a whole number')
  .min(1, 'must be at least 1')
  .max(CAPACITY_MAX, `must be at most ${CAPACITY_MAX}`);

const EFFECT =
  "The leader's value applies, so set it equally on all nodes. Lowering it deletes nothing. `mq-raft check` warns at 80 %.";

export const capacitySettings = {
  'topics-max': setting({
    form: 'number',
    value: 'count',
    schema: count,
    standard: DEFAULT_CAPACITIES['topics-max'],
    help: `topics in this broker group, at most ${CAPACITY_MAX}`,
    more: `Retry and dead-letter topics count too. ${EFFECT} Upgrade name servers of 0.2.0 or earlier before you raise it: they drop a broker group with more than 30,000 topics from the routes.`,
    example: '50000',
  }),
  'consumer-groups-max': setting({
    form: 'number',
    value: 'count',
    schema: count,
    standard: DEFAULT_CAPACITIES['consumer-groups-max'],
    help: `consumer groups in this broker group, at most ${CAPACITY_MAX}`,
    more: `A consumer group of classic clients also takes a retry topic. ${EFFECT}`,
    example: '50000',
  }),
} as const;
