/** A save that moves a consumer group back has the same outcome whether or not the next request waits for its commit. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { PullingMember } from './pulling-member.ts';

type Step = (fixture: Fixture) => Promise<unknown>;

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 };
const INVISIBLE_MS = 1_000;

function save(offset: number): Step {
  return (fixture) => new PullingMember(fixture).save(TOPIC, offset);
}

function reset(offset: number): Step {
  const to = { kind: 'offset', offset } as const;
  return ({ serve }) => serve({ kind: 'resetOffset', ...QUEUE, to, dryRun: false }, 'offsetReset');
}

const receive: Step = async (fixture) => ids(await fixture.receive({ batchSize: 1 }));

/** Leaves m1 to m3 in flight and due again. */
const popped: Step = async (fixture) => {
  const [first] = await fixture.receive({ batchSize: 4, invisibleMs: INVISIBLE_MS });
  await fixture.ack(first!.handle);
  await fixture.clock.advanceSettling(2 * INVISIBLE_MS);
};

const pulled: Step = ({ serve }) => {
  const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
  return serve({ kind: 'pull', ...QUEUE, ...limits, queueOffset: QueueOffset(0) }, 'pulled');
};

async function outcomeOf(before: readonly Step[], steps: readonly Step[], mode: 'auto' | 'held') {
  const fixture = await openBroker();
  const { clock, replica, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let at = 0; at < 6; at++) await send({ messageId: `m${at}` });
  for (const step of before) await step(fixture);
  replica.commitMode = mode;
  const answering = [];
  for (const step of steps) {
    answering.push(step(fixture));
    await clock.advanceSettling(1);
  }
  replica.commitMode = 'auto';
  replica.commitOpen();
  const answers = await Promise.all(answering);
  const asked = { kind: 'topicAccount', topic: TOPIC, group: GROUP, day: null } as const;
  const { consumerOffset, nextOffset } = replica.state.progress(GROUP, TOPIC, 0);
  return {
    answers,
    consumerOffset,
    nextOffset,
    pendingReset: replica.state.pulling.reset(QUEUE),
    account: (await serve(asked, 'topicAccount')).groups,
  };
}

const CASES: Record<string, readonly [before: Step[], steps: Step[]]> = {
  'a reset that would have kept the deliveries': [
    [popped, pulled],
    [save(0), reset(4)],
  ],
  'a reset that would have gone back': [
    [pulled, save(4)],
    [save(1), reset(3)],
  ],
  'a redelivery of a later message': [[popped], [save(0), receive]],
  'a save of the former offset': [
    [pulled, save(4)],
    [save(1), save(4)],
  ],
  'an uncommitted save that it undoes': [
    [pulled, save(2)],
    [save(5), save(2)],
  ],
  'an uncommitted save and a reset': [[pulled], [save(5), save(2), reset(3)]],
};

for (const [name, [before, steps]] of Object.entries(CASES)) {
  test(`a backward save meets ${name}`, async () => {
    deepEqual(await outcomeOf(before, steps, 'held'), await outcomeOf(before, steps, 'auto'));
  });
}

test('forward saves of a pulling member do not wait for each other', async () => {
  const openCount: Step = async ({ replica }) => replica.openCount;
  const { answers } = await outcomeOf([pulled], [save(1), save(2), save(3), openCount], 'held');
  deepEqual(answers.at(-1), 3);
});
