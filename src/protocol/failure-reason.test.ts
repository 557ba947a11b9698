import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerError, errorOfFailure, failureReplyOf } from './broker-error.ts';
import { BROKER_CALLS } from './requests/broker-requests.ts';
import { refusalIn, refusedOutcome } from './requests/produce.ts';

function forwarded(error: BrokerError): BrokerError {
  const reply = BROKER_CALLS.decodeReply(BROKER_CALLS.encodeReply(failureReplyOf(error)));
  ok(reply.kind === 'failure');
  return errorOfFailure(reply);
}

test('a reason and its values survive forwarding, whatever the wording', () => {
  const reason = { code: 'quotaRate', values: { waitMs: '2.5' } };
  const error = new BrokerError('quotaExceeded', '太快', { reason });
  deepEqual(forwarded(forwarded(error)).reason, reason);

  const response = {
    kind: 'draftsSent',
    receipts: Buffer.alloc(0),
    outcomes: [{ ...refusedOutcome(error), number: 0 }],
  } as const;
  const reply = BROKER_CALLS.decodeReply(BROKER_CALLS.encodeReply({ kind: 'answer', response }));
  ok(reply.kind === 'answer' && reply.response.kind === 'draftsSent');
  deepEqual(reply.response.outcomes.map(refusalIn)[0]?.reason, reason);
});

test('the reason of a newer version is passed on', () => {
  const reason = { code: 'ofTomorrow', values: { a: 'b' } };
  deepEqual(forwarded(new BrokerError('busy', 'Starting', { reason })).reason, reason);
});
