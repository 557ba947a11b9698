/** A send and its messages while the leader decides about them, whether they arrived decoded or as drafts. */
import { viewOf } from '../../../../base/bytes.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { messageLayoutAt } from '../../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import { isDelayed, type Timing } from '../../../../protocol/message-contents.ts';
import type { DraftRecord } from '../../../../protocol/message-draft.ts';
import type {
  DerivedState,
  MessagePlace as QueuedPlace,
} from '../../../../store/state/derived-state.ts';
import { liteTopics } from '../../../../store/state/tables/lite/lite-topics.ts';
import { idHashOf, idTermOf } from '../../../../store/state/tables/messages/index-terms.ts';
import type { BrokerError, OutgoingMessage, Send } from '../../../common/broker-api.ts';
import { decodeDraft, draftOf, type SentMessage } from '../../../common/drafts.ts';
import {
  identityOf,
  type MessageIdentity,
  originOf,
  printOf,
  senderOf,
  withoutEntryMark,
} from '../../../common/message-identity.ts';
import type { PlainProperties } from '../../../common/plain-properties.ts';
import type { JoinedJob } from '../../core/leader/queue-appender.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';

/** `queueOffset` is the offset that clients see. */
export interface MessagePlace extends QueuedPlace {
  /** Set for a held message, which is in no queue. */
  readonly recallHandle?: string;
  /** Born time of the stored copy, if an earlier send had another born time or host. */
  readonly firstBornTimestampMs?: number;
  /** This field and those below mean the same as in a receipt. */
  readonly brokerGroup?: string;
  readonly groupNumber?: number;
  readonly entryGroup?: string;
  readonly firstBornHost?: string;
  readonly needsProof?: boolean;
  readonly isOfKey?: boolean;
  readonly messageId?: string;
}

/** A draft that is valid as it is. */
export interface Draft extends DraftRecord {
  readonly id: PlainProperties;
  readonly idHash: number;
  readonly isClassic: boolean;
  readonly timing: Timing;
  /** It is a plain send of its own. */
  readonly isPlain: boolean;
}

/** One message of a send. A draft is decoded only if another message may have its id. */
export class Attempt {
  readonly draft: Draft | null;
  /** Whether the de-duplication window may hold the message's id. Valid for one turn. */
  mayBeKnown = false;
  /** Whether the window does hold the id, for this message or another. */
  isIdKnown = false;
  /** Where an earlier attempt stored the message. */
  first: MessagePlace | null = null;
  /** The value of `first` that repeat-check.ts has checked. */
  checked: MessagePlace | null = null;
  /** The message is sent again on purpose, so the copies of other sends do not count. */
  isRepeat = false;
  /** Where this attempt stored the message. */
  place: MessagePlace | null = null;
  /** Places that were already compared with the message. */
  compared: readonly PhysicalOffset[] | null = null;
  /** Earlier copies that messages of this send have matched. A message that is twice in a send needs two copies. */
  readonly taken: Set<PhysicalOffset> | null;
  /** Set while the message is being proposed; resolves when the outcome is known, even if it is a failure. */
  settled: Promise<void> | undefined = undefined;
  #sent: SentMessage | null;
  #idHash: number | null;
  #who: string | null = null;
  #print: number | null = null;
  #identity: MessageIdentity | null = null;

  constructor(source: SentMessage | Draft, taken: Set<PhysicalOffset> | null = null) {
    const isDraft = 'layout' in source;
    this.draft = isDraft ? source : null;
    this.#sent = isDraft ? null : source;
    this.#idHash = isDraft ? source.idHash : null;
    this.taken = taken;
  }

  get #decoded(): SentMessage {
    this.#sent ??= decodeDraft(this.draft!, this.timing.firstCheckAfterMs); // one of the two is set
    return this.#sent;
  }

  get message(): OutgoingMessage {
    return this.#decoded.message;
  }

  get messageId(): string {
    if (this.draft === null) return this.message.messageId;
    const { view, id } = this.draft;
    return Buffer.from(view.buffer, view.byteOffset + id.from, id.to - id.from).toString('latin1');
  }

  get sender(): string | null {
    return this.#decoded.sender;
  }

  /** The sender; if that is unknown, the born host and time. */
  get who(): string {
    this.#who ??= withoutEntryMark(this.sender) ?? originOf(this.message);
    return this.#who;
  }

  get messageGroup(): string | undefined {
    return (this.draft?.id ?? this.message).messageGroup;
  }

  get timing(): Timing {
    return this.draft?.timing ?? this.message;
  }

  /** As in RocketMQ, the fields of a message determine its type. The first that applies counts. */
  get type(): number {
    const { timing } = this;
    if (timing.isTransactional === true) return MESSAGE_TYPES.transaction;
    if (isDelayed(timing)) return MESSAGE_TYPES.delay;
    if (this.messageGroup !== undefined) return MESSAGE_TYPES.fifo;
    if (this.draft !== null) return MESSAGE_TYPES.normal;
    if (this.message.priority !== undefined) return MESSAGE_TYPES.priority;
    return this.message.liteTopic === undefined ? MESSAGE_TYPES.normal : MESSAGE_TYPES.lite;
  }

  /** Only the classic port marks messages as traced. */
  get isClassic(): boolean {
    return this.draft?.isClassic ?? this.message.isTraced === true;
  }

  get bodySizeBytes(): number {
    return this.draft === null ? this.message.body.length : this.draft.layout.bodySizeBytes;
  }

  get idHash(): number {
    this.#idHash ??= idHashOf(idTermOf(this.message.messageId));
    return this.#idHash;
  }

  get idKey(): string {
    // Topic names have no blanks.
    return `${this.message.topic} ${this.message.messageId}`;
  }

  get print(): number {
    this.#print ??= printOf(this.message, this.who);
    return this.#print;
  }

  get identity(): MessageIdentity {
    this.#identity ??= identityOf(this.message, this.sender);
    return this.#identity;
  }

  /** What the leader copies into the log. @throws BrokerError */
  recordIn(state: DerivedState): DraftRecord {
    if (this.draft !== null) return this.draft;
    const { message, sender } = this;
    const view = viewOf(draftOf(message, sender, liteOrderKeyOf(state, message)));
    return { view, layout: messageLayoutAt(view, 0) };
  }
}

/** @returns null if the message has no lite topic */
function liteOrderKeyOf(state: DerivedState, { topic, liteTopic }: OutgoingMessage): number | null {
  if (liteTopic === undefined) return null;
  const row = state.rows(liteTopics).get({ topicNumber: state.topicNumber(topic), liteTopic });
  // The topic was deleted while the send waited.
  if (row === null) throw topicNotFound(topic);
  return row.orderKey;
}

/** Messages for one queue that are stored together or not at all. A send ends with a refusal, or a place for each message. */
export interface PendingSend {
  readonly topic: string;
  attempts: readonly Attempt[];
  /** null for drafts that are valid as they are. */
  readonly request: Send | null;
  /** The queue that the producer chose. */
  readonly queueId: number | undefined;
  readonly quotaUser: string | undefined;
  /** Whether a missing topic may still be created. False for drafts that were not routed: another broker group may have it. */
  mayCreateTopic: boolean;
  /** Set if the asking node treats the topic as a fixed one with this id; empty: with any id. */
  fixedId: string | undefined;
  /** The queue epoch in which earlier owners were asked about this send; null if they were not asked. */
  askedInEpoch: number | null;
  /**
   * Where new messages belonged when the send first came to be admitted. That holds even if the queue opens here while
   * the send waits: the sends before it were refused, and it would overtake them.
   */
  elsewhere: BrokerError | null;
  refusal: BrokerError | null;
  /** The parts of a bundle. If its message is new, `take` follows in the turn in which there are no waits, and may throw BrokerError. */
  bundle?: { waits(): readonly Promise<unknown>[]; take(): readonly JoinedJob[] };
}

/** All messages of a valid send have the same message group. */
export function messageGroupOf({ attempts }: PendingSend): string | undefined {
  return attempts[0]?.messageGroup;
}

export function isOrderedSend(send: PendingSend): boolean {
  return messageGroupOf(send) !== undefined || send.request?.messages[0]?.liteTopic !== undefined;
}

/** @param sources the messages of one send */
export function attemptsOf(sources: readonly (SentMessage | Draft)[]): readonly Attempt[] {
  const taken = sources.length > 1 ? new Set<PhysicalOffset>() : null;
  return sources.map((source) => new Attempt(source, taken));
}

export function pendingSendOf(request: Send): PendingSend {
  const { messages, clientId, queueId, quotaUser } = request;
  const sender = clientId === undefined ? null : senderOf(clientId);
  const attempts = attemptsOf(messages.map((message) => ({ message, sender })));
  const topic = messages[0]?.topic ?? '';
  return {
    topic,
    attempts,
    request,
    queueId,
    quotaUser,
    mayCreateTopic: true,
    fixedId: undefined,
    askedInEpoch: null,
    elsewhere: null,
    refusal: null,
  };
}
