/** Gives a leader several sends in one request, as a node does with those of one turn. */
import { ok } from 'node:assert/strict';
import { BrokerError, type Send, type SendOutcome } from '../../src/broker/common/broker-api.ts';
import { draftsOf, joinedDrafts } from '../../src/broker/common/drafts.ts';
import { refusedOutcome } from '../../src/protocol/requests/produce.ts';
import type { Fixture } from './broker-fixture.ts';

/** @param sends each has drafts */
export async function sendTogether(
  serve: Fixture['serve'],
  sends: readonly Send[],
): Promise<readonly SendOutcome[]> {
  if (sends.length === 0) return [];
  const parts = sends.map((send) => {
    const part = draftsOf(send);
    ok(part !== null, 'the send has drafts');
    return part;
  });
  const request = {
    kind: 'sendDrafts',
    topics: [...new Set(parts.flatMap(({ topics }) => topics))],
    drafts: joinedDrafts(parts.map(({ drafts }) => drafts)),
    quotaUsers: sends.map(({ quotaUser }, from) => ({ from, user: quotaUser })),
    sends: parts.flatMap((part) => part.sends),
  } as const;
  try {
    return (await serve(request, 'draftsSent')).outcomes;
  } catch (error) {
    // The refusal of a lone send is the failure of its call.
    if (!(error instanceof BrokerError) || sends.length > 1) throw error;
    return [refusedOutcome(error)];
  }
}
