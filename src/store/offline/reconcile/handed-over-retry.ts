/**
 * In 0.4.0 and 0.5.0, a broker group could hand a retry over to another one and forget it. If a failover loses the
 * redelivery there, nothing brings the message again. So the retry is made anew from its original.
 */
import type { PhysicalOffset } from '../../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  encodePlacedRecord,
} from '../../../protocol/message/message-record.ts';
import { isOrderedType } from '../../../protocol/message-contents.ts';
import { retryTopicOf } from '../../../protocol/reserved-topics.ts';
import type { Command } from '../../state/features/commands.ts';
import type { RedeliverCommand } from '../../state/features/dead-letters/commands.ts';
import type { FoundMessage } from './record-roles.ts';

/** @returns null unless the command redelivers a surviving message for another broker group's retry */
export function handOverOf(command: Command, forkOffset: number): RedeliverCommand | null {
  if (command.kind !== 'redeliver' || command.deadLetterTopic !== '') return null;
  return command.physicalOffset < forkOffset ? command : null;
}

/** @param physicalOffset that of the command, which names the retry in the lost log */
export function retryOf(
  { attempts, group, topic }: RedeliverCommand,
  originalRecord: Uint8Array,
  physicalOffset: PhysicalOffset,
): { readonly found: FoundMessage; readonly record: Uint8Array } {
  const original = decodeMessageRecord(originalRecord);
  const { descent, messageType, retryTopic } = MESSAGE_PROPERTY;
  const properties = new Map(original.properties).set(retryTopic, topic);
  properties.delete(descent);
  if (isOrderedType(properties.get(messageType))) properties.delete(messageType);
  const place = { topic: retryTopicOf(group), queueId: 0, physicalOffset };
  const message = { ...original, ...place, properties, reconsumeTimes: attempts };
  const record = encodePlacedRecord(message);
  const queued = { role: 'sentBack', form: 'plain', holdId: null, dueMs: 0 } as const;
  return {
    record,
    found: { kind: 'message', at: 0, sizeBytes: record.length, message, ...queued },
  };
}
