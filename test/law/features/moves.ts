/** Topics on the move while keys are being sent, and broker groups that retire. */
import type { Wait, Wish } from '../../../src/protocol/requests/moves.ts';
import { type Outcome, wishOf } from '../clients/mover.ts';
import { GROUP_NAMES } from '../world/names.ts';
import { TOPICS } from '../world/world.ts';
import { purge } from './decisions.ts';
import type { Feature, Stage } from './feature.ts';
import { crashMarksOf, VICTIMS, type Victim, withCrashes } from './move-crashes.ts';
import { sendGrpc } from './sends.ts';
import { MESSAGE_GROUPS, SELECTOR_KEYS, sendInGroup, sendSelected } from './several-groups.ts';

export const FIXED_TOPICS = 'fixed topics';
const CRASHES = 'crashes in moves';

const LANE_COUNT = 3;
/** A move begins within this time, so sends meet each step. */
const LEAD_MS_MAX = 60;
/** Before, between and after the steps. */
const PATIENCE_MS = [0, 10, 20, 30, 50, 4_000];
/** What the command advises, scaled as the clients' routes are. */
const STOP_AFTER_MS = 20_000;
const WAIT_MS = 500;

interface Manner {
  readonly victim?: Victim;
  readonly patienceMs?: number;
}

function mannerOf({ has, random }: Stage): Manner {
  return {
    ...(has(CRASHES) && random.chance(1, 4) && { victim: random.pick(VICTIMS) }),
    ...(has('cancels') && random.chance(1, 4) && { patienceMs: random.pick(PATIENCE_MS) }),
  };
}

async function carryOut(stage: Stage, wish: Wish, { victim, ...patience }: Manner) {
  const onWait = (wait: Wait) => follow(stage, wait);
  const work = () => stage.mover.carryOut(wish, { ...patience, onWait });
  const outcome = await (victim === undefined ? work() : withCrashes(stage, victim, work));
  if (victim !== undefined && outcome === 'done') stage.saw(CRASHES);
  if (outcome === 'cancelled') stage.saw('cancels');
  return outcome;
}

/** The operator gives up what nobody will consume. @returns false: the topic cannot move */
async function follow(stage: Stage, { remedy, what }: Wait): Promise<boolean> {
  const [, topic, brokerGroup] = /topic purge (\S+) --group (\S+)/.exec(remedy) ?? [];
  if (topic !== undefined && /dead letter|no consumer group reads/.test(what))
    await giveUp(stage, topic, brokerGroup!);
  return !/cannot (move|become fixed)/.test(what);
}

async function giveUp(stage: Stage, topic: string, brokerGroup: string): Promise<void> {
  const { groups, operator, saw } = stage;
  if (TOPICS.some((each) => each === topic))
    return void (await purge(stage, topic, false, brokerGroup));
  const [plan] = (await operator.ask({ kind: 'topicPurgePlan', topic }, brokerGroup))?.plans ?? [];
  if (plan === undefined) return;
  for (const group of groups) {
    if ((group.deadLetterTopic || `%DLQ%${group.name}`) !== topic) continue;
    await operator.lettersIn(brokerGroup, group);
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
  const [group, key] = [random.pick(MESSAGE_GROUPS), random.pick(SELECTOR_KEYS)];
  const lane = async (send: () => Promise<unknown>) => {
    await timeline.sleep(random.below(LEAD_MS_MAX));
    for (let count = 0; count < LANE_COUNT; count++) await send();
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
async function move(stage: Stage, topic: string, manner: Manner, more: Partial<Wish> = {}) {
  const { cluster, random, saw } = stage;
  const { fixedCount = 0, spans = [] } = cluster.placementOf(topic) ?? {};
  const first = random.below(Math.max(1, fixedCount));
  const owners = spans.flatMap(({ brokerGroup, queueId }) =>
    queueId === first ? brokerGroup : [],
  );
  const names = cluster.groups.map(({ options }) => options.name);
  const others = names.filter((name) => name !== owners.at(-1));
  if (others.length === 0) return 'refused';
  const to = [...new Set([random.pick(others), ...(fixedCount > 0 ? [] : [random.pick(others)])])];
  const queueIds = Array.from({ length: fixedCount }, (_, id) => id).filter(
    (id) => id === first || random.chance(1, 2),
  );
  const wish = wishOf({ action: 'move', topic, to, queueIds, ...more });
  const isOrdered = fixedCount > 0 || wish.makesFixed;
  const outcome = await underLoad(stage, topic, isOrdered, () => carryOut(stage, wish, manner));
  if (outcome === 'done' && owners.includes(to[0]!)) saw('queue moved back');
  if (outcome === 'done' && new Set([...owners, to[0]]).size > 2) saw('queue in three groups');
  return outcome;
}

function rebalance(stage: Stage, manner: Manner): Promise<Outcome> {
  const work = () => carryOut(stage, wishOf({ action: 'rebalance' }), manner);
  return underLoad(stage, stage.random.pick(TOPICS), false, work);
}

async function retire(stage: Stage, manner: Manner): Promise<Outcome> {
  const { cluster, ledger, random, timeline } = stage;
  const candidates = cluster.groups.filter(({ options }) => options.name !== GROUP_NAMES[0]);
  if (candidates.length === 0) return 'refused';
  const group = random.pick(candidates);
  const brokerGroup = group.options.name;
  // The de-duplication window is longer than a run.
  const wish = wishOf({ action: 'retire', brokerGroup, allowsDuplicates: true });
  const outcome = await underLoad(stage, random.pick(TOPICS), false, async () => {
    const outcome = await carryOut(stage, wish, manner);
    if (outcome === 'done') cluster.dismiss(group);
    return outcome;
  });
  if (outcome !== 'done') return outcome;
  stage.spawn(async () => {
    await timeline.sleep(STOP_AFTER_MS);
    while (!group.isWhole || group.leader === null || group.lagging !== null)
      await timeline.sleep(WAIT_MS);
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
  work: (stage: Stage, manner: Manner) => Promise<Outcome>,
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
    const [writer, next, third] = VICTIMS.map((victim) => ({ victim })) as [Manner, Manner, Manner];
    for (const manner of [writer, next, third]) await move(stage, fixed, manner);
    await move(stage, fixed, { ...writer, patienceMs: 0 });
    for (const manner of [writer, next]) await move(stage, spread, manner);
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
    ...operation('moves', 5, (stage, manner) => move(stage, stage.random.pick(TOPICS), manner)),
    marks: [
      ...['queues moved', 'queue moved back', 'queue in three groups', 'spread move'],
      ...['idsKnown', 'firstReceipts', 'spanStates', 'outboundPass'].map((k) => `request ${k}`),
    ],
  },
  {
    ...operation('conversions', 0.7, (stage, manner) =>
      move(stage, stage.random.pick(TOPICS), manner, { makesFixed: true }),
    ),
    marks: ['topic converted'],
  },
  operation('rebalance', 1, rebalance),
  { ...operation('retirement', 0.5, retire), marks: ['retired group stopped'] },
  { name: 'cancels' },
  { name: CRASHES },
];
