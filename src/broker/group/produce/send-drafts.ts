/**
 * Stores new, ordinary messages that arrive as records (protocol/message-draft.ts). It decides only the case in which
 * nothing can go wrong. It declines every other draft, and the caller sends that message again through send-message.ts,
 * which knows retries, new topics and every refusal.
 *
 * Invariant: a draft is stored only if no message of the window, and no message that is being proposed, has its id.
 */

import { tryReadU64, viewOf, writeU64 } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { RepeatedText } from '../../../base/repeated-text.ts';
import type { Term } from '../../../base/units.ts';
import { type HostAddress, PORT_MAX } from '../../../protocol/message/host-address.ts';
import type { ByteSpan } from '../../../protocol/message/message-index-fields.ts';
import {
  BORN_TIMESTAMP_AT,
  hostOf,
  MAGIC_AT,
  MESSAGE_MAGIC_V1,
  type MessageLayout,
  messageLayoutAt,
  QUEUE_ID_AT,
  SYS_FLAG,
  SYS_FLAG_AT,
} from '../../../protocol/message/message-record.ts';
import { MESSAGE_TYPES } from '../../../protocol/message/message-types.ts';
import {
  ANY_QUEUE,
  DRAFT_RECEIPT,
  declinedReceipts,
  placedSizeOf,
} from '../../../protocol/message-draft.ts';
import type { TopicConfig } from '../../../store/state/derived-state.ts';
import { IndexTerms, idHashOf } from '../../../store/state/tables/messages/index-terms.ts';
import { BrokerError, type SendDraftsRequest } from '../../common/broker-api.ts';
import { JOINT_CALLS as LIMITS } from '../../common/limits.ts';
import { plainIdIn } from '../../common/plain-properties.ts';
import { chosenQueueOf, plainQueueOf } from '../messages/queue-choice.ts';
import type { Claims } from './claims.ts';
import { checkClassicType } from './message-type.ts';
import { checkWritable, type SendMessageOptions } from './send-message.ts';
import { checkPlainTopic } from './send-validation.ts';

const PORT_SIZE_BYTES = 4;

export interface DraftsToSend extends SendDraftsRequest {
  /** Where the id of each draft lies, if this process has made the drafts from plain sends. The codec does not carry it. */
  readonly checkedIds?: readonly ByteSpan[];
}

interface PlainDraft {
  /** Where it stands in the request. */
  readonly number: number;
  readonly layout: MessageLayout;
  readonly id: ByteSpan;
}

/** The accepted drafts of one request for one queue. */
interface QueueDrafts {
  readonly layouts: MessageLayout[];
  /** Where each stands in the request. */
  readonly numbers: number[];
  sizeBytes: number;
}

interface TopicDrafts {
  /** null: the topic takes no drafts now. */
  readonly config: TopicConfig | null;
  readonly plain: PlainDraft[];
}

interface DraftsClaim {
  readonly idHashes: number[];
  readonly settled: Promise<void>;
}

export class SendDrafts {
  readonly #options: SendMessageOptions;
  readonly #claims: Claims;
  readonly #storeHost: HostAddress;
  readonly #topicText = new RepeatedText();
  readonly #id = new IndexTerms();
  #nextQueue = 0;

  constructor(options: SendMessageOptions, claims: Claims) {
    this.#options = options;
    this.#claims = claims;
    this.#storeHost = hostOf(options.storeHost);
  }

  /** @returns a receipt for each draft */
  async send({ topics: names, drafts, checkedIds }: DraftsToSend): Promise<Uint8Array> {
    const view = viewOf(drafts);
    const layouts = layoutsOf(view);
    const term = this.#options.proposer.requireTerm();
    const topics = new Map<string, TopicDrafts>();
    for (const name of names) topics.set(name, { config: this.#writableConfig(name), plain: [] });
    this.#sortByTopic(view, layouts, checkedIds, topics);
    let onSettled = (): void => {};
    const settled = new Promise<void>((resolve) => {
      onSettled = resolve;
    });
    const claim: DraftsClaim = { idHashes: [], settled };
    const receipts = declinedReceipts(layouts.length);
    const receiptsView = viewOf(receipts);
    try {
      const appends: Promise<Error | null>[] = [];
      for (const [topic, { config, plain }] of topics) {
        if (config === null) continue;
        const claimed = this.#claimNew(topic, view, plain, claim);
        for (const [queueId, queue] of this.#sortByQueue(config, view, claimed)) {
          appends.push(this.#append({ term, topic, queueId }, view, queue, receiptsView));
        }
      }
      // All are settled before the caller hears of a lost leadership, and asks again.
      let failure: Error | null = null;
      for (const append of appends) failure = (await append) ?? failure;
      if (failure !== null) throw failure;
      return receipts;
    } finally {
      this.#claims.releaseDrafts(claim.idHashes);
      onSettled();
    }
  }

  #writableConfig(topic: string): TopicConfig | null {
    const { replica, gate } = this.#options;
    const config = replica.state.topic(topic);
    if (config === null) return null;
    try {
      checkPlainTopic(topic);
      checkWritable(config);
      checkClassicType(replica.state, config, MESSAGE_TYPES.normal);
      gate.requireRoom();
      return config;
    } catch (error) {
      // The general path gives the reason.
      if (!(error instanceof BrokerError)) throw error;
      return null;
    }
  }

  /** Leaves out the drafts that are not plain. */
  #sortByTopic(
    view: DataView,
    layouts: readonly MessageLayout[],
    checkedIds: readonly ByteSpan[] | undefined,
    topics: ReadonlyMap<string, TopicDrafts>,
  ): void {
    for (let number = 0; number < layouts.length; number++) {
      const layout = layouts[number]!; // below the length
      const { at, topicAt, propertiesAt } = layout;
      if (!hasPlainHead(view, layout)) continue;
      const id = checkedIds?.[number] ?? plainIdIn(view, propertiesAt, at + layout.sizeBytes);
      const name = this.#topicText.read(view, topicAt, topicAt + layout.topicSizeBytes);
      if (id !== null) topics.get(name)?.plain.push({ number, layout, id });
    }
  }

  /** @returns the drafts whose ids were new, and are claimed now */
  #claimNew(
    topic: string,
    view: DataView,
    drafts: readonly PlainDraft[],
    claim: DraftsClaim,
  ): readonly PlainDraft[] {
    const { state } = this.#options.replica;
    const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
    const idHashes = drafts.map(({ id }) => idHashOf(this.#id.readId(bytes, view, id)));
    const maybeKnown = state.maybeKnownIds(topic, idHashes);
    const doubtful = maybeKnown.length === 0 ? null : new Set(maybeKnown);
    return drafts.filter(({ id }, at) => {
      const isKnown =
        doubtful?.has(at) === true &&
        state.placesOfId(topic, this.#id.readId(bytes, view, id), 1).length > 0;
      const idHash = idHashes[at]!; // one for each
      if (isKnown || !this.#claims.tryAddDraft(idHash, bytes, id, claim.settled)) return false;
      claim.idHashes.push(idHash);
      return true;
    });
  }

  #sortByQueue(
    config: TopicConfig,
    view: DataView,
    drafts: readonly PlainDraft[],
  ): ReadonlyMap<number, QueueDrafts> {
    const queues = new Map<number, QueueDrafts>();
    for (const { number, layout } of drafts) {
      const chosen = view.getUint32(layout.at + QUEUE_ID_AT);
      const queueId =
        chosen === ANY_QUEUE
          ? plainQueueOf(config, this.#nextQueue++)
          : chosenQueueOf(config, chosen);
      let queue = queues.get(queueId);
      if (queue === undefined) {
        queue = { layouts: [], numbers: [], sizeBytes: 0 };
        queues.set(queueId, queue);
      }
      queue.layouts.push(layout);
      queue.numbers.push(number);
      queue.sizeBytes += placedSizeOf(layout, this.#storeHost);
    }
    return queues;
  }

  /** @returns the error that the caller must throw */
  async #append(
    { term, topic, queueId }: { term: Term; topic: string; queueId: number },
    view: DataView,
    { layouts, numbers, sizeBytes }: QueueDrafts,
    receipts: DataView,
  ): Promise<Error | null> {
    const { appender, counters } = this.#options;
    const drafts = { view, layouts, storeHost: this.#storeHost };
    try {
      const job = { term, messages: [], drafts, commands: [], sizeBytes };
      const { stored } = await appender.append(topic, queueId, job);
      for (let i = 0; i < stored.length; i++) {
        const at = numbers[i]! * DRAFT_RECEIPT.sizeBytes; // one for each
        const { queueOffset, physicalOffset } = stored[i]!;
        receipts.setUint32(at, queueId);
        writeU64(receipts, at + DRAFT_RECEIPT.queueOffsetAt, queueOffset);
        writeU64(receipts, at + DRAFT_RECEIPT.physicalOffsetAt, physicalOffset);
      }
      counters.sent += stored.length;
      return null;
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      // After a refusal the drafts stay declined, and the general path gives the reason.
      return error instanceof BrokerError ? null : error;
    }
  }
}

/** @throws BrokerError when the bytes are not a bounded number of records */
export function layoutsOf(drafts: DataView): readonly MessageLayout[] {
  if (drafts.byteLength > LIMITS.sizeBytesMax) {
    const why = `The drafts have ${drafts.byteLength} bytes, the most is ${LIMITS.sizeBytesMax}.`;
    throw new BrokerError('badRequest', why);
  }
  const layouts: MessageLayout[] = [];
  try {
    for (let at = 0; at < drafts.byteLength; ) {
      const layout = messageLayoutAt(drafts, at);
      layouts.push(layout);
      at += layout.sizeBytes;
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError('messageCorrupted', error.message, { cause: error });
  }
  return layouts;
}

/** Checks every field before the body that the leader does not overwrite. */
function hasPlainHead(view: DataView, layout: MessageLayout): boolean {
  const { at, bodySizeBytes, storeTimestampAt } = layout;
  return (
    view.getUint32(at + MAGIC_AT) === MESSAGE_MAGIC_V1 &&
    (view.getInt32(at + SYS_FLAG_AT) & ~SYS_FLAG.bornHostIpv6) === 0 &&
    tryReadU64(view, at + BORN_TIMESTAMP_AT) !== null &&
    view.getUint32(storeTimestampAt - PORT_SIZE_BYTES) <= PORT_MAX &&
    bodySizeBytes > 0
  );
}
