/** What producers do. */

import { msToWireTime } from '../../../src/protocol/grpc-v2/time.ts';
import { MESSAGE_TYPES } from '../../../src/protocol/message/message-types.ts';
import { REQUEST_CODE as REQUEST } from '../../../src/protocol/remoting/codes.ts';
import type { CodecName } from '../clients/bodies.ts';
import { type ClassicMessage, newMessage } from '../clients/classic-message.ts';
import type { ClassicProducer, Receipt, SendOptions } from '../clients/classic-producer.ts';
import { ADDED_DELAYS_MS as DELAYS_MS, FIRST_ADDED_LEVEL } from '../clients/delay-levels.ts';
import { LITE_TOPICS } from '../clients/grpc-consuming.ts';
import { OK, resource } from '../clients/grpc-wire.ts';
import type { Program } from '../clients/program.ts';
import { decide } from '../clients/transactions.ts';
import { isRecallUndone } from '../model/copies.ts';
import type { Contents, Send } from '../model/facts.ts';
import { asFault, failOver } from './faults.ts';
import type { Feature, Stage } from './feature.ts';

/** Up to beyond the first check of a transaction. */
const PAUSES_MS = [0, 0, 20, 1_000, 4_000, 9_000];
const BURST_COUNT = 6;
const PIPELINED_COUNT = 6;
/** Some reach a node in one turn, and some while the one before is on its way or waits for a leader. */
const PIPELINED_PAUSES_MS = [0, 0, 1, 30, 300];

export function newContents({ ledger, random }: Stage, at = 0): Contents {
  const token = `m${ledger.sends.length + at}`;
  return { token, tag: random.pick(['a', 'b', 'c']), amount: random.below(100) };
}

/** A small world would spend most of its time waiting for the long ones. */
function delaysMsOf({ isSmall }: Stage): readonly number[] {
  return isSmall ? DELAYS_MS.slice(0, 2) : DELAYS_MS;
}

export function mayLoseAnswer(stage: Stage, program: Program): void {
  if (!stage.has('lost answers') || !stage.random.chance(1, 8)) return;
  program.mishap = stage.random.pick(['cut', 'freeze'] as const);
}

function classic(stage: Stage, codec: CodecName = 'none') {
  const producer = stage.random.pick(stage.classicProducers);
  return {
    producer,
    message: newMessage(stage.random.pick(stage.topics), newContents(stage), codec),
  };
}

/** A small message, one with a key outside ASCII, a large one, or a batch. */
function messagesOfAnyForm(stage: Stage, topic: string): readonly ClassicMessage[] {
  const form = stage.random.pick(['small', 'small', 'key', 'key', 'batch', 'batch', 'large']);
  // The segments of real replicas are smaller than a large message.
  const isLarge = form === 'large' && stage.cluster.options.replicas === null;
  const message = newMessage(topic, newContents(stage), isLarge ? form : 'none');
  if (form === 'key') message.properties.set('KEYS', '订单');
  return form === 'batch' ? [message, newMessage(topic, newContents(stage, 1), 'none')] : [message];
}

/** An application that gets an exception sends the same object once more, a while later. */
export async function insist(
  stage: Stage,
  producer: ClassicProducer,
  messages: readonly ClassicMessage[],
  options: SendOptions = {},
): Promise<Receipt> {
  const { program } = producer.wire;
  mayLoseAnswer(stage, program);
  const first = await producer.send(messages, options);
  if (first.answer !== null) return first;
  if (options.isTransaction === true) decide(program, first.sends[0]!, 'rollback');
  await program.sleep(stage.random.pick(PAUSES_MS));
  const second = await producer.send(messages, options);
  if (second.answer !== null) stage.saw('sent again after a failure');
  return second;
}

/** Afterwards nobody can prove that its last answers have arrived. */
async function mayRestartLeader(stage: Stage): Promise<void> {
  if (!stage.has('leader killed') || stage.isCalm || !stage.random.chance(1, 4)) return;
  await asFault(stage, () => failOver(stage, stage.cluster.pick(), true, 1));
}

async function sendClassic(
  stage: Stage,
  codec: CodecName,
  properties: object = {},
  options: SendOptions = {},
) {
  const { producer, message } = classic(stage, codec);
  for (const [name, value] of Object.entries(properties))
    message.properties.set(name, String(value));
  return { producer, ...(await insist(stage, producer, [message], options)) };
}

export async function sendGrpc(
  stage: Stage,
  system: object,
  prepare?: (send: Send) => void,
  count = 1,
  chosenTopic?: string,
) {
  const { ledger, random } = stage;
  const [producer, topic] = [
    random.pick(stage.grpcProducers),
    chosenTopic ?? random.pick(stage.topics),
  ];
  // A fixed topic refuses priorities and lite topics.
  const needsSpread = 'priority' in system || 'liteTopic' in system;
  const isFixed = ledger.fixingOf(topic, ledger.nowMs(), ledger.nowMs()) !== undefined;
  const taken = needsSpread && isFixed ? stage.topics.at(-1)! : topic;
  const sends = Array.from({ length: count }, () =>
    ledger.begin(taken, newContents(stage), 'liteTopic' in system),
  );
  const name = 'messageGroup' in system ? String(system.messageGroup) : null;
  if (name !== null) for (const send of sends) send.key = { name, by: 'messageGroup' };
  if (prepare !== undefined) sends.forEach(prepare);
  mayLoseAnswer(stage, producer.wire.program);
  const entry = await producer.send(sends, system, random.chance(1, 5) ? 'gzip' : 'none');
  if (needsSpread) for (const send of sends) stage.onlooker.sentForSpread(send);
  return { producer, send: sends[0]!, entry };
}

/** A backlog: several messages at once. */
export async function sendBurst(stage: Stage): Promise<void> {
  await sendGrpc(stage, {}, undefined, stage.isSmall ? 2 : BURST_COUNT);
}

function grpcKind(
  name: string,
  perMinute: number,
  systemOf: (stage: Stage) => object,
  count = 1,
): Feature {
  const act = async (stage: Stage) =>
    (await sendGrpc(stage, systemOf(stage), undefined, count)).entry !== null;
  return { name, perMinute, act };
}

/** @param ask resolves to whether the broker said OK */
async function mayRecall(
  stage: Stage,
  send: Send,
  mark: string,
  ask: () => Promise<boolean>,
): Promise<void> {
  if (!stage.random.chance(1, 3)) return;
  // Around the moment at which it falls due, or at once.
  const dueInMs = (send.dueMs ?? 0) - stage.ledger.nowMs();
  await stage.meanwhile(stage.random.pick([0, dueInMs - stage.random.below(250)]));
  send.recall = 'asked';
  const isDone = await ask();
  // An earlier try may have been stored as another message, of which the application has no handle.
  if (isDone && send.firstTryMs === send.lastTryMs && !isRecallUndone(send)) send.recall = 'done';
  stage.ledger.tell(send, `it is recalled: ${isDone}`);
  if (isDone) stage.saw(mark);
}

/** The local transaction runs only after an OK, and its producer may forget to say how it ended. */
export async function transact(
  stage: Stage,
  program: Program,
  send: Send,
  end: (outcome: 'commit' | 'rollback') => unknown,
) {
  if (send.okMs === null) {
    decide(program, send, 'rollback');
    return false;
  }
  await stage.meanwhile(stage.random.pick(PAUSES_MS));
  const outcome = stage.random.chance(3, 4) ? 'commit' : 'rollback';
  decide(program, send, outcome);
  if (stage.random.chance(2, 3)) await end(outcome);
  return true;
}

export const SENDS: readonly Feature[] = [
  {
    name: 'classic sends',
    perMinute: 12,
    marks: ['request sendDrafts', 'classic retry', 'sent again after a failure'],
    act: async (stage) => (await sendClassic(stage, 'none')).answer !== null,
  },
  ...(['zlib', 'lz4', 'zstd'] as const).map((codec) => ({
    name: `${codec} bodies`,
    perMinute: 1,
    act: async (stage: Stage) => (await sendClassic(stage, codec)).answer !== null,
  })),
  {
    name: 'classic batches',
    perMinute: 2,
    act: async (stage) => {
      const { producer, message } = classic(stage);
      const more = [1, 2].map((at) => newMessage(message.topic, newContents(stage, at), 'none'));
      return (await insist(stage, producer, [message, ...more])).answer !== null;
    },
  },
  {
    name: 'pipelined sends',
    perMinute: 1,
    act: async (stage) => {
      const { ledger, random } = stage;
      const [producer, topic] = [random.pick(stage.classicProducers), random.pick(stage.topics)];
      const queue = random.pick(producer.wire.routes.queuesToWrite(topic));
      // An object that was stored through any node comes again among them.
      const object = newMessage(topic, newContents(stage), 'none');
      const isStored = random.chance(1, 2) && (await producer.send([object])).answer !== null;
      const again = isStored ? object : null;
      const sending: Promise<Receipt>[] = [];
      let link: unknown = null;
      for (let count = 0, before: Send | undefined; count < PIPELINED_COUNT; count++) {
        const at = ledger.sends.length;
        const isAgain = again !== null && count === 1;
        sending.push(producer.send(isAgain ? [again] : messagesOfAnyForm(stage, topic), { queue }));
        if (before !== undefined) ledger.sends[at]!.pipelinedAfter = before;
        before = ledger.sends.at(-1);
        link = producer.wire.linkToMaster(queue.brokerName);
        const pauseMs = random.pick(PIPELINED_PAUSES_MS);
        if (pauseMs > 0) await producer.wire.program.sleep(pauseMs);
        // The next one may go to another node.
        if (producer.wire.linkToMaster(queue.brokerName) !== link) before = undefined;
      }
      return (await Promise.all(sending)).every(({ answer }) => answer !== null);
    },
  },
  {
    name: 'one object to each queue',
    perMinute: 1,
    act: async (stage) => {
      const { producer, message } = classic(stage);
      const queues = producer.wire.routes
        .queues(message.topic, 'write')
        .filter(({ brokerName }) => !brokerName.endsWith('-relay'));
      for (const queue of queues) {
        if ((await insist(stage, producer, [message], { queue })).answer === null) return false;
      }
      return queues.length > 1;
    },
  },
  {
    name: 'one object again',
    perMinute: 1,
    act: async (stage) => {
      const { producer, message } = classic(stage);
      const queue = producer.wire.routes.queuesToWrite(message.topic)[0]!;
      const options = stage.random.pick([{}, { queue }]);
      for (let count = 0; count < 3; count++) {
        if ((await insist(stage, producer, [message], options)).answer === null) return false;
        if (count === 0) await mayRestartLeader(stage);
        await stage.timeline.sleep(stage.random.pick(PAUSES_MS));
      }
      return true;
    },
  },
  {
    name: 'classic delays',
    perMinute: 4,
    marks: ['classic recall'],
    act: async (stage) => {
      const level = FIRST_ADDED_LEVEL + stage.random.below(delaysMsOf(stage).length);
      const delayMs = DELAYS_MS[level - FIRST_ADDED_LEVEL]!;
      const deliverAt = { TIMER_DELIVER_MS: stage.timeline.wallMs() + delayMs };
      const delay = stage.random.pick([{ DELAY: level }, { TIMER_DELAY_MS: delayMs }, deliverAt]);
      const { answer, brokerName, producer, sends } = await sendClassic(stage, 'none', delay, {
        delayMs,
      });
      const recallHandle = answer?.fields.get('recallHandle');
      if (recallHandle === undefined) return false;
      const fields = { topic: sends[0]!.topic, recallHandle };
      const ask = async () =>
        (
          await producer.wire.ask(REQUEST.recallMessage, fields, {
            to: producer.wire.routes.master(brokerName),
          })
        )?.code === 0;
      await mayRecall(stage, sends[0]!, 'classic recall', ask);
      return true;
    },
  },
  {
    name: 'classic transactions',
    perMinute: 6,
    marks: ['classic check commit', 'classic check rollback'],
    act: async (stage) => {
      const { producer, message } = classic(stage);
      message.properties.set('TRAN_MSG', 'true').set('PGROUP', producer.group);
      const { answer, brokerName, sends } = await insist(stage, producer, [message], {
        isTransaction: true,
      });
      const transactionId = answer?.fields.get('transactionId') ?? '';
      return transact(stage, producer.wire.program, sends[0]!, (outcome) => {
        const to = producer.wire.routes.master(brokerName);
        if (answer !== null && sends[0]!.amount % 2 === 0)
          producer.endByOffsets(answer, outcome, to);
        else producer.endTransaction(message.topic, transactionId, outcome, to);
      });
    },
  },
  { ...grpcKind('grpc sends', 8, () => ({})), marks: ['grpc retry'] },
  grpcKind('grpc batches', 1, () => ({}), 3),
  grpcKind('message groups', 6, ({ random }) => ({
    messageType: MESSAGE_TYPES.fifo,
    messageGroup: random.pick(['alice', 'bob']),
  })),
  grpcKind('priorities', 2, ({ random }) => ({
    messageType: MESSAGE_TYPES.priority,
    priority: 1 + random.below(2),
  })),
  grpcKind('lite topics', 6, ({ random }) => ({
    messageType: MESSAGE_TYPES.lite,
    liteTopic: random.pick(LITE_TOPICS),
  })),
  {
    name: 'grpc delays',
    perMinute: 3,
    marks: ['grpc recall'],
    act: async (stage) => {
      const delayMs = stage.random.pick(delaysMsOf(stage));
      const deliveryTimestamp = msToWireTime(stage.timeline.wallMs() + delayMs);
      const system = { messageType: MESSAGE_TYPES.delay, deliveryTimestamp };
      const { entry, producer, send } = await sendGrpc(stage, system, (each) => {
        each.dueMs = each.firstTryMs + delayMs;
      });
      if (entry === null) return false;
      const request = { topic: resource(send.topic), recallHandle: entry.recallHandle };
      const ask = async () =>
        (await producer.wire.call('recallMessage', request, producer.wire.next(send.topic, 'read')))
          ?.status.code === OK;
      await mayRecall(stage, send, 'grpc recall', ask);
      return true;
    },
  },
  {
    name: 'grpc transactions',
    perMinute: 3,
    marks: ['grpc check commit', 'grpc check rollback'],
    act: async (stage) => {
      const system = { messageType: MESSAGE_TYPES.transaction };
      const { entry, producer, send } = await sendGrpc(stage, system, (each) => {
        each.transaction = { outcome: 'open', atMs: each.firstTryMs };
      });
      return transact(stage, producer.wire.program, send, (outcome) =>
        producer.endTransaction(send.topic, entry?.transactionId ?? '', outcome),
      );
    },
  },
];
