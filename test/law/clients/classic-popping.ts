/** A classic push consumer in POP mode. */
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../../src/protocol/remoting/codes.ts';
import { type Member, notePoll } from './application.ts';
import { ClassicListener, type Received } from './classic-listener.ts';
import { recordsIn } from './classic-message.ts';

const INVISIBLE_MS = 10_000;
const POLL_MS = 15_000;
const RETRY_MS = 2_000;
const FAILURE_PAUSE_MS = 3_000;
/** Among the words of `POP_CK`. */
const BROKER_NAME_AT = 5;

export function startPopping(member: Member, order: boolean): void {
  const { program, reader } = member;
  const listener = new ClassicListener(member, 'CONSUME_POP');
  for (const topic of reader.topics) {
    const brokerNames = async () => listener.wire.routes.brokerNames(topic);
    program.forEach(brokerNames, (brokerName) => pop(listener, topic, brokerName, order));
  }
}

async function pop(listener: ClassicListener, topic: string, brokerName: string, order: boolean) {
  const { member, wire } = listener;
  const { filter, program, reader } = member;
  const fields = {
    consumerGroup: reader.group,
    topic,
    queueId: -1,
    maxMsgNums: 32,
    order,
    initMode: 0,
    invisibleTime: INVISIBLE_MS,
    pollTime: POLL_MS,
    exp: filter.expression,
    expType: filter.type,
  };
  const askedMs = program.nowMs;
  const answer = await wire.ask(REQUEST.popMessage, fields, {
    to: wire.routes.master(brokerName),
    timeoutMs: POLL_MS + 10_000,
  });
  if (answer?.code !== CODE.success && answer?.code !== CODE.popNotFound) {
    return program.sleep(FAILURE_PAUSE_MS);
  }
  notePoll(member, topic, askedMs);
  for (const received of listener.receive(recordsIn(answer.body), brokerName, askedMs)) {
    program.world.spawn(() => settle(listener, received));
  }
}

/** Neither request is repeated: the message comes again when its time is over. */
async function settle(listener: ClassicListener, received: Received): Promise<void> {
  const { program, reader } = listener.member;
  const { topic, queueId, properties } = received.record;
  // The client takes the offset from the handle, not from the record.
  const offset = properties.get('POP_CK')?.split(' ')[7] ?? '';
  const extraInfo = properties.get('POP_CK') ?? '';
  const fields = { consumerGroup: reader.group, topic, queueId, offset, extraInfo };
  const isConsumed = await listener.consume(received);
  const to = listener.wire.routes.master(extraInfo.split(' ')[BROKER_NAME_AT] ?? '');
  if (isConsumed) {
    const askedMs = program.nowMs;
    const answer = await listener.wire.ask(REQUEST.ackMessage, fields, { to });
    if (answer?.code === CODE.success)
      program.world.ledger.acknowledged(received.delivery, askedMs);
  } else {
    await listener.wire.ask(
      REQUEST.changeInvisibleTime,
      { ...fields, invisibleTime: RETRY_MS },
      { to },
    );
  }
}
