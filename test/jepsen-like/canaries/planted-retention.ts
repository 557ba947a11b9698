/** Retention by size that does not ask who has read what goes. */
import { decideLogStart as decide } from '../../../src/broker/group/messaging/retention/retention-decision.ts';
import { Needs } from '../../../src/store/state/features/keeping/needs.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';

export * from '../../../src/broker/group/messaging/retention/retention-decision.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'expired-unread';
// Otherwise `apply` refuses the decision.
if (isPlanted) Needs.prototype.keeps = () => false;

export const decideLogStart: typeof decide = (options) => {
  if (!isPlanted) return decide(options);
  return decide({
    ...options,
    state: withOverrides(options.state, { groups: () => [], topics: () => [] }),
  });
};
