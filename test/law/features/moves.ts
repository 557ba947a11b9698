/** Topics on the move while keys are being sent, and broker groups that retire. */

import type { Wait, Wish } from '../../../src/protocol/requests/moves.ts';
import { newMessage } from '../clients/classic-message.ts';
import type { ConsumerGroup } from '../clients/consumer-group.ts';
import { type Outcome, wishOf } from '../clients/mover.ts';
import { queuedCopiesOf } from '../model/copies.ts';
import type { Send } from '../model/facts.ts';
import { KEYED_TOPIC } from '../model/once.ts';
import { resume } from '../restores/resume.ts';
import { GROUP_NAMES } from '../world/names.ts';
import { patience } from '../world/patience.ts';
import { clientPeriodMs, TOPICS } from '../world/world.ts';
import { purge } from './decisions.ts';
import type { Feature, Stage } from './feature.ts';
import { crashMarksOf, VICTIMS, type Victim, withCrashes } from './move-crashes.ts';
import { insist, newContents, sendGrpc } from './sends.ts';
import { MESSAGE_GROUPS, SELECTOR_KEYS, sendInGroup, sendSelected } from './several-groups.ts';

export const FIXED_TOPICS = 'fixed topics';
const CRASHES = 'crashes in moves';

const LANE_COUNT = 3;
/** A move begins within this time, so sends meet each step. */
const LEAD_MS_MAX = 60;
/** Before, between and after the steps. */
const PATIENCE_MS = [0, 10, 20, 30, 50, 4_000];
/** What the command advises: clients refresh their routes twice in this time. */
const STOP_AFTER_MS = 60_000;
/** So long after the last fault, every consumer has pulled each of its queues again. */
const CONSUMERS_BACK_MS = 90_000;
const WAIT_MS = 500;

interface EachGroupOptions {
  readonly victim?: Victim;
  readonly patienceMs?: number;
}

function mannerOf({ has, random }: Stage): EachGroupOptions {
  return {
    ...(has(CRASHES) && random.chance(1, 4) && { victim: random.pick(VICTIMS) }),
    ...(has('cancels') && random.chance(1, 4) && { patienceMs: random.pick(PATIENCE_MS) }),
  };
}

async function carryOut(stage: Stage, wish: Wish, { victim, ...patience }: EachGroupOptions) {
  const stopped = new Set<ConsumerGroup>();
  const onWait = (wait: Wait) => follow(stage, wait, stopped);
  const work = () => stage.mover.carryOut(wish, { ...patience, onWait });
  const outcome = await (victim === undefined ? work() : withCrashes(stage, victim, work));
  for (const group of stopped) reopen(group);
  if (victim !== undefined && outcome === 'done') stage.saw(CRASHES);
  if (outcome === 'cancelled') stage.saw('cancels');
  return outcome;
}

function reopen(group: ConsumerGroup): void {
  group.isClosed = false;
  for (const seat of group.seats) group.start(seat);
}

/**
 * The operator gives up what nobody will consume, and stops or runs the consumers that the command names.
 * @returns false: the topic cannot move
 */
async function follow(stage: Stage, { remedy, what }: Wait, stopped: Set<ConsumerGroup>) {
  const behind = stage.groups.find(({ name }) => what.includes(`group ${name} to finish`));
  if (behind !== undefined && stopped.delete(behind)) reopen(behind);
  const named = stage.groups.find(({ name }) => what.includes(`programs of ${name} to stop`));
  if (named !== undefined) {
    if (!named.isClosed) stopped.add(named);
    named.isClosed = true;
    for (const seat of named.seats) named.stop(seat);
  }
  const [, topic, brokerGroup] = /topic purge (\S+) --broker-group (\S+)/.exec(remedy) ?? [];
  if (topic !== undefined && /dead letter|no consumer group reads/.test(what))
    await giveUp(stage, topic, brokerGroup!);
  const restored = stage.cluster.named(/before the restore of (\S+)/.exec(what)?.[1] ?? '');
  if (
    restored !== undefined &&
    stage.ledger.nowMs() > stage.ledger.faultsEndedMs + CONSUMERS_BACK_MS
  )
    await resume(stage, restored, { acceptsSkips: true });
  return !/cannot (move|become fixed)/.test(what);
}

async function giveUp(stage: Stage, topic: string, brokerGroup: string): Promise<void> {
  const { groups, operator, saw } = stage;
  if ([...TOPICS, KEYED_TOPIC].includes(topic))
    return void (await purge(stage, topic, false, brokerGroup));
  const [plan] = (await operator.ask({ kind: 'topicPurgePlan', topic }, brokerGroup))?.plans ?? [];
  if (plan === undefined) return;
  for (const group of groups) {
    // A group that was refused its own dead-letter topic has the default one.
    const byDefault = `%DLQ%${group.name}`;
    if ((group.deadLetterTopic || byDefault) === topic)
      await operator.lettersIn(brokerGroup, group);
    else if (topic !== byDefault) continue;
    for (const { seen } of operator.listed.get(`${brokerGroup} ${group.name}`) ?? [])
      seen.isGivenUp = true;
  }
  const { beforeOffset } = plan;
  await operator.ask({ kind: 'topicPurge', topic, beforeOffset, withDelayed: false }, brokerGroup);
  saw('dead letters given up');
}

/** @param isOrdered false: no ordered message is sent, so a spread topic can stay so */
async function underLoad(
  stage: Stage,
  topic: string,
  isOrdered: boolean,
  work: () => Promise<Outcome>,
): Promise<Outcome> {
  const { random, timeline } = stage;
  // In a small world these sends would keep most retirements waiting for a member that is away.
  if (stage.isSmall && random.chance(2, 3)) return work();
  const [group, key] = [random.pick(MESSAGE_GROUPS), random.pick(SELECTOR_KEYS)];
  const lane = async (send: () => Promise<unknown>) => {
    await timeline.sleep(random.below(LEAD_MS_MAX));
    for (let count = 0; count < (stage.isSmall ? 1 : LANE_COUNT); count++) await send();
  };
  const ordered = async () => isOrdered && lane(() => sendInGroup(stage, topic, group));
  const lanes = Promise.all([
    ordered(),
    lane(() => sendSelected(stage, topic, key)),
    lane(() => sendGrpc(stage, {}, undefined, 1, topic)),
  ]);
  const outcome = await work();
  await lanes;
  await ordered();
  return outcome;
}

/** Some queues of a fixed topic go to another broker group; a spread topic goes to one or two. */
async function move(
  stage: Stage,
  topic: string,
  options: EachGroupOptions,
  more: Partial<Wish> = {},
) {
  const { cluster, random, saw } = stage;
  const { fixedCount = 0, spans = [] } = cluster.placementOf(topic) ?? {};
  const first = random.below(Math.max(1, fixedCount));
  const owners = spans.flatMap(({ brokerGroup, queueId }) =>
    queueId === first ? brokerGroup : [],
  );
  const others = cluster.names.filter((name) => name !== owners.at(-1));
  if (others.length === 0) return 'refused';
  const to = [...new Set([random.pick(others), ...(fixedCount > 0 ? [] : [random.pick(others)])])];
  const queueIds = Array.from({ length: fixedCount }, (_, id) => id).filter(
    (id) => id === first || random.chance(1, 2),
  );
  const wish = wishOf({ action: 'move', topic, to, queueIds, ...more });
  const isOrdered = fixedCount > 0 || wish.makesFixed;
  const outcome = await underLoad(stage, topic, isOrdered, () => carryOut(stage, wish, options));
  if (outcome === 'done' && owners.includes(to[0]!)) saw('queue moved back');
  if (outcome === 'done' && new Set([...owners, to[0]]).size > 2) saw('queue in three groups');
  return outcome;
}

/**
 * A selector's key has a backlog in a broker group that the conversion closes, and goes on in the home. It is judged only if
 * nothing else has moved it.
 */
async function convertBehindBacklog(stage: Stage): Promise<Outcome> {
  const { cluster, ledger, operator, random, timeline } = stage;
  const topic = stage.topics.at(-1)!;
  const placement = () => cluster.placementOf(topic);
  const reading = stage.groups.filter(
    ({ reader, seats }) => reader.topics.includes(topic) && seats.some(({ program }) => program),
  );
  if (placement()?.home || reading.length === 0 || cluster.groups.length < 2) return 'refused';
  const [group, producer] = [random.pick(reading), random.pick(stage.classicProducers)];
  // A topic is converted only once, so it is first opened in the broker groups that were added.
  if (!operator.remade.has(topic)) await operator.extendTopic(topic);
  await timeline.sleep(WAIT_MS);
  producer.wire.routes.refresh();
  if (placement()?.home || group.isClosed) return 'refused';
  const sendSome = async (hash: number, count = LANE_COUNT): Promise<readonly Send[]> => {
    const some: Send[] = [];
    for (let at = 0; at < count; at++) {
      const queues = producer.wire.routes.queuesToWrite(topic);
      const message = newMessage(topic, newContents(stage), 'none');
      const queue = queues[hash % queues.length]!;
      some.push(...(await insist(stage, producer, [message], { queue })).sends);
    }
    return some;
  };
  const fromMs = ledger.nowMs();
  for (const seat of group.seats) group.stop(seat);
  // The broker group with the most messages becomes the home. The key is in the last one.
  await sendSome(0, 2 * LANE_COUNT);
  const hash = producer.wire.routes.queuesToWrite(topic).length - 1;
  const sends = [...(await sendSome(hash))];
  let isOver = false;
  const moving = move(stage, topic, {}, { makesFixed: true }).finally(() => {
    isOver = true;
  });
  const isClosed = () => (placement()?.closed.length ?? 0) >= cluster.groups.length - 1;
  while (!isOver && !(placement()?.home && isClosed())) await timeline.sleep(WAIT_MS);
  const home = placement()?.home;
  sends.push(...(await sendSome(hash)));
  if (!group.isClosed) for (const seat of group.seats) group.start(seat);
  const outcome = await moving;
  const places = sends.flatMap(queuedCopiesOf);
  const isPlain = places.every(
    ({ brokerGroup, queueId }, at) =>
      queueId === places[0]?.queueId &&
      brokerGroup === (at < LANE_COUNT ? places[0]?.brokerGroup : home),
  );
  const isEachOnce = sends.every((send) => queuedCopiesOf(send).length === 1);
  const isJudged =
    isPlain &&
    isEachOnce &&
    places[0]?.brokerGroup !== home &&
    !ledger.isDeleted(topic, fromMs, ledger.nowMs());
  // A move also ends when another command cancels it, which `topic move` reports as a failure.
  const isConverted = outcome === 'done' && placement()?.fixedCount !== 0;
  for (const send of isConverted && isJudged ? sends : []) {
    send.key = { name: `key of ${fromMs}`, by: 'selector' };
    // The two broker groups count their offsets separately.
    send.receipt = null;
  }
  return outcome;
}

function rebalance(stage: Stage, options: EachGroupOptions): Promise<Outcome> {
  const work = () => carryOut(stage, wishOf({ action: 'rebalance' }), options);
  return underLoad(stage, stage.random.pick(stage.topics), false, work);
}

export async function retire(stage: Stage, options: EachGroupOptions): Promise<Outcome> {
  const { cluster, ledger, random, timeline } = stage;
  const candidates = cluster.groups.filter(({ options }) => options.name !== cluster.home);
  if (candidates.length === 0) return 'refused';
  const focus = cluster.focus();
  const group = candidates.find(({ options }) => options.name === focus) ?? random.pick(candidates);
  const brokerGroup = group.options.name;
  // The de-duplication window is longer than a run.
  const wish = wishOf({ action: 'retire', brokerGroup, allowsDuplicates: true });
  const outcome = await underLoad(stage, random.pick(stage.topics), false, async () => {
    const outcome = await carryOut(stage, wish, options);
    if (outcome === 'done') cluster.dismiss(group);
    return outcome;
  });
  if (outcome !== 'done') return outcome;
  stage.spawn(async () => {
    await timeline.sleep(clientPeriodMs(stage, STOP_AFTER_MS));
    const goOn = patience(timeline);
    while (!group.isWhole || group.leader === null || group.lagging !== null) {
      goOn(`${brokerGroup} has not recovered from its faults`);
      await timeline.sleep(WAIT_MS);
    }
    ledger.tell(null, `${brokerGroup} is stopped`);
    await cluster.stop(group);
    stage.saw('retired group stopped');
  });
  return outcome;
}

/** It may wait for consumers that start only in the calm, so the run does not wait for it before that. */
function operation(
  name: string,
  perMinute: number | 'once',
  work: (stage: Stage, options: EachGroupOptions) => Promise<Outcome>,
): Feature {
  const act = async (stage: Stage) => {
    stage.linger(async () => (await work(stage, mannerOf(stage))) === 'done' && stage.saw(name));
    return false;
  };
  return { name, perMinute, act };
}

/** Every kind of move once for each victim, or with one of them. `orders` is fixed, and `payments` begins spread. */
export const SWEEP: Feature = {
  ...operation('a crash after each step', 'once', async (stage) => {
    const [fixed, spread] = TOPICS;
    const [writer, next, third] = VICTIMS.map((victim) => ({ victim })) as [
      EachGroupOptions,
      EachGroupOptions,
      EachGroupOptions,
    ];
    for (const options of [writer, next, third]) await move(stage, fixed, options);
    await move(stage, fixed, { ...writer, patienceMs: 0 });
    for (const options of [writer, next]) await move(stage, spread, options);
    await move(stage, spread, writer, { makesFixed: true });
    await move(stage, fixed, {}, { to: [GROUP_NAMES[1]!], queueIds: [] });
    await move(stage, spread, {}, { to: [GROUP_NAMES[1]!], queueIds: [] });
    await rebalance(stage, writer);
    await retire(stage, next);
    return retire(stage, writer);
  }),
  marks: [
    ...crashMarksOf(VICTIMS, ['a plan', 'a seal', 'an adoption', 'a placement']),
    ...crashMarksOf(VICTIMS.slice(0, 2), ['a step of a retirement']),
  ],
};

export const MOVES: readonly Feature[] = [
  { name: FIXED_TOPICS, marks: ['ordered by a selector'] },
  {
    ...operation('moves', 5, (stage, options) =>
      move(stage, stage.random.pick(stage.topics), options),
    ),
    marks: [
      ...['queues moved', 'queue moved back', 'queue in three groups', 'spread move'],
      ...['idsKnown', 'firstReceipts', 'spanStates', 'outboundPass'].map((k) => `request ${k}`),
    ],
  },
  {
    ...operation('conversions', 0.7, (stage, options) =>
      move(stage, stage.random.pick(stage.topics), options, { makesFixed: true }),
    ),
    marks: ['topic converted'],
  },
  operation('conversion behind a backlog', 0.7, convertBehindBacklog),
  operation('rebalance', 1, rebalance),
  { ...operation('retirement', 0.5, retire), marks: ['retired group stopped'] },
  { name: 'cancels' },
  { name: CRASHES },
];
