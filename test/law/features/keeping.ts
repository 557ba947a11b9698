/** An operator's choices of what a topic keeps. Without one, the age of the log excuses no loss (model/takers.ts). */
import type { Feature, Stage } from './feature.ts';

export async function letExpire({ ledger, operator, random, topics }: Stage): Promise<void> {
  const topic = random.pick(topics);
  ledger.expiringFromMs.set(topic, ledger.nowMs());
  ledger.tell(null, `${topic} lets unconsumed messages expire`);
  const change = { topic, mayCreate: false, messageTypes: [], keepsUnconsumed: false };
  await operator.ask({ kind: 'topicChange', ...change });
}

/** Not even their own maximum retention excuses a loss in these topics. No seed chooses it, since the other runs must reach that. */
export const KEEPING: Feature = {
  name: 'keep unconsumed',
  perMinute: 'once',
  act: async ({ ledger, operator, random, topics }) => {
    for (const topic of random.chance(1, 2) ? topics : [random.pick(topics)]) {
      const change = { topic, mayCreate: false, messageTypes: [], keepsUnconsumed: true };
      if ((await operator.ask({ kind: 'topicChange', ...change })) === null) continue;
      ledger.keptFromMs.set(topic, ledger.nowMs());
      ledger.tell(null, `${topic} keeps what is unconsumed`);
    }
    return ledger.keptFromMs.size > 0;
  },
};
