/**
 * What one record of a lost branch needs to know about others: the message that an acknowledgement or a decision names,
 * how a hold ended, and whether a message has equals. It is kept in a scratch database, so memory does not grow.
 */
import { createHash } from 'node:crypto';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  encodePlacedRecord,
  keysOf,
  messageIdOf,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import { binaryOf } from '../../state/kv/key-codec.ts';
import type { KvStore } from '../../state/kv/kv-store.ts';
import { type FoundMessage, RELEASING } from './record-roles.ts';

const PENDING_SIZE_BYTES_MAX = 1 << 20;

export interface MessageFacts {
  readonly messageId: string | null;
  readonly keys: readonly string[];
  readonly storedAtMs: number;
}

/** A message by its place in a queue, or by its hold. */
export type MessageName =
  | { readonly topic: string; readonly queueId: number; readonly queueOffset: number }
  | { readonly holdId: number };

/** `round` is the round of the search before the fork that found the message. A message without `facts` is still wanted. */
interface Known {
  readonly facts?: MessageFacts;
  readonly round?: number;
}

export function factsOf(message: StoredMessage): MessageFacts {
  const storedAtMs = message.storeTimestampMs;
  return { messageId: messageIdOf(message), keys: keysOf(message), storedAtMs };
}

export class BranchNotes {
  /** Names of messages before the fork that are not found yet. */
  wantedCount = 0;
  readonly #store: KvStore;
  readonly #pending = new Map<string, Uint8Array>();
  #pendingSizeBytes = 0;
  /** How often the branch has deleted each topic so far. A topic's offsets begin again each time. */
  readonly #deletions = new Map<string, number>();

  /** @param store empty */
  constructor(store: KvStore) {
    this.#store = store;
  }

  /** Call this before each pass, and before searching the entries before the fork. */
  rewind(): void {
    this.#deletions.clear();
  }

  topicDeleted(topic: string): void {
    this.#deletions.set(topic, (this.#deletions.get(topic) ?? 0) + 1);
  }

  add(found: FoundMessage): void {
    const key = this.#keyOf(nameOf(found));
    // A hold that was carried on keeps the time of its first record.
    if (this.#get(key) === null) this.#put(key, { facts: factsOf(found.message) });
    if (found.role !== 'sent' || this.#noteReturn(found)) return;
    for (const print of [printOf(found.message), tryPrintOf(found.message)])
      this.#put(print, this.#get(print) !== null);
  }

  /** @returns whether this is a held message of the branch that has come back from another broker group */
  #noteReturn({ form, holdId, message }: FoundMessage): boolean {
    const key = `w ${tryPrintOf(message)}`;
    if (form !== 'plain' && holdId !== null) {
      this.#put(key, holdId);
      return false;
    }
    const held = this.#get<number>(key);
    if (held === null || !RELEASING.includes(this.outcomeOf(held) ?? '')) return false;
    // Two equal messages from one attempt cannot be told apart.
    if (this.hasEqualsInTry(message)) return false;
    this.#put(`c ${held}`, true);
    return true;
  }

  /** Whether a later record stands for the held message. */
  hasReturned({ holdId }: FoundMessage): boolean {
    return holdId !== null && this.#get(`c ${holdId}`) !== null;
  }

  want(name: MessageName): void {
    const key = this.#keyOf(name);
    if (this.#get(key) !== null) return;
    this.#put(key, {});
    this.wantedCount++;
  }

  /** Keeps the whole record too. */
  wantRecord(place: MessageName & { readonly physicalOffset: number }): void {
    this.want(place);
    if (this.recordAt(place.physicalOffset) === null) this.#put(`r ${place.physicalOffset}`, '');
  }

  /** null: no directory has the message any more. */
  recordAt(physicalOffset: number): Uint8Array | null {
    const text = this.#get<string>(`r ${physicalOffset}`);
    return text ? Buffer.from(text, 'base64') : null;
  }

  /** Rounds go backwards through the log, and each reads forward. So the last match of the first round with a match counts. */
  offer(found: FoundMessage, round: number): void {
    const key = this.#keyOf(nameOf(found));
    const known = this.#get<Known>(key);
    if (known === null || (known.facts !== undefined && known.round !== round)) return;
    if (known.facts === undefined) this.wantedCount--;
    this.#put(key, { facts: factsOf(found.message), round });
    if (this.#get(`r ${found.message.physicalOffset}`) === '') this.keepRecord(found.message);
  }

  keepRecord(message: StoredMessage): void {
    this.#put(
      `r ${message.physicalOffset}`,
      Buffer.from(encodePlacedRecord(message)).toString('base64'),
    );
  }

  /** null: no directory has the message any more. */
  facts(name: MessageName): MessageFacts | null {
    return this.#get<Known>(this.#keyOf(name))?.facts ?? null;
  }

  /** Whether the message was stored after the fork. */
  isLost(name: MessageName): boolean {
    const known = this.#get<Known>(this.#keyOf(name));
    return known?.facts !== undefined && known.round === undefined;
  }

  holdEnded(holdId: number, outcome: string): void {
    if (this.outcomeOf(holdId) === null) this.#put(`o ${holdId}`, outcome);
  }

  outcomeOf(holdId: number): string | null {
    return this.#get<string>(`o ${holdId}`);
  }

  /** Notes that the lost entries change how the group pulls. Call this in the last pass, so that only earlier entries count. */
  placeChanged(group: string): void {
    this.#put(binaryOf(`g ${group}`), true);
  }

  hasUnkeptPlace(group: string): boolean {
    return this.#get<boolean>(binaryOf(`g ${group}`)) === true;
  }

  /** Notes that members begin to pull the topic. Call this in the first pass, so that later entries count too. */
  pullsBegan(group: string, topic: string): void {
    this.#put(binaryOf(`b ${group} ${topic}`), true);
  }

  havePullsBegun(group: string, topic: string): boolean {
    return this.#get<boolean>(binaryOf(`b ${group} ${topic}`)) === true;
  }

  hasEquals(message: StoredMessage): boolean {
    return this.#get<boolean>(printOf(message)) === true;
  }

  /** Whether an equal message came with the same try, as in one batch. */
  hasEqualsInTry(message: StoredMessage): boolean {
    return this.#get<boolean>(tryPrintOf(message)) === true;
  }

  /** Call this after each entry. */
  async settle(): Promise<void> {
    if (this.#pendingSizeBytes < PENDING_SIZE_BYTES_MAX) return;
    await this.#store.commit(this.#pending);
    this.#pending.clear();
    this.#pendingSizeBytes = 0;
  }

  #keyOf(name: MessageName): string {
    if ('holdId' in name) return `h ${name.holdId}`;
    const { topic, queueId, queueOffset } = name;
    return binaryOf(`q ${topic} ${this.#deletions.get(topic) ?? 0} ${queueId} ${queueOffset}`);
  }

  #get<Value>(key: string): Value | null {
    const bytes = this.#pending.get(key) ?? this.#store.get(key);
    return bytes === null ? null : JSON.parse(Buffer.from(bytes).toString());
  }

  #put(key: string, value: Known | string | number | boolean): void {
    const bytes = Buffer.from(JSON.stringify(value));
    this.#pending.set(key, bytes);
    this.#pendingSizeBytes += key.length + bytes.length;
  }
}

function nameOf({ holdId, message }: FoundMessage): MessageName {
  return holdId === null ? message : { holdId };
}

/** A fingerprint that is equal for all messages that a broker may treat as duplicates of each other. */
function printOf(message: StoredMessage): string {
  const { body, properties, topic } = message;
  // The sender, without the broker group and the node that took the message.
  const sender = properties.get(MESSAGE_PROPERTY.sender)?.split(/[@/]/)[0];
  const hash = createHash('sha256').update(JSON.stringify([topic, messageIdOf(message), sender]));
  return `p ${hash.update(body).digest('base64')}`;
}

function tryPrintOf(message: StoredMessage): string {
  return `${printOf(message)} ${message.bornHost} ${message.bornTimestampMs}`;
}
