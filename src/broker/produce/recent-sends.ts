/**
 * Tells a message that is sent again from another one with the same id. The log says it: what may be
 * the same message is read and compared. An index of what this leadership has stored finds it, so that
 * a thousand producers with equal ids do not read each other's messages; what was stored before is
 * indexed id by id, when it is asked for.
 *
 * Whatever cannot be read any more, or is one of too many, is taken for another message: a message is
 * stored twice rather than not at all.
 */
import { CorruptionError } from '../../base/errors.ts';
import type { PhysicalOffset, Term } from '../../base/units.ts';
import { messageIdOf, type StoredMessage } from '../../protocol/message-record.ts';
import type { Replica } from '../../replica/replica.ts';
import type { DerivedState } from '../../store/derived/derived-state.ts';
import { LruCache } from '../../store/derived/lru-cache.ts';
import type { OutgoingMessage } from '../broker-api.ts';
import { readMessageAt } from '../consume/message-reader.ts';
import { heldPlaceOf, isHeld } from '../holds/hold-records.ts';
import { RECENT_SENDS as LIMITS } from '../limits.ts';
import {
  identityOf,
  identityOfStored,
  isSameMessage,
  type MessageIdentity,
  originOf,
  printOf,
} from './message-identity.ts';
import { PlaceIndex } from './place-index.ts';

/** Where a message is. */
export interface MessagePlace {
  readonly queueId: number;
  readonly queueOffset: StoredMessage['queueOffset'];
  readonly physicalOffset: PhysicalOffset;
  /** Of a message that is held: it is in no queue. */
  readonly recallHandle?: string;
}

/** A message of a send on its way. */
export class Attempt {
  readonly message: OutgoingMessage;
  readonly sender: string | null;
  /** The sender, or what stands for it. */
  readonly who: string;
  readonly print: number;
  /** Another message of the window has its id, or the same one. */
  isIdKnown = false;
  /** Its first attempt had success. */
  first: MessagePlace | null = null;
  /** There are other messages here. */
  others: Set<PhysicalOffset> | null = null;
  #identity: MessageIdentity | null = null;

  constructor(message: OutgoingMessage, sender: string | null) {
    this.message = message;
    this.sender = sender;
    this.who = sender ?? originOf(message);
    this.print = printOf(message, this.who);
  }

  get idKey(): string {
    // A topic has no blanks.
    return `${this.message.topic} ${this.message.messageId}`;
  }

  get identity(): MessageIdentity {
    this.#identity ??= identityOf(this.message, this.sender);
    return this.#identity;
  }
}

/** What one leadership knows; nothing of it holds in the next one. */
interface Knowledge {
  readonly term: Term;
  /** Messages from here on were appended in this leadership, and are in the index. */
  readonly beginsAt: PhysicalOffset;
  readonly places: PlaceIndex;
  /** Ids whose earlier messages are in the index too, or, with a promise, will be. */
  readonly loaded: LruCache<string, Promise<void> | null>;
}

export class RecentSends {
  readonly #replica: Replica;
  #knowledge: Knowledge | null = null;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Before the first append of a leadership, and before each question. */
  enter(term: Term): void {
    if (this.#knowledge?.term === term) return;
    this.#knowledge = {
      term,
      beginsAt: this.#replica.status().endOffset,
      places: new PlaceIndex(LIMITS.indexedMax),
      loaded: new LruCache(LIMITS.loadedIdsMax),
    };
  }

  /** @returns null: `first` holds in this turn; else what to wait for, and to ask again after */
  find(attempt: Attempt): Promise<void> | null {
    const { state } = this.#replica;
    const knowledge = this.#knowledge;
    if (attempt.first !== null || knowledge === null) return null;
    const { topic, messageId } = attempt.message;
    const known = state.placeOfId(topic, messageId);
    attempt.isIdKnown = known !== null && known >= state.dedupWindowStart;
    if (known === null) return null;
    if (known < knowledge.beginsAt) {
      const loading = knowledge.loaded.get(attempt.idKey);
      if (loading === undefined) return this.#load(knowledge, attempt);
      if (loading !== null) return loading;
    }
    const places = this.#placesOf(knowledge, attempt);
    return places.length === 0 ? null : this.#compare(attempt, places);
  }

  /** It was stored: the next one with its id may be a repeat. */
  add(attempt: Attempt, { physicalOffset }: MessagePlace): void {
    this.#knowledge?.places.add(attempt.print, physicalOffset);
  }

  /** That may hold the message, oldest first. */
  #placesOf({ places }: Knowledge, attempt: Attempt): readonly PhysicalOffset[] {
    const { message, others, print, sender } = attempt;
    const { dedupWindowStart } = this.#replica.state;
    const found = new Set(places.find(print, LIMITS.comparedMax));
    if (sender !== null) {
      // Nodes of the first release did not write down who sent a message.
      const nameless = printOf(message, originOf(message));
      for (const place of places.find(nameless, LIMITS.comparedMax)) found.add(place);
    }
    return [...found]
      .filter((place) => place >= dedupWindowStart && others?.has(place) !== true)
      .sort((a, b) => a - b);
  }

  async #compare(attempt: Attempt, places: readonly PhysicalOffset[]): Promise<void> {
    const { state } = this.#replica;
    for (const place of places) {
      const stored = await this.#read(place);
      const identity = stored === null ? null : identityOfStored(stored);
      if (stored !== null && identity !== null && isSameMessage(attempt.identity, identity)) {
        attempt.first = placeOf(state, stored);
        if (attempt.first !== null) return;
      }
      attempt.others ??= new Set();
      attempt.others.add(place);
    }
  }

  /** Indexes the messages with the id that were stored before this leadership. */
  #load({ beginsAt, loaded, places }: Knowledge, { idKey, message }: Attempt): Promise<void> {
    const { state } = this.#replica;
    const earlier = state
      .findByKey(message.topic, message.messageId, LIMITS.sameIdMax)
      .filter((place) => place >= state.dedupWindowStart && place < beginsAt);
    const loading = this.#index(places, earlier).then(() => loaded.set(idKey, null));
    loaded.set(idKey, loading);
    return loading;
  }

  async #index(places: PlaceIndex, earlier: readonly PhysicalOffset[]): Promise<void> {
    let sizeBytes = 0;
    for (const place of earlier) {
      if (sizeBytes > LIMITS.loadSizeBytesMax) return;
      const stored = await this.#read(place);
      const identity = stored === null ? null : identityOfStored(stored);
      if (identity === null) continue;
      sizeBytes += identity.body.length;
      places.add(printOf(identity, identity.sender ?? identity.origin), place);
    }
  }

  /** null: it is gone or damaged. Damage is for the scrubber to report, not for a producer to meet. */
  async #read(place: PhysicalOffset): Promise<StoredMessage | null> {
    try {
      return await readMessageAt(this.#replica.log, place);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      return null;
    }
  }
}

/** null: the topic was deleted and created again since. */
function placeOf(state: DerivedState, message: StoredMessage): MessagePlace | null {
  const { topic, queueId, queueOffset, physicalOffset } = message;
  if (!isHeld(message)) {
    const unit = state.queueUnit(topic, queueId, queueOffset);
    if (unit?.physicalOffset === physicalOffset) return { queueId, queueOffset, physicalOffset };
  }
  const messageId = messageIdOf(message) ?? '';
  if (!state.findByKey(topic, messageId, LIMITS.sameIdMax).includes(physicalOffset)) return null;
  // Purged, but perhaps consumed before: a second copy would be a duplicate.
  if (!isHeld(message)) return { queueId, queueOffset, physicalOffset };
  return heldPlaceOf(state, { topic, messageId, physicalOffset });
}
