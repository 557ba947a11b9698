import { deepEqual, equal } from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { test } from 'node:test';
import { ManualClock, settled } from '../../../../../test/memory/manual-clock.ts';
import { BrokerError, type BrokerGateway } from '../../../common/broker-api.ts';
import { EndpointCounters } from '../counters.ts';
import { BACKGROUND_CALLS as LIMITS } from '../limits.ts';
import { BackgroundCalls } from './background-calls.ts';

test('calls that wait for a leader are bounded, and cause no warning of a leak', async (t) => {
  const warnings: string[] = [];
  const onWarning = ({ name }: Error) => void warnings.push(name);
  process.on('warning', onWarning);
  t.after(() => process.off('warning', onWarning));
  let listenerCount = 0;
  const call: BrokerGateway['call'] = async (_request, { signal }) => {
    const aborted = once(signal, 'abort');
    listenerCount = getEventListeners(signal, 'abort').length;
    await aborted;
    throw new BrokerError('timeout', 'There is no leader.');
  };
  const calls = new BackgroundCalls({ call }, new ManualClock(), new EndpointCounters());
  for (let at = 0; at < 2 * LIMITS.runningMax; at++)
    calls.submit({ user: 'a' }, `client ${at}`, { kind: 'topicDescribe', topic: 'orders' });
  await settled();
  await calls.close();
  equal(listenerCount, LIMITS.runningMax);
  deepEqual(warnings, []);
});

test('the calls of one user, ten times its share, neither crowd out nor delay those of another', async () => {
  const [clock, counters] = [new ManualClock(), new EndpointCounters()];
  const told: string[] = [];
  const call: BrokerGateway['call'] = async (request) => {
    if (request.kind === 'clientSeen') told.push(request.clientId);
    return { kind: 'noted' };
  };
  const [shareCount, idLength] = [1_000, 5];
  const bound = { what: 'bytes', userMax: shareCount * (LIMITS.sizeBytes + idLength) };
  const calls = new BackgroundCalls({ call }, clock, counters, bound);
  const submit = (user: string, at: number) => {
    const clientId = user + String(at).padStart(idLength - 1, '0');
    calls.submit({ user }, clientId, { kind: 'clientSeen', clientId });
  };
  for (let at = 0; at < 10 * shareCount; at++) submit('a', at);
  submit('b', 0);
  submit('b', 0);
  await settled();
  deepEqual([told.indexOf('b0000'), told.length], [LIMITS.runningMax + 1, LIMITS.inRowMax]);
  for (let count = 0; count < shareCount / LIMITS.inRowMax; count++)
    await clock.advanceSettling(LIMITS.pauseMs);
  equal(told.length, LIMITS.runningMax + shareCount + 1);
  equal(counters.backgroundFailures, 9 * shareCount - LIMITS.runningMax);
  submit('a', 1);
  equal(told.at(-1), 'a0001');
});
