/** Actions that only small worlds have. Full runs have most of them as parts of longer scenes. */

import { POISON, SLOW_HEADS } from '../clients/application.ts';
import { newMessage } from '../clients/classic-message.ts';
import { RELAY_NAMES } from '../clients/classic-pulling.ts';
import { OWN_COPIES } from '../clients/classic-retrying.ts';
import type { Seat } from '../clients/consumer-group.ts';
import { EACH_ENTRY } from '../clients/grpc-consuming.ts';
import type { Program } from '../clients/program.ts';
import { ageLog, purge, resetGroup } from '../features/decisions.ts';
import { asFault, trouble } from '../features/faults.ts';
import { ABILITY, type Feature, type Stage } from '../features/feature.ts';
import { insist, newContents } from '../features/sends.ts';
import { keptCopiesOf } from '../model/copies.ts';
import { LONE_LOSS } from '../sites/disaster.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import { IdealGroup } from '../world/ideal-group.ts';
import { OPERATORS_SENDS } from './put-backs.ts';

/** How long a pause or a death waits for an answer to hit. */
const AIM_MS = 3_000;
/** From the moment at which the broker writes an answer: before it arrives, while its messages are consumed, or after that. */
const AFTER_ANSWER_MS = [0, 0, 2, 4, 10, 50];
/** A pull member has its queues and its first messages by then. */
const SETTLED_MS = 250;

function runningSeats({ groups }: Stage): readonly Seat[] {
  return groups[0]!.seats.filter(({ program }) => program?.isSuspended === false);
}

/** At one of its next answers. */
async function anyPoint({ random, timeline }: Stage, program: Program, countMax: number) {
  let leftCount = random.below(countMax);
  await new Promise<void>((resolve) => {
    program.onAnswer = () => leftCount-- === 0 && resolve();
    timeline.setTimer(AIM_MS, resolve);
  });
  program.onAnswer = null;
  await timeline.sleep(random.pick(AFTER_ANSWER_MS));
}

async function startOne(stage: Stage, seats: readonly Seat[]): Promise<boolean> {
  const group = stage.groups[0]!;
  if (group.isClosed || seats.length === 0) return false;
  group.start(stage.random.pick(seats));
  await stage.timeline.sleep(SETTLED_MS);
  return true;
}

function idleSeats({ groups }: Stage): readonly Seat[] {
  return groups[0]!.seats.filter(({ program }) => program === null);
}

const OF_MEMBERS: readonly Feature[] = [
  { name: 'member starts', act: (stage) => startOne(stage, idleSeats(stage)) },
  {
    name: 'member pauses',
    act: async (stage) => {
      const { ledger, random } = stage;
      const seats = runningSeats(stage);
      if (seats.length === 0) return false;
      const { host, program } = random.pick(seats) as Seat & { program: Program };
      if (random.chance(1, 3)) await anyPoint(stage, program, 3);
      if (!program.isAlive || program.isSuspended) return false;
      ledger.tell(null, `${host} is suspended`);
      program.suspend();
      await stage.meanwhile(0);
      ledger.tell(null, `${host} is back`);
      program.resume();
      await stage.timeline.sleep(SETTLED_MS);
      return true;
    },
  },
  {
    name: 'member visits',
    act: async (stage) => {
      const [group, seats] = [stage.groups[0]!, idleSeats(stage)];
      if (seats.length === 0 || group.isClosed) return false;
      const seat = stage.random.pick(seats);
      group.start(seat);
      const program = seat.program!;
      const leave = () => seat.program === program && !stage.isCalm && group.stop(seat);
      program.beforeMessages = leave;
      await anyPoint(stage, program, 40);
      leave();
      return true;
    },
  },
  {
    name: 'member is replaced',
    act: async (stage) => {
      const [group, seats, idle] = [stage.groups[0]!, runningSeats(stage), idleSeats(stage)];
      if (seats.length === 0 || group.isClosed) return false;
      const seat = stage.random.pick(seats);
      group.stop(seat);
      return startOne(stage, idle.length > 0 && !group.reader.isBroadcasting ? idle : [seat]);
    },
  },
  {
    name: 'members are away',
    act: async (stage) => {
      const [group, running] = [stage.groups[0]!, runningSeats(stage)];
      if (group.isClosed) return false;
      for (const seat of running) group.stop(seat);
      await stage.meanwhile(0);
      return startOne(
        stage,
        running.length > 0 && stage.random.chance(2, 3) ? running : group.seats,
      );
    },
  },
  {
    name: 'member seeks back',
    needs: ABILITY.seek,
    act: async (stage) => {
      const seekers = runningSeats(stage).flatMap(({ program }) => program?.seekBack ?? []);
      if (seekers.length > 0) stage.random.pick(seekers)(stage.random.below(3));
      await stage.timeline.sleep(5);
      return seekers.length > 0;
    },
  },
];

/** A broker group that a conversion has left, the owner of the first fixed queue, or the one with the last message. */
export function focusOf({ cluster, ledger, topics }: Stage): string | undefined {
  const left = ledger.decisions.findLast(
    (each) => each.kind === 'leftBehind' && each.topic !== null,
  );
  if (left?.kind === 'leftBehind')
    return left.brokerGroups.find((name) => cluster.names.includes(name));
  const spans = cluster.placementOf(topics[0]!)?.spans.filter(({ queueId }) => queueId === 0);
  return (spans?.at(-1) ?? ledger.sends.flatMap(({ copies }) => copies).at(-1))?.brokerGroup;
}

/** Mostly the broker group that had the first fixed queue before its present owner. */
function formerOwnerOf({ cluster, random, topics }: Stage): BrokerGroup {
  const spans = cluster.placementOf(topics[0]!)?.spans.filter(({ queueId }) => queueId === 0);
  const owner = cluster.named(spans?.at(-2)?.brokerGroup ?? '');
  return owner !== undefined && random.chance(3, 4) ? owner : random.pick(cluster.groups);
}

const OF_OPERATORS: readonly Feature[] = [
  {
    name: 'reset to a message',
    needs: ABILITY.reset,
    act: async (stage) => {
      const { groups, ledger, random, topics } = stage;
      const topic = topics[0]!;
      const sends = ledger.sends.filter((send) => send.topic === topic && !send.isLite);
      const copies = sends.flatMap((send) => keptCopiesOf(send));
      if (copies.length === 0) return false;
      const { queueId, queueOffset: offset } = random.pick(copies);
      const subject = { group: groups[0]!.name, topic, queueId };
      return resetGroup(stage, subject, [{ kind: 'offset', offset }, Infinity]);
    },
  },
  {
    name: 'purge in one broker group',
    needs: 'several groups',
    act: (stage) => purge(stage, stage.topics[0]!, false, stage.cluster.pick().options.name),
  },
  {
    name: 'broker group is down',
    act: async (stage) => {
      const brokers = formerOwnerOf(stage);
      if (!(brokers instanceof IdealGroup) || brokers.leader === null || !brokers.isWhole)
        return false;
      trouble(stage, `${brokers.options.name} has no leader`);
      const openEntries = stage.random.pick(['survive', 'vanish'] as const);
      await asFault(stage, () => brokers.leaderlessDuring(openEntries, () => stage.meanwhile(0)));
      return true;
    },
  },
];

export const LOG_AGES = 'the log ages';
export const TIME_PASSES = 'time passes';
export const SETTLING = 'consumers catch up';
/** A retry and a save of the offset fit in. */
const SETTLING_MS = { poll: 200, max: 2_500 };

async function settle({ cluster, groups, ledger, timeline, topics }: Stage): Promise<boolean> {
  const [{ name, reader, seats }, topic] = [groups[0]!, topics[0]!];
  const hasLag = ({ options: { log } }: BrokerGroup) =>
    Array.from({ length: log.state.topic(topic)?.queueCount ?? 0 }).some(
      (_, id) =>
        log.state.progress(name, topic, id).consumerOffset < log.state.queueRange(topic, id).next,
    );
  const untilMs = ledger.nowMs() + SETTLING_MS.max;
  do await timeline.sleep(SETTLING_MS.poll);
  while (
    ledger.nowMs() < untilMs &&
    !reader.isBroadcasting &&
    seats.some(({ program }) => program?.isSuspended === false) &&
    cluster.groups.some(hasLag)
  );
  return true;
}

/** Each step of this name sends one `Message` object once more. */
function sameObject(name: string, delayMs?: number): Feature {
  const byProducer = new WeakMap<object, ReturnType<typeof newMessage>>();
  const act = async (stage: Stage) => {
    const producer = stage.classicProducers[0]!;
    const message =
      byProducer.get(producer) ?? newMessage(stage.topics[0]!, newContents(stage), 'none');
    if (delayMs !== undefined) message.properties.set('TIMER_DELAY_MS', String(delayMs));
    // Two calls with one object at the same time would be one send to the ledger.
    byProducer.delete(producer);
    const { answer } = await insist(stage, producer, [message], delayMs ? { delayMs } : {});
    byProducer.set(producer, message);
    return answer !== null;
  };
  return { name, act };
}

export const SAME_OBJECTS = [
  sameObject('the same object'),
  sameObject('the same delayed object', 3_000),
];

export const OWN_ACTIONS: readonly Feature[] = [
  ...OF_MEMBERS,
  ...OF_OPERATORS,
  ...SAME_OBJECTS,
  ...OPERATORS_SENDS,
  // Its gap is all that it does.
  { name: LOG_AGES, perMinute: 'once', act: ageLog },
  { name: TIME_PASSES, act: async () => true },
  { name: SETTLING, act: settle },
  { name: POISON },
  { name: SLOW_HEADS },
  { name: LONE_LOSS },
  { name: EACH_ENTRY },
  { name: RELAY_NAMES },
  { name: OWN_COPIES },
];
