import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type AckRequest, awaited, BrokerError } from '../common/broker-api.ts';
import { JointAcks } from './joint-acks.ts';

async function leader({ group, topic, handles }: AckRequest) {
  if (handles.length === 0 || group === '') throw new BrokerError('badRequest', 'Refused.');
  const outcomes = handles.map((handle) =>
    handle === group || handle === topic ? 'ok' : 'invalidHandle',
  );
  return { kind: 'acked', outcomes } as const;
}

test('acknowledgements share a call by group, topic and issuer, and each has its own outcome', async () => {
  const name = fc.constantFrom('', 'a', 'aa');
  const anAck = fc.record({
    kind: fc.constant('ack' as const),
    group: name,
    topic: name,
    handles: fc.array(name, { maxLength: 2 }),
  });
  const { signal } = new AbortController();
  await fc.assert(
    fc.asyncProperty(fc.array(anAck, { maxLength: 30, size: 'max' }), async (acks) => {
      let callCount = 0;
      const joint = new JointAcks({
        soon: queueMicrotask,
        issuerOf: (handle) => handle.slice(1),
        onRefusal: () => {},
        call: (request) => {
          callCount++;
          return leader(request);
        },
      });
      const answers = acks.map((ack, i) =>
        awaited({ deadlineAtMonotonicMs: 100 - i, signal }, (waiter) => joint.add(ack, waiter)),
      );
      deepEqual(await Promise.allSettled(answers), await Promise.allSettled(acks.map(leader)));
      const keys = acks.map(({ group, topic, handles }, i) =>
        handles.length === 1 ? `${group}/${topic}/${handles[0]?.slice(1)}` : i,
      );
      equal(callCount, new Set(keys).size);
    }),
  );
});
