/** The client for applications over nodes in memory. Their clients' port passes each call on as a gateway would. */
import assert from 'node:assert/strict';
import { status as GRPC } from '@grpc/grpc-js';
import { Term } from '../../src/base/units.ts';
import { messageFilterOf } from '../../src/broker/front/grpc/consume/receiving.ts';
import { toWireMessage } from '../../src/broker/front/grpc/delivery.ts';
import { toOutgoingMessage } from '../../src/broker/front/grpc/incoming-message.ts';
import { withReason } from '../../src/broker/front/grpc/own-client.ts';
import { CODE, OK, statusOf } from '../../src/broker/front/grpc/status-codes.ts';
import { type BrokerCallClient, BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import { type ClientTarget, MessagingClient } from '../../src/client/messaging/messaging-client.ts';
import type { Channel } from '../../src/client/messaging/node-channel.ts';
import type { NodeDirectory } from '../../src/client/node-directory.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { AnswerTo, BrokerRequest } from '../../src/protocol/broker-api.ts';
import { errorOfFailure } from '../../src/protocol/broker-error.ts';
import { wireTimeToMs } from '../../src/protocol/grpc-v2/time.ts';
import type * as wire from '../../src/protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../src/protocol/schema.ts';

const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
const SOFTWARE = { language: '', version: '', grpcLibrary: '', isEncrypted: false };
const CALLER = { clientId: 'cli@test', namespace: '', peer: '127.0.0.1:1', software: SOFTWARE };

export interface MemoryNodes {
  readonly directory: NodeDirectory;
  readonly connect: (raftAddress: string) => BrokerCallClient;
  readonly clock: Clock;
}

export function memoryMessaging(
  nodes: MemoryNodes,
  newId: () => string,
  target: ClientTarget,
): MessagingClient {
  const openChannel = (address: string) => channelTo(new MemoryPort(nodes, address));
  const { clientId } = CALLER;
  const ports = { clock: nodes.clock, warn: assert.fail, onUnheard: assert.fail };
  // A broker without a gateway names no nodes in its route.
  const seeds = target.seeds.length > 0 ? target.seeds : ['n1:grpc'];
  return new MessagingClient({ ...target, seeds, ...ports, clientId, newId, openChannel });
}

/** Requests and answers pass through their bytes. */
function channelTo(port: MemoryPort): Channel {
  const collect = async (name: string, request: object): Promise<readonly object[]> => {
    const method = METHODS[name]!;
    const bytes = Buffer.isBuffer(request) ? request : method.requestSerialize(request);
    const serve: (request: object) => Promise<readonly object[]> = Reflect.get(port, name);
    const elements = await serve
      .call(port, method.requestDeserialize(bytes))
      .catch((error) => [{ status: refusalOf(error) }]);
    return elements.map((element) => method.responseDeserialize(method.responseSerialize(element)));
  };
  return {
    collect,
    call: async (name: string, request: object) => (await collect(name, request))[0],
    converse: () => assert.fail('there are no streams in memory'),
    close: () => {},
  } as Channel;
}

function refusalOf(error: unknown): wire.Status {
  if (error instanceof BrokerCallFailure)
    throw Object.assign(new Error(error.message), { code: GRPC.UNAVAILABLE });
  const status = statusOf(error);
  if (status === null) throw error;
  return withReason(status, error);
}

class MemoryPort {
  readonly #nodes: MemoryNodes;
  readonly #address: string;

  constructor(nodes: MemoryNodes, address: string) {
    this.#nodes = nodes;
    this.#address = address;
  }

  async heartbeat() {
    return [{ status: OK }];
  }

  async queryRoute({ topic }: wire.QueryRouteRequest) {
    const brokerGroups = (await this.#nodes.directory.holdersOf(topic!.name)).map((group) => ({
      name: group.group,
      nodes: group.nodes.map(({ nodeId, grpc }) => ({ name: nodeId, address: grpc })),
      leader: group.master,
      takesSends: true,
    }));
    return [{ status: OK, messageQueues: [{ topic }], brokerGroups, batchSizeMax: 32 }];
  }

  async sendMessage({ messages: given, parts = [] }: wire.SendMessageRequest) {
    const all = given.map((message) => toOutgoingMessage(message, CALLER, 0));
    const sending = (parts.length > 0 ? parts : [all.length]).map((length) => {
      const messages = all.splice(0, length);
      return this.#ask({ kind: 'send', messages }).then(
        ({ receipts }) =>
          receipts.map((each) => ({
            ...each,
            status: OK,
            offset: each.queueOffset,
            isDuplicate: each.duplicate,
          })),
        (error) => messages.map(() => ({ status: refusalOf(error) })),
      );
    });
    return [{ status: OK, entries: (await Promise.all(sending)).flat() }];
  }

  async receiveMessage(request: wire.ReceiveMessageRequest) {
    const topic = request.messageQueue!.topic!;
    const { messages } = await this.#ask({
      kind: 'receive',
      group: request.group!.name,
      topic: topic.name,
      filter: messageFilterOf(request.filterExpression),
      batchSize: request.batchSize,
      invisibleMs: wireTimeToMs(request.invisibleDuration!)!,
      waitMs: wireTimeToMs(request.longPollingTimeout!)!,
      autoRenew: false,
      clientId: CALLER.clientId,
      attemptId: request.attemptId!,
    });
    return [
      { status: OK },
      ...messages.map((each) => ({ message: toWireMessage(each, topic, '') })),
    ];
  }

  async ackMessage({ entries, group, topic }: wire.AckMessageRequest) {
    const handles = entries.map(({ receiptHandle }) => receiptHandle);
    const { outcomes } = await this.#ask({
      kind: 'ack',
      group: group!.name,
      topic: topic!.name,
      handles,
    });
    const expired = { code: CODE.invalidReceiptHandle, message: 'expired' };
    return [
      { status: OK, entries: outcomes.map((each) => ({ status: each === 'ok' ? OK : expired })) },
    ];
  }

  async #ask<R extends BrokerRequest>(request: R): Promise<AnswerTo<R>> {
    const call = {
      request,
      remainingMs: 3_000,
      hops: 0,
      leaderTerm: Term(0),
      retried: false,
      group: '',
    };
    const node = this.#nodes.connect(this.#address.replace(':grpc', ':raft'));
    const reply = await node.call(call, new AbortController().signal);
    if (reply.kind === 'failure') throw errorOfFailure(reply);
    assert(reply.kind === 'answer');
    return reply.response as AnswerTo<R>;
  }
}
