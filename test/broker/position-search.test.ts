/** Every pair of intents, with the second stated while the first is uncommitted, ends as if the second had waited. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { type LocalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { fenceVerdict } from '../../src/broker/common/pull-fence.ts';
import { LeaderTime } from '../../src/broker/group/core/leader/leader-time.ts';
import { PositionLanes } from '../../src/broker/group/core/leader/position-lanes.ts';
import { Proposer } from '../../src/broker/group/core/leader/proposer.ts';
import type { GroupQueue } from '../../src/broker/group/core/messages/queues.ts';
import {
  type Intent,
  writePosition,
} from '../../src/broker/group/messaging/pull/position-commands.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { extent } from '../extent.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';

const END = 4;
const local = (offset: number): LocalOffset => QueueOffset(offset);

type IntentOf = (state: DerivedState, queue: GroupQueue) => Intent;

function judge(act: 'pull' | 'save', at: number, state: DerivedState, queue: GroupQueue) {
  return () => {
    const { epoch, members } = state.pulling.epoch(queue);
    return fenceVerdict(act, at, {
      standing: epoch === 0 || members.has('m') ? 'inside' : 'outside',
      resetTo: state.pulling.reset(queue),
      groupOffset: state.progress(queue.group, TOPIC, 0).consumerOffset,
      chain: 'none',
    });
  };
}

const at = (offset: number) => ({ queueId: 0, at: local(offset) });
const pull =
  (offset: number): IntentOf =>
  (state, queue) => ({
    kind: 'pull',
    ...at(offset),
    member: 'm',
    judge: judge('pull', offset, state, queue),
  });
const save =
  (offset: number): IntentOf =>
  (state, queue) => ({ kind: 'save', ...at(offset), judge: judge('save', offset, state, queue) });
const reset =
  (offset: number): IntentOf =>
  (state, { group }) => ({
    kind: 'reset',
    plan: () => {
      const [from, to] = [state.inFlightOf(group, TOPIC, 0).nextOffset, local(offset)];
      const ends = new Map(to > from ? [[0, to]] : []);
      return { resets: [{ queueId: 0, from, to }], ends, also: [], actor: undefined };
    },
  });
const giveBack: IntentOf = () => ({ kind: 'giveBack' });

/** The type demands an entry for each kind of intent. */
const INTENTS: Readonly<Record<Intent['kind'], Readonly<Record<string, IntentOf>>>> = {
  pull: { 'at 0': pull(0), 'at 2': pull(2) },
  save: {
    ...Object.fromEntries([1, 2, 3, END].map((offset) => [`${offset}`, save(offset)])),
    'of an import': () => ({ kind: 'save', ...at(3), reason: { cause: 'import' } }),
  },
  start: { 'at 1': () => ({ kind: 'start', ...at(1) }) },
  pass: {
    '2 to 3': () => ({ kind: 'pass', ...at(3), from: local(2) }),
    all: () => ({ kind: 'pass', ...at(END) }),
  },
  leaveOut: { '2 to 3': () => ({ kind: 'leaveOut', ...at(3), from: local(2) }) },
  enter: { '': () => ({ kind: 'enter', queueId: 0, member: 'm' }) },
  rewind: {
    '': () => ({ kind: 'rewind', queueIds: [0], ifNew: local(1) }),
    'to at most 1': () => ({ kind: 'rewind', queueIds: [0], atMost: local(1) }),
  },
  follow: { '': () => ({ kind: 'follow', queueId: 0 }) },
  giveBack: { '': giveBack },
  reset: { 'to 0': reset(0), 'to 2': reset(2), 'to the end': reset(END) },
};

const ALL = Object.entries(INTENTS).flatMap(([kind, forms]) =>
  Object.entries(forms).map(([form, intentOf]) => [`${kind} ${form}`, intentOf] as const),
);

const PULLED = [pull(0), save(2)];
/** `receive`: a pop consumer takes a message and keeps it. */
type History = readonly (IntentOf | 'receive')[];
const HISTORIES: Readonly<Record<string, History>> = {
  pulled: PULLED,
  'with a pending reset': [...PULLED, reset(2)],
  ...extent(
    {},
    {
      new: [],
      'with a message in flight': ['receive'],
      'with a member in its epoch': [...PULLED, reset(2), pull(2)],
      'given back with a pending reset': [...PULLED, reset(1), giveBack, 'receive'],
    },
  ),
};

async function open(t: TestContext) {
  const fixture = await openBroker();
  const { broker, clock, replica, serve } = fixture;
  t.after(() => broker.close());
  const { state } = replica;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let count = 0; count < END; count++) await fixture.send({});
  const newLanes = () => new PositionLanes();
  const [time, proposer, shared] = [new LeaderTime(clock), new Proposer(replica), newLanes()];
  let groupCount = 0;
  /** @returns a new consumer group with that history */
  const groupAfter = async (history: History) => {
    const queue = { group: `g${groupCount++}`, topic: TOPIC, queueId: 0 };
    const { group } = queue;
    const write = (intentOf: IntentOf, positions = shared) =>
      writePosition({ state, time, positions, proposer }, queue, intentOf(state, queue)).catch(
        (error: unknown) => equal(error instanceof BrokerError && error.code, 'forbidden'),
      );
    await serve({ kind: 'groupPut', group, maxAttempts: 17 }, 'groupPut');
    for (const step of history)
      await (step === 'receive' ? fixture.receive({ group, batchSize: 1 }) : write(step));
    const position = () => {
      const { epoch, members } = state.pulling.epoch(queue);
      const { consumerOffset } = state.progress(group, TOPIC, 0);
      const { nextOffset } = state.inFlightOf(group, TOPIC, 0);
      const [isPulled, resetTo] = [state.pulling.isPulled(queue), state.pulling.reset(queue)];
      const entered = [...members];
      return JSON.stringify({ consumerOffset, nextOffset, isPulled, resetTo, epoch, entered });
    };
    return { write, position };
  };
  return { replica, groupAfter, newLanes };
}

type Scene = Awaited<ReturnType<typeof open>>;

/**
 * The second intent may also count as the earlier one: its caller has had no answer to the first.
 * @returns the first pair that ends as it does in neither order
 */
async function search(scene: Scene, history: History, lanesOfSecond?: () => PositionLanes) {
  const serially = (...steps: History) =>
    scene.groupAfter([...history, ...steps]).then(({ position }) => position());
  for (const [firstName, first] of ALL) {
    for (const [secondName, second] of ALL) {
      const { position, write } = await scene.groupAfter(history);
      await scene.replica.overlap(
        () => write(first),
        () => write(second, lanesOfSecond?.()),
      );
      if (position() === (await serially(first, second))) continue;
      const isReset = firstName.startsWith('reset');
      if (isReset || position() !== (await serially(second, first)))
        return `${firstName}, ${secondName}: ${position()}`;
    }
  }
  return null;
}

for (const [name, history] of Object.entries(HISTORIES)) {
  test(`no pair of intents races in a queue that is ${name}`, async (t) => {
    equal(await search(await open(t), history), null);
  });
}

test('the search finds a writer that has an executor of its own', async (t) => {
  const scene = await open(t);
  notEqual(await search(scene, PULLED, scene.newLanes), null);
});

test('forward saves do not wait for each other, and a backward one waits for them', async (t) => {
  const { groupAfter, replica } = await open(t);
  const { position, write } = await groupAfter(PULLED);
  let openCount = 0;
  const count = async () => {
    openCount = replica.openCount;
  };
  await replica.overlap(...[3, END, 2].map((offset) => () => write(save(offset))), count);
  deepEqual([openCount, JSON.parse(position()).consumerOffset], [2, 2]);
});

test('no other source file makes a command that moves a position', () => {
  const root = new URL('../../../src/', import.meta.url);
  const makers = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'))
    .filter((path) => !path.startsWith('store/'))
    .filter((path) =>
      /kind: '(offsetSave|queueReset|pullSwitch)'/.test(readFileSync(new URL(path, root), 'utf8')),
    );
  deepEqual(makers, ['broker/group/messaging/pull/position-commands.ts']);
});
