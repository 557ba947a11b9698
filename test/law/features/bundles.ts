/** Producers of bundles, over both protocols: plain, in a transaction, or as the results of a handler that runs several times. */
import { MESSAGE_TYPES } from '../../../src/protocol/message/message-types.ts';
import { Prng } from '../../prng.ts';
import { PART_MEMBERS } from '../clients/bundle-bodies.ts';
import { newMessage } from '../clients/classic-message.ts';
import { GrpcProducer } from '../clients/grpc-producer.ts';
import { Program } from '../clients/program.ts';
import { KEYED_BUNDLES, OWN_BUNDLES, SHARED_BUNDLES } from '../model/bundles.ts';
import type { Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import type { Feature, Stage } from './feature.ts';
import { mayLoseAnswer, newContents, transact } from './sends.ts';

/** Longer than a run. */
const PERIOD_MS = 3_600_000;
const DELAY_MS = 4_000;
/** Between two runs of a handler. With 0, they run at the same moment. */
const RERUN_MS = [0, 0, 5, 300, 4_000];
const PRODUCERS = new WeakMap<Ledger, GrpcProducer>();

export const BUNDLES: Feature = {
  name: 'bundles',
  perMinute: 6,
  marks: ['bundle stored', 'bundle in a transaction'],
  act: async (stage) => {
    const { random } = stage;
    if (stage.has(BUNDLE_KEYS.name) && random.chance(1, 2)) return runHandlers(stage);
    const isTransaction = random.chance(1, 3);
    const topic = isTransaction || random.chance(1, 2) ? OWN_BUNDLES : SHARED_BUNDLES;
    return (await send(stage, topic, { isTransaction })).okMs !== null;
  },
};

/** The period holds the whole log and delays retirements, so only some runs have it. */
export const BUNDLE_KEYS: Feature = { name: 'keys on bundles', marks: ['bundle in conflict'] };

/** The features that a seed adds to those that it has drawn. */
export function bundleFeaturesOf(seed: number, odds: number): readonly string[] {
  const random = new Prng(seed, BUNDLES.name);
  if (!random.chance(1, odds)) return [];
  return random.chance(1, 3) ? [BUNDLES.name, BUNDLE_KEYS.name] : [BUNDLES.name];
}

export async function prepareBundles(stage: Stage): Promise<void> {
  const topics = [
    SHARED_BUNDLES,
    OWN_BUNDLES,
    ...(stage.has(BUNDLE_KEYS.name) ? [KEYED_BUNDLES] : []),
  ];
  for (const topic of topics.slice(1)) await createBundleTopic(stage, topic);
  PRODUCERS.set(stage.ledger, new GrpcProducer(new Program(stage, '10.2.0.7'), topics));
  // A short period lets a waiting retirement end.
  if (stage.has(BUNDLE_KEYS.name)) stage.afterFaults.push(() => endPeriod(stage));
}

export async function createBundleTopic({ operator }: Stage, topic: string, periodMs = PERIOD_MS) {
  const period = topic === KEYED_BUNDLES && { onceMs: periodMs };
  await operator.ask({ kind: 'topicChange', topic, messageTypes: [], mayCreate: true, ...period });
}

async function endPeriod(stage: Stage): Promise<void> {
  if (stage.mover.running.size > 0) await createBundleTopic(stage, KEYED_BUNDLES, 1_000);
}

/** Each run computes other results. */
async function runHandlers(stage: Stage): Promise<boolean> {
  const { ledger, random } = stage;
  const onceKey = `input-${ledger.sends.length}`;
  const runs = [send(stage, KEYED_BUNDLES, { onceKey })];
  for (let left = 1 + random.below(2); left > 0; left--) {
    await stage.meanwhile(random.pick(RERUN_MS));
    runs.push(send(stage, KEYED_BUNDLES, { onceKey }));
  }
  const bundles = await Promise.all(runs);
  if (bundles.some(({ failures }) => failures.some(({ why }) => why.includes('ONCE_CONFLICT'))))
    stage.saw('bundle in conflict');
  return bundles.some(({ okMs }) => okMs !== null);
}

async function send(
  stage: Stage,
  topic: string,
  {
    isTransaction = false,
    onceKey,
  }: { readonly isTransaction?: boolean; readonly onceKey?: string },
): Promise<Send> {
  const { ledger, random } = stage;
  const bundle = ledger.begin(topic, newContents(stage));
  if (onceKey !== undefined) bundle.onceKey = onceKey;
  if (isTransaction) bundle.transaction = { outcome: 'open', atMs: bundle.firstTryMs };
  bundle.parts = Array.from({ length: 2 + random.below(2) }, () => partOf(stage, bundle));
  const end = await (random.chance(1, 2) ? sendGrpc : sendClassic)(stage, bundle);
  if (bundle.okMs !== null) stage.saw(isTransaction ? 'bundle in a transaction' : 'bundle stored');
  if (isTransaction) await transact(stage, end.program, bundle, end.decide);
  return bundle;
}

function partOf(stage: Stage, bundle: Send): Send {
  const { ledger, random, timeline } = stage;
  const part = ledger.beginPart(bundle, random.pick(stage.topics), newContents(stage));
  const kind = random.pick(['plain', 'plain', 'ordered', 'ordered', 'delayed']);
  if (kind === 'delayed') {
    part.dueMs = ledger.nowMs() + DELAY_MS;
    PART_MEMBERS.set(part, { deliverAt: new Date(timeline.wallMs() + DELAY_MS).toISOString() });
  } else if (kind === 'ordered') {
    const name = random.pick(['alice', 'bob']);
    PART_MEMBERS.set(part, { messageGroup: name });
    // The OK of a half message says nothing about its place.
    if (bundle.transaction === null) part.key = { name, by: 'messageGroup' };
  }
  return part;
}

async function sendGrpc(stage: Stage, bundle: Send) {
  const producer = PRODUCERS.get(stage.ledger)!;
  const { program } = producer.wire;
  const system = bundle.transaction === null ? {} : { messageType: MESSAGE_TYPES.transaction };
  mayLoseAnswer(stage, program);
  const entry = await producer.send([bundle], system, stage.random.pick(['none', 'gzip'] as const));
  const decide = (outcome: 'commit' | 'rollback') =>
    producer.endTransaction(bundle.topic, entry?.transactionId ?? '', outcome);
  return { program, decide };
}

async function sendClassic(stage: Stage, bundle: Send) {
  const producer = stage.random.pick(stage.classicProducers);
  const { program, routes } = producer.wire;
  const message = newMessage(bundle.topic, bundle, stage.random.pick(['none', 'zlib'] as const));
  if (bundle.onceKey !== undefined) message.properties.set('ONCE_KEY', bundle.onceKey);
  if (bundle.transaction !== null)
    message.properties.set('TRAN_MSG', 'true').set('PGROUP', producer.group);
  mayLoseAnswer(stage, program);
  const { answer, brokerName } = await producer.send([message], { bundle });
  const transactionId = answer?.fields.get('transactionId') ?? '';
  const decide = (outcome: 'commit' | 'rollback') =>
    producer.endTransaction(bundle.topic, transactionId, outcome, routes.master(brokerName));
  return { program, decide };
}
