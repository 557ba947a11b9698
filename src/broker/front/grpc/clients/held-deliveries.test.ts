/** The share of a user. test/broker/held-deliveries.test.ts has what is renewed. */

import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/memory/manual-clock.ts';
import type { BrokerGateway, DeliveredMessage } from '../../../common/broker-api.ts';
import { AUTO_RENEW } from '../../../common/limits/consume.ts';
import { Closing } from '../closing.ts';
import { EndpointCounters } from '../counters.ts';
import { LEAVE_LIMITS } from '../limits.ts';
import { AnswerPath } from './answer-path.ts';
import { HeldDeliveries } from './held-deliveries.ts';

test('while one user holds ten times its share, the messages of another are renewed', async () => {
  const clock = new ManualClock();
  const renewed: string[] = [];
  const call: BrokerGateway['call'] = async (request) => {
    const handles = request.kind === 'renew' ? request.handles : [];
    renewed.push(...handles);
    return { kind: 'acked', outcomes: handles.map(() => 'ok') };
  };
  const [closing, counters] = [new Closing(), new EndpointCounters()];
  const options = { gateway: { call }, clients: { isHeardSince: () => true }, clock };
  const held = new HeldDeliveries({ ...options, closing, counters }, { what: '', userMax: 80 });
  const path = new AnswerPath(new AbortController().signal, null);
  const hold = (user: string, at: number) => {
    const [callKey, invisibleMs] = [`${user}${at}`, AUTO_RENEW.renewBelowMs];
    const poll = { group: 'g', topic: 't', clientId: user, holder: { user }, callKey, lane: user };
    const messages = ['x', 'y'].map((end) => ({ handle: callKey + end, invisibleMs }));
    held.hold({ ...poll, path }, messages as DeliveredMessage[]);
  };
  const renewedCounts = async () => {
    await clock.advanceSettling(AUTO_RENEW.scanPeriodMs);
    const handles = renewed.splice(0);
    return ['a', 'b'].map((user) => handles.filter((each) => each.startsWith(user)).length);
  };
  for (let at = 0; at < 400; at++) hold('a', at);
  hold('b', 0);
  deepEqual(await renewedCounts(), [80, 2]);
  for (let at = 0; at < 40; at++) held.onUnread(`a${at}`);
  hold('a', 400);
  deepEqual(await renewedCounts(), [2, 0]);
});

// Or a rolling restart would give to others what a client works on.
test('messages are renewed before a node that is left by its clients may stop', () => {
  const renewedAfterMs = AUTO_RENEW.invisibleMs - AUTO_RENEW.renewBelowMs + AUTO_RENEW.scanPeriodMs;
  ok(renewedAfterMs < LEAVE_LIMITS.heldMs);
});
