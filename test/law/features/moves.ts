/** Fixed topics, and their queues on the move while keys are being sent. */
import type { Move } from '../clients/placer.ts';
import { TOPICS } from '../world/world.ts';
import { asFault, failOver } from './faults.ts';
import type { Feature, Stage } from './feature.ts';
import { sendGrpc } from './sends.ts';
import { MESSAGE_GROUPS, SELECTOR_KEYS, sendInGroup, sendSelected } from './several-groups.ts';

export const FIXED_TOPICS = 'fixed topics';
/** Left out of runs with fixed topics: the placer cannot follow them. */
export const WITHOUT_FIXED_TOPICS = ['group added', 'topic made anew'];

/** What the entry of each step gives when it is applied. */
const STEPS = ['queuesSealed', 'queuesAdopted', 'placementPut'] as const;
const VICTIMS = ['source', 'target', 'bystander'] as const;
const CRASHES = STEPS.flatMap((step) => VICTIMS.map((victim) => ({ step, victim })));
type Crash = (typeof CRASHES)[number];

const LANE_COUNT = 3;
/** A step takes about 10 ms, so sends meet each one. */
const LEAD_MS_MAX = 30;
const STALE_MS = [2_000, 25_000];
const WAIT_MS = 500;

const MOVING = new WeakMap<Stage, Set<string>>();

export async function fixTopics(stage: Stage): Promise<void> {
  if (!stage.has(FIXED_TOPICS)) return;
  // Priorities and lite topics need the other one to be spread.
  const isSpreadNeeded = stage.has('priorities') || stage.has('lite topics');
  for (const topic of isSpreadNeeded ? [TOPICS[0]] : TOPICS) await stage.placer.fix(topic);
  stage.saw(FIXED_TOPICS);
}

/** @returns null: there is no fixed topic that is at rest */
function chooseMove(stage: Stage): Move | null {
  const { cluster, placer, random } = stage;
  const resting = [...placer.placements.values()].filter(
    ({ topic }) => !MOVING.get(stage)?.has(topic),
  );
  if (resting.length === 0) return null;
  const { fixedCount, topic } = random.pick(resting);
  const ownerOf = (queueId: number) => placer.ownersOf(topic, queueId).at(-1)!;
  const first = random.below(fixedCount);
  const from = ownerOf(first);
  const queueIds = Array.from({ length: fixedCount }, (_, id) => id).filter(
    (id) => id === first || (ownerOf(id) === from && random.chance(3, 4)),
  );
  const names = cluster.groups.map(({ options }) => options.name);
  return { topic, queueIds, from, to: random.pick(names.filter((name) => name !== from)) };
}

async function moveUnderLoad(stage: Stage, crash: Crash | null): Promise<boolean> {
  const { placer, random, timeline } = stage;
  const move = chooseMove(stage);
  if (move === null) return false;
  const { queueIds, to, topic } = move;
  const moving = MOVING.get(stage) ?? new Set();
  MOVING.set(stage, moving.add(topic));
  const lane = async (send: () => Promise<unknown>) => {
    for (let count = 0; count < LANE_COUNT; count++) await send();
  };
  const [group, key] = [random.pick(MESSAGE_GROUPS), random.pick(SELECTOR_KEYS)];
  const lanes = [
    lane(() => sendInGroup(stage, topic, group)),
    lane(() => sendSelected(stage, topic, key)),
    lane(() => sendGrpc(stage, {}, undefined, 1, topic)),
  ];
  await timeline.sleep(random.below(LEAD_MS_MAX));
  const owners = placer.ownersOf(topic, queueIds[0]!);
  if (owners.includes(to)) stage.saw('queue moved back');
  if (new Set([...owners, to]).size > 2) stage.saw('queue in three groups');
  const crashed = crash === null ? null : crashAfter(stage, move, crash);
  await placer.move(move);
  await Promise.all([crashed, ...lanes, lane(() => sendInGroup(stage, topic, group))]);
  moving.delete(topic);
  return true;
}

/** The leader dies as the entry commits, before anybody hears of that. */
function crashAfter(stage: Stage, { from, to }: Move, { step, victim }: Crash): Promise<void> {
  const { cluster } = stage;
  const names = cluster.groups.map(({ options }) => options.name);
  const bystander = names.find((name) => name !== from && name !== to) ?? from;
  const group = cluster.named({ source: from, target: to, bystander }[victim])!;
  return new Promise((resolve) => {
    const onCommit = (results: readonly string[]): void => {
      if (!results.includes(step)) return;
      cluster.onCommit.delete(onCommit);
      const killed = asFault(stage, () => failOver(stage, group, true));
      resolve(killed.then((isKilled) => void (isKilled && stage.saw(markOf({ step, victim })))));
    };
    cluster.onCommit.add(onCommit);
  });
}

function markOf({ step, victim }: Crash): string {
  return `leader of the ${victim} killed after ${step}`;
}

export const SWEEP: Feature = {
  name: 'a crash after each step',
  perMinute: 'once',
  marks: CRASHES.map(markOf),
  act: async (stage) => {
    if (!stage.has(FIXED_TOPICS)) return false;
    for (const crash of CRASHES)
      while (!(await moveUnderLoad(stage, crash))) await stage.timeline.sleep(WAIT_MS);
    return true;
  },
};

export const MOVES: readonly Feature[] = [
  { name: FIXED_TOPICS, marks: ['ordered by a selector'] },
  {
    name: 'moves',
    perMinute: 5,
    marks: [
      ...['queue moved back', 'queue in three groups'],
      ...[
        'request idsKnown',
        'request firstReceipts',
        'request spanStates',
        'request outboundPass',
      ],
    ],
    act: (stage) => moveUnderLoad(stage, null),
  },
  SWEEP,
  {
    name: 'stale catalogue',
    perMinute: 3,
    act: async ({ cluster, ledger, placer, random }) => {
      const [{ name }, forMs] = [cluster.pick().options, random.pick(STALE_MS)];
      placer.staleUntilMs.set(name, ledger.nowMs() + forMs);
      ledger.tell(null, `${name} copies no placement for ${forMs} ms`);
      return placer.placements.size > 0;
    },
  },
];
