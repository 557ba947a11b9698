/**
 * Stores new, ordinary messages that arrive as records (protocol/message-draft.ts). It decides only the case in which
 * nothing can go wrong. It declines every other draft, and the caller sends that message again through send-message.ts,
 * which knows retries, new topics and every refusal.
 *
 * Invariant: a draft is stored only if no message of the window, and no message that is being proposed, has its id.
 */
import { RepeatedText } from '../../base/binary-string.ts';
import { tryReadU64, viewOf, writeU64 } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import type { Term } from '../../base/units.ts';
import { type HostAddress, PORT_MAX } from '../../protocol/host-address.ts';
import {
  ANY_QUEUE,
  DRAFT_RECEIPT,
  declinedReceipts,
  placedSizeOf,
} from '../../protocol/message-draft.ts';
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
} from '../../protocol/message-record.ts';
import { MESSAGE_TYPES } from '../../protocol/message-types.ts';
import type { TopicConfig } from '../../store/derived/derived-state.ts';
import { IndexTerms } from '../../store/tables/messages/index-terms.ts';
import { BrokerError, type SendDraftsRequest } from '../broker-api.ts';
import { JOINT_CALLS as LIMITS } from '../limits.ts';
import { type Claims, idHashOf } from './claims.ts';
import { checkType } from './message-type.ts';
import { plainIdIn } from './plain-properties.ts';
import { chosenQueueOf, plainQueueOf } from './queue-choice.ts';
import { checkWritable, type SendMessageOptions } from './send-message.ts';
import { checkPlainTopic } from './send-validation.ts';

const PORT_SIZE_BYTES = 4;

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
  readonly queues: Map<number, QueueDrafts>;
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
  async send({ topics: names, drafts }: SendDraftsRequest): Promise<Uint8Array> {
    const view = viewOf(drafts);
    const layouts = layoutsOf(view);
    const term = this.#options.proposer.requireTerm();
    const topics = new Map(names.map((name) => [name, this.#open(name)]));
    let onSettled = (): void => {};
    const settled = new Promise<void>((resolve) => {
      onSettled = resolve;
    });
    const claim: DraftsClaim = { idHashes: [], settled };
    const receipts = declinedReceipts(layouts.length);
    try {
      this.#sort(view, layouts, topics, claim);
      const appends: Promise<void>[] = [];
      for (const [topic, { queues }] of topics) {
        for (const [queueId, queue] of queues) {
          appends.push(this.#append({ term, topic, queueId }, view, queue, viewOf(receipts)));
        }
      }
      // All are settled before the caller hears of a lost leadership, and asks again.
      const lost = (await Promise.allSettled(appends)).find((each) => each.status === 'rejected');
      if (lost !== undefined) throw lost.reason;
      return receipts;
    } finally {
      this.#claims.releaseDrafts(claim.idHashes);
      onSettled();
    }
  }

  #open(topic: string): TopicDrafts {
    const { replica, gate } = this.#options;
    const config = replica.state.topic(topic);
    const queues = new Map<number, QueueDrafts>();
    if (config === null) return { config, queues };
    try {
      checkPlainTopic(topic);
      checkWritable(config);
      checkType(config, MESSAGE_TYPES.normal);
      gate.requireRoom();
      return { config, queues };
    } catch (error) {
      // The general path gives the reason.
      if (!(error instanceof BrokerError)) throw error;
      return { config: null, queues };
    }
  }

  /** Claims the id of each draft that can be stored, and adds the draft to its queue. */
  #sort(
    view: DataView,
    layouts: readonly MessageLayout[],
    topics: ReadonlyMap<string, TopicDrafts>,
    { idHashes, settled }: DraftsClaim,
  ): void {
    const { state } = this.#options.replica;
    const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
    for (let number = 0; number < layouts.length; number++) {
      const layout = layouts[number]!; // below the length
      const { at, topicAt, propertiesAt } = layout;
      const name = this.#topicText.read(bytes, topicAt, topicAt + layout.topicSizeBytes);
      const topic = topics.get(name);
      if (topic === undefined || topic.config === null || !hasPlainHead(view, layout)) continue;
      const span = plainIdIn(view, propertiesAt, at + layout.sizeBytes);
      if (span === null) continue;
      const id = this.#id.readId(bytes, view, span);
      if (state.placesOfId(name, id, 1).length > 0) continue;
      const idHash = idHashOf(id);
      if (!this.#claims.tryAddDraft(idHash, bytes, span, settled)) continue;
      idHashes.push(idHash);
      const chosen = view.getUint32(at + QUEUE_ID_AT);
      const queueId =
        chosen === ANY_QUEUE
          ? plainQueueOf(topic.config, this.#nextQueue++)
          : chosenQueueOf(topic.config, chosen);
      let queue = topic.queues.get(queueId);
      if (queue === undefined) {
        queue = { layouts: [], numbers: [], sizeBytes: 0 };
        topic.queues.set(queueId, queue);
      }
      queue.layouts.push(layout);
      queue.numbers.push(number);
      queue.sizeBytes += placedSizeOf(layout, this.#storeHost);
    }
  }

  async #append(
    { term, topic, queueId }: { term: Term; topic: string; queueId: number },
    view: DataView,
    { layouts, numbers, sizeBytes }: QueueDrafts,
    receipts: DataView,
  ): Promise<void> {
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
    } catch (error) {
      // The drafts stay declined, and the general path gives the reason.
      if (!(error instanceof BrokerError)) throw error;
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
