/** A send and its messages while the leader decides about them, whether they arrived decoded or as drafts. */
import { viewOf } from '../../../../base/bytes.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { TOTAL_SIZE_AT } from '../../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import { isDelayed, type Timing } from '../../../../protocol/message-contents.ts';
import type { DraftRun } from '../../../../protocol/message-draft.ts';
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

/** What the drafts of one send have in common, if they are valid as they are. */
export interface SentDrafts {
  readonly view: DataView;
  readonly messageGroup: string | undefined;
  readonly isClassic: boolean;
  /** It is a plain send of one message. */
  readonly isPlain: boolean;
}

/** One draft of a send. Positions are byte offsets in the view of `drafts`. */
export interface Draft {
  readonly drafts: SentDrafts;
  readonly at: number;
  readonly idFrom: number;
  readonly idTo: number;
  readonly idHash: number;
  readonly bodySizeBytes: number;
  readonly timing: Timing;
}

/** A decoded message, and what has been computed from it. */
interface Decoded extends SentMessage {
  who?: string;
  print?: number;
  identity?: MessageIdentity;
}

/**
 * One message of a send; the only object that is allocated per message. A draft is decoded only if another message may
 * have its id.
 *
 * Invariant: `drafts` or `#sent` is set.
 */
export class Attempt {
  /** null if the message arrived decoded. The byte positions below are then unused. */
  readonly drafts: SentDrafts | null = null;
  readonly at: number = 0;
  readonly idFrom: number = 0;
  readonly idTo: number = 0;
  readonly bodySizeBytes: number;
  readonly timing: Timing;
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
  #sent: Decoded | null = null;
  #idHash: number | null = null;

  /** @param source is not kept */
  constructor(source: SentMessage | Draft, taken: Set<PhysicalOffset> | null = null) {
    this.taken = taken;
    if (!('drafts' in source)) {
      const { message, sender } = source;
      this.#sent = { message, sender };
      this.bodySizeBytes = message.body.length;
      this.timing = message;
      return;
    }
    this.drafts = source.drafts;
    this.at = source.at;
    this.idFrom = source.idFrom;
    this.idTo = source.idTo;
    this.#idHash = source.idHash;
    this.bodySizeBytes = source.bodySizeBytes;
    this.timing = source.timing;
  }

  get #decoded(): Decoded {
    this.#sent ??= decodeDraft(this.drafts!.view, this.at, this.timing.firstCheckAfterMs); // one of the two is set
    return this.#sent;
  }

  isDraft(): this is Draft {
    return this.drafts !== null;
  }

  get isKeyed(): boolean {
    return false;
  }

  get message(): OutgoingMessage {
    return this.#decoded.message;
  }

  get messageId(): string {
    if (this.drafts === null) return this.message.messageId;
    const { buffer, byteOffset } = this.drafts.view;
    return Buffer.from(buffer, byteOffset + this.idFrom, this.idTo - this.idFrom).toString(
      'latin1',
    );
  }

  get sender(): string | null {
    return this.#decoded.sender;
  }

  /** The sender; if that is unknown, the born host and time. */
  get who(): string {
    this.#decoded.who ??= withoutEntryMark(this.sender) ?? originOf(this.message);
    return this.#decoded.who;
  }

  get messageGroup(): string | undefined {
    return (this.drafts ?? this.message).messageGroup;
  }

  /** As in RocketMQ, the fields of a message determine its type. The first that applies counts. */
  get type(): number {
    const { timing } = this;
    if (timing.isTransactional === true) return MESSAGE_TYPES.transaction;
    if (isDelayed(timing)) return MESSAGE_TYPES.delay;
    if (this.messageGroup !== undefined) return MESSAGE_TYPES.fifo;
    if (this.drafts !== null) return MESSAGE_TYPES.normal;
    if (this.message.priority !== undefined) return MESSAGE_TYPES.priority;
    return this.message.liteTopic === undefined ? MESSAGE_TYPES.normal : MESSAGE_TYPES.lite;
  }

  /** Only the classic port marks messages as traced. */
  get isClassic(): boolean {
    return this.drafts?.isClassic ?? this.message.isTraced === true;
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
    this.#decoded.print ??= printOf(this.message, this.who);
    return this.#decoded.print;
  }

  get identity(): MessageIdentity {
    this.#decoded.identity ??= identityOf(this.message, this.sender);
    return this.#decoded.identity;
  }
}

/** What the leader copies into the log. The drafts of a batch are usually one run. @throws BrokerError */
export function runsOf(attempts: readonly Attempt[], state: DerivedState): readonly DraftRun[] {
  const runs: DraftRun[] = [];
  let run: DraftRun | null = null;
  for (const attempt of attempts) {
    const { at: from, drafts } = attempt;
    const view =
      drafts?.view ??
      viewOf(draftOf(attempt.message, attempt.sender, liteOrderKeyOf(state, attempt.message)));
    if (run === null || run.view !== view || run.to !== from) {
      // A draft that is encoded here already has its key in the stored form.
      run = { view, from, to: from, count: 0, isKeyed: drafts !== null && attempt.isKeyed };
      runs.push(run);
    }
    run.to += view.getUint32(from + TOTAL_SIZE_AT);
    run.count++;
  }
  return runs;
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
   * The redirect that applied when the send was first admitted. It stands even if the queue opens here while the send
   * waits: earlier sends were redirected, and this one would overtake them.
   */
  elsewhere: BrokerError | null;
  refusal: BrokerError | null;
  /**
   * The parts of a bundle. If the bundle is new, `take` is called in the turn in which `waits` returns none. `take` may
   * throw BrokerError.
   */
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
export function attemptsOf(sources: readonly SentMessage[]): readonly Attempt[] {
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
