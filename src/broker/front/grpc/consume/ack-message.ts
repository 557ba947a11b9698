/** AckMessage. Push consumers repeat it until they get OK or "invalid handle", so every outcome is one of the two. */
import { assert, unreachable } from '../../../../base/assert.ts';
import type { AckMessageRequest, Status } from '../../../../protocol/grpc-v2/types.ts';
import type { AckOutcome, AckRequest } from '../../../common/broker-api.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, overallStatus, StatusError } from '../status-codes.ts';
import type { UnaryResponse } from '../unary.ts';
import type { WriteMethod } from '../write-calls.ts';

export interface AckMessageResponse extends UnaryResponse {
  readonly entries: readonly {
    readonly messageId: string;
    readonly receiptHandle: string;
    readonly status: Status;
  }[];
}

export const ackMessage: WriteMethod<AckMessageRequest, AckRequest> = {
  kind: 'AckMessage',

  ask({ held }, { entries, group, topic }, { clientId, namespace }) {
    if (entries.length === 0) {
      throw new StatusError(CODE.badRequest, 'The request holds no receipt handle');
    }
    for (const { receiptHandle } of entries) held.settle(clientId, receiptHandle);
    return {
      kind: 'ack',
      group: storageName(group, namespace),
      topic: storageName(topic, namespace),
      handles: entries.map(({ receiptHandle }) => receiptHandle),
    };
  },

  answer({ clientDrain }, { entries }, { clientId }, { outcomes }): AckMessageResponse {
    assert(outcomes.length === entries.length, 'each handle has an outcome');
    clientDrain.settled(clientId, entries.length);
    const statuses = outcomes.map(statusOfOutcome);
    return {
      status: overallStatus(statuses),
      entries: entries.map(({ messageId, receiptHandle }, at) => ({
        messageId,
        receiptHandle,
        status: statuses[at]!, // as many as entries, asserted above
      })),
    };
  },
};

function statusOfOutcome(outcome: AckOutcome): Status {
  switch (outcome) {
    case 'ok':
      return OK;
    case 'staleHandle':
      return {
        code: CODE.invalidReceiptHandle,
        message: 'The delivery has expired or was undone, so the message is delivered again',
      };
    case 'invalidHandle':
      return {
        code: CODE.invalidReceiptHandle,
        message: 'The receipt handle names no delivery of this topic and consumer group',
      };
    default:
      return unreachable(outcome);
  }
}
