/** Turns messages for a queue that another broker group owns into outbound holds, which holds/outbox.ts passes on. */
import { viewOf } from '../../../../base/bytes.ts';
import { QueueOffset } from '../../../../base/units.ts';
import {
  encodeMessageRecord,
  placeHeldRecord,
  type StoredMessage,
  SYS_FLAG,
  SYS_FLAG_AT,
} from '../../../../protocol/message/message-record.ts';
import type { QueuePlace } from '../../../../protocol/message-contents.ts';
import { ANY_QUEUE } from '../../../../protocol/message-draft.ts';
import type { Addressee } from '../../../../store/state/features/holds/outbound.ts';
import { commandRecord, type EncodedRecord } from './proposer.ts';

interface Records {
  readonly commands: readonly EncodedRecord[];
  readonly sizeBytes: number;
}

interface Job extends Records {
  readonly messages: readonly (((place: QueuePlace) => StoredMessage) | Uint8Array)[];
}

/** In the result, the job's own commands precede the holds. */
export function outboundJobOf(job: Job, topic: string, to: Addressee, nowMs: number): Records {
  // A record must name a queue that exists.
  const queueId = to.queueId === ANY_QUEUE ? 0 : to.queueId;
  const place = { queueId, queueOffset: QueueOffset(0), storeTimestampMs: nowMs };
  const holds = job.messages.flatMap((message): readonly EncodedRecord[] => {
    const bytes =
      message instanceof Uint8Array ? new Uint8Array(message) : encodeMessageRecord(message(place));
    const view = viewOf(bytes);
    placeHeldRecord(view, 0, place);
    view.setInt32(SYS_FLAG_AT, view.getInt32(SYS_FLAG_AT) | SYS_FLAG.held);
    const hold = commandRecord({ kind: 'holdOutbound', topic, ...to, sizeBytes: bytes.length });
    return [hold, { kind: 'message', bytes }];
  });
  const commands = [...job.commands, ...holds];
  return { commands, sizeBytes: commands.reduce((sum, { bytes }) => sum + bytes.length, 0) };
}
