/** `mq-raft resume`. */
import { pausesOf } from '../../../src/broker/group/admin/view/pauses.ts';
import { type AdminReply, NO_OPTIONS } from '../../../src/protocol/admin/admin.ts';
import { trouble } from '../features/faults.ts';
import type { Stage } from '../features/feature.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import { patience } from '../world/patience.ts';
import { NEVER } from './backup-nodes.ts';

const CALL_MS = 10_000;
const RETYPE_MS = 1_000;

/** It is typed again until the group has no pause. One whose retirement has ended meanwhile cannot rejoin, and need not. */
export async function resume(
  stage: Stage,
  group: BrokerGroup,
  flags: { readonly acceptsSkips?: true } = {},
): Promise<void> {
  const { cluster, timeline } = stage;
  const { log, name } = group.options;
  const request = { kind: 'resume', keepsMessages: false, ...flags } as const;
  const options = { ...NO_OPTIONS, actor: 'operator' };
  const call = { remainingMs: CALL_MS, hops: 0, stale: false, request, options };
  let reply: AdminReply | null = null;
  const goOn = patience(timeline);
  while (cluster.groups.includes(group)) {
    const { leader } = group;
    if (leader !== null) {
      // The timers of a node that dies never fire.
      const silence = timeline.sleep(CALL_MS).then(() => null);
      reply = await Promise.race([leader.parts.admin.answer(call, NEVER), silence]);
      if (pausesOf(log, leader.view.status()).length === 0)
        return trouble(stage, `${name} is resumed: ${textOf(reply)}`);
    }
    goOn(`resume of ${name} says: ${textOf(reply)}`);
    await timeline.sleep(RETYPE_MS);
  }
}

function textOf(reply: AdminReply | null): string {
  const response = reply?.kind === 'answer' ? reply.response : null;
  return response?.kind === 'changed' ? response.sentence : JSON.stringify(reply);
}
