/** Two nodes with a classic port in front of one leader, and sends as the Java client makes them. */
import { equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { NodeId, QueueOffset } from '../../src/base/units.ts';
import type { AnswerTo, BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { startRemotingEndpoint } from '../../src/broker/front/classic/endpoint.ts';
import { SentReceipts } from '../../src/broker/front/sessions/sent-receipts.ts';
import { readMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import { formatProperties } from '../../src/protocol/message/message-properties.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { type ManualClock, settled } from '../memory/manual-clock.ts';
import { TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassic } from './classic-client.ts';

export const QUEUE_IDS = [0, 1, 2, 3];
const HALF = 4;

export type Properties = Readonly<Record<string, string>>;

export async function openTwoNodes(
  t: TestContext,
  options: Parameters<typeof openClassic>[1] = {},
) {
  const living = new Map<NodeId, SentReceipts>();
  /** They answer nothing, not even that they are gone. */
  const silent = new Set<NodeId>();
  const roundTripsMs = new Map<NodeId, number>();
  const pause = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
  const ask = async <R extends BrokerRequest>(node: NodeId, request: R) => {
    if (request.kind !== 'receiptHeard') throw new Error(`${request.kind} is not expected`);
    if (silent.has(node)) await pause(1_000);
    else if (roundTripsMs.has(node)) await pause(roundTripsMs.get(node)!);
    const answer = silent.has(node) ? null : await living.get(node)?.answer(request);
    return (answer ?? null) as AnswerTo<R> | null;
  };
  const frontNodes = { ask, others: () => [...living.keys()] };
  const fixture = await openClassic(t, { ...options, frontNodes });
  const { replica } = fixture;
  const clock: ManualClock = fixture.clock;
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: QUEUE_IDS.length }, 'topicPut');
  const openNode = async (id: NodeId) => {
    const others = () => [...living.keys()].filter((node) => node !== id);
    const told = new SentReceipts({ ask, others }, clock);
    living.set(id, told);
    const port = await startRemotingEndpoint({ ...fixture.portOptions, told, bootId: id });
    t.after(() => port.close());
    const portNumber = Number(port.address.split(':')[1]);
    const connect = () => fixture.connect(portNumber);
    const [die, fallSilent] = [() => living.delete(id), () => silent.add(id)];
    const answerIn = (ms: number) => {
      silent.delete(id);
      roundTripsMs.set(id, ms);
    };
    return { answerIn, connect, client: await connect(), die, fallSilent, portNumber, told };
  };
  const fieldsOf = (queueId: number, properties: Properties) => {
    const f = properties['TRAN_MSG'] === 'true' ? HALF : 0;
    const i = formatProperties(new Map(Object.entries({ UNIQ_KEY: 'm', ...properties })));
    return { a: 'producers', b: TOPIC, e: queueId, f, g: clock.wallMs(), i };
  };
  const accepted = (answer: Frame): Frame => {
    equal(answer.code, RESPONSE_CODE.success, answer.remark ?? '');
    return answer;
  };
  /** Runs `meanwhile` while the send waits for its commit. */
  const sendSlowly = async (
    client: ClassicClient,
    meanwhile: () => Promise<void>,
    properties: Properties = {},
  ) => {
    replica.commitMode = 'held';
    const answer = client.request(REQUEST_CODE.sendMessageV2, fieldsOf(0, properties), 'pay');
    while (replica.openCount === 0) await settled();
    await meanwhile();
    replica.commitMode = 'auto';
    replica.commitOpen();
    await settled();
    return answer;
  };
  return {
    ...fixture,
    sendSlowly,
    /** The message is stored, and its client gets an error. */
    sendTimingOut: async (client: ClassicClient, properties: Properties = {}) => {
      const answer = await sendSlowly(client, () => clock.advanceSettling(3_000), properties);
      equal(answer?.code, RESPONSE_CODE.serviceNotAvailable);
    },
    a: await openNode(NodeId('a')),
    b: await openNode(NodeId('b')),
    fieldsOf,
    send: async (client: ClassicClient, queueId = 0, properties: Properties = {}) =>
      accepted(await client.ask(REQUEST_CODE.sendMessageV2, fieldsOf(queueId, properties), 'pay')),
    /** The body of each message is its id. */
    sendBatch: async (client: ClassicClient, ids: readonly string[], bodies = ids) => {
      const body = Buffer.concat(ids.map((id, at) => batchedOf(id, bodies[at] ?? '')));
      return accepted(await client.ask(REQUEST_CODE.sendBatchMessage, fieldsOf(0, {}), body));
    },
    decide: async (client: ClassicClient, half: Frame, decision: 'commit' | 'rollback') => {
      const transactionId = half.fields.get('transactionId') ?? '';
      const commitOrRollback = decision === 'commit' ? 8 : 12;
      const fields = { producerGroup: 'producers', transactionId, commitOrRollback };
      return accepted(await client.ask(REQUEST_CODE.endTransaction, fields));
    },
    counts: () => QUEUE_IDS.map((queueId) => replica.state.queueRange(TOPIC, queueId).next),
    bodiesOf: async (queueId: number) => {
      const bodies: string[] = [];
      for (let at = 0; at < replica.state.queueRange(TOPIC, queueId).next; at++) {
        const unit = replica.state.queueUnit(TOPIC, queueId, QueueOffset(at));
        const message = unit && (await readMessageAt(replica.log, unit.physicalOffset));
        bodies.push(Buffer.from(message?.body ?? []).toString());
      }
      return bodies;
    },
  };
}

/** Size, magic, checksum, flag, body and properties. */
export function batchedOf(id: string, body: string): Buffer {
  const properties = Buffer.from(`UNIQ_KEY\x01${id}\x02`);
  const record = Buffer.alloc(22 + body.length + properties.length);
  record.writeUInt32BE(record.length, 0);
  record.writeUInt32BE(body.length, 16);
  record.write(body, 20);
  record.writeUInt16BE(properties.length, 20 + body.length);
  properties.copy(record, 22 + body.length);
  return record;
}
