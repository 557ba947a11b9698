/**
 * Plain drafts of the classic port, some of them for fixed topics. Those that this node's own broker group can store
 * stay one request, as without fixed topics. The others go through their lanes, and the answer does not wait for them:
 * one owner that is down must not hold up the sends that shared its turn.
 */
import { viewOf } from '../../base/bytes.ts';
import { RepeatedText } from '../../base/repeated-text.ts';
import { type MessageLayout, QUEUE_ID_AT } from '../../protocol/message/message-record.ts';
import {
  ANY_QUEUE,
  DECLINED,
  DRAFT_RECEIPT,
  declinedReceipts,
} from '../../protocol/message-draft.ts';
import { fixedQueueOf, isFixed, type TopicLayout } from '../../protocol/topic-layout.ts';
import type { CallContext, SendDraftsRequest, SendOutcome } from '../common/broker-api.ts';
import { layoutsOf, type PlainAnswer, queueKeysOf } from '../common/drafts.ts';
import { type Lane, type Parcel, type QueueLanes, quotaRunsOf } from './queue-lanes.ts';

export interface PlainDraftsOptions {
  readonly lanes: QueueLanes;
  readonly layout: (topic: string) => TopicLayout | null;
  /** @returns the first of so many numbers for parcels */
  readonly takeNumbers: (count: number) => number;
  readonly askOwn: (request: SendDraftsRequest, context: CallContext) => Promise<PlainAnswer>;
  readonly send: (parcel: Parcel) => Promise<SendOutcome>;
}

const topicText = new RepeatedText();

export class PlainDrafts {
  readonly #options: PlainDraftsOptions;
  readonly #request: SendDraftsRequest;
  readonly #context: CallContext;
  readonly #view: DataView;
  readonly #layouts: readonly MessageLayout[];
  readonly #firstNumber: number;
  readonly #late = new Map<number, Promise<SendOutcome>>();
  /** The positions of the drafts that stay, and their lanes; null for a spread topic. */
  readonly #kept: number[] = [];
  readonly #keptLanes: (Lane | null)[] = [];

  constructor(options: PlainDraftsOptions, request: SendDraftsRequest, context: CallContext) {
    this.#options = options;
    this.#request = request;
    this.#context = context;
    this.#view = viewOf(request.drafts);
    this.#layouts = layoutsOf(this.#view);
    this.#firstNumber = options.takeNumbers(this.#layouts.length);
  }

  async send(): Promise<PlainAnswer> {
    const { askOwn, lanes } = this.#options;
    this.#sort();
    const isWhole = this.#late.size === 0;
    const refused = new Set<Lane>();
    try {
      const own =
        this.#kept.length === 0
          ? null
          : await askOwn(isWhole ? this.#request : this.#keptRequest(), this.#context);
      const answer = own !== null && isWhole ? own : this.#spreadOut(own);
      this.#sendDeclined(answer, refused);
      return { ...answer, late: this.#late };
    } finally {
      for (const lane of this.#keptLanes) if (lane !== null) lanes.leave(lane, refused.has(lane));
    }
  }

  #sort(): void {
    const { lanes, layout: layoutOf } = this.#options;
    const view = this.#view;
    this.#layouts.forEach((draft, at) => {
      const topic = topicText.read(view, draft.topicAt, draft.topicAt + draft.topicSizeBytes);
      const layout = layoutOf(topic);
      let lane: Lane | null = null;
      if (isFixed(layout)) {
        const send = { queueId: this.#choiceOf(draft), isOrdered: false };
        const queueId = fixedQueueOf(layout, queueKeysOf(view, draft, send));
        lane = lanes.enter(topic, queueId, layout.queues[queueId]);
        if (lane === null) {
          this.#sendLate(at, topic, queueId);
          return;
        }
      }
      this.#kept.push(at);
      this.#keptLanes.push(lane);
    });
  }

  /** Their queue was sealed meanwhile. */
  #sendDeclined({ receipts, outcomes }: PlainAnswer, refused: Set<Lane>): void {
    const view = viewOf(receipts);
    const decided = new Set(outcomes.map(({ number }) => number));
    this.#keptLanes.forEach((lane, index) => {
      const at = this.#kept[index]!; // one for each
      if (lane === null || view.getUint32(at * DRAFT_RECEIPT.sizeBytes) !== DECLINED) return;
      if (decided.has(at)) return;
      refused.add(lane);
      this.#sendLate(at, lane.topic, lane.queueId);
    });
  }

  #sendLate(at: number, topic: string, queueId: number): void {
    const draft = this.#layouts[at]!; // the caller's position
    const chosen = this.#choiceOf(draft);
    const outcome = this.#options.send({
      number: this.#firstNumber + at,
      topic,
      queueId,
      drafts: this.#bytesOf(at),
      send: { count: 1, queueId: chosen, isClassic: true, isOrdered: false, firstChecks: [] },
      quotaUser: this.#userOf(at),
      context: this.#context,
    });
    this.#late.set(at, outcome);
  }

  #keptRequest(): SendDraftsRequest {
    return {
      kind: 'sendDrafts',
      topics: this.#request.topics,
      drafts: Buffer.concat(this.#kept.map((at) => this.#bytesOf(at))),
      quotaUsers: quotaRunsOf(this.#kept.map((at) => this.#userOf(at))),
      sends: [],
    };
  }

  /** Gives the receipts and outcomes of the kept drafts their positions in the whole request. */
  #spreadOut(own: PlainAnswer | null): PlainAnswer {
    const receipts = declinedReceipts(this.#layouts.length);
    if (own === null) return { kind: 'draftsSent', receipts, outcomes: [] };
    const { sizeBytes } = DRAFT_RECEIPT;
    this.#kept.forEach((at, index) => {
      const receipt = own.receipts.subarray(index * sizeBytes, (index + 1) * sizeBytes);
      receipts.set(receipt, at * sizeBytes);
    });
    const outcomes = own.outcomes.map((each) => ({ ...each, number: this.#kept[each.number]! })); // one of them
    return { kind: 'draftsSent', receipts, outcomes };
  }

  #choiceOf({ at }: MessageLayout): number | undefined {
    const chosen = this.#view.getUint32(at + QUEUE_ID_AT);
    return chosen === ANY_QUEUE ? undefined : chosen;
  }

  #bytesOf(position: number): Uint8Array {
    const { at, sizeBytes } = this.#layouts[position]!; // the caller's position
    return this.#request.drafts.subarray(at, at + sizeBytes);
  }

  #userOf(position: number): string | undefined {
    return this.#request.quotaUsers.findLast(({ from }) => from <= position)?.user;
  }
}
