/**
 * When each connection last pulled each queue, and from which incarnation of the topic. Pulls are the only sign of how classic
 * consumers have divided the queues.
 */

import { type Bound, type Lease, Shares } from '../../../../base/shares.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { ConnectedConsumer } from '../../../../protocol/requests/activity.ts';
import { type AnswerTo, BrokerError, type PullRequest } from '../../../common/broker-api.ts';
import { checkNameSizes } from '../../../common/request-bounds.ts';
import { CLASSIC_SHARES, REMOTING_LIMITS as LIMITS } from '../limits.ts';
import type { Peer } from './peer.ts';

type GroupQueue = Pick<PullRequest, 'group' | 'topic' | 'queueId'>;
type Origin = Pick<PullRequest, 'topicNumber' | 'answeredEpoch'>;

const QUEUE_ID_MAX = 0xffff;
const NO_GROUP = '';

/** Invariant: all notes are keyed weakly by their connection, so they end with it. */
export class LastPulls {
  readonly #clock: Clock;
  /** The last answers to broadcasting members. */
  readonly #answers = new WeakMap<object, Map<string, Origin & { readonly nextOffset: number }>>();
  /** The offset of the next pull, for queues whose last answer named a follower. */
  readonly #atFollower = new WeakMap<object, Map<string, number>>();
  /** The queues whose first offset was asked for, and those in which a lite pull of a consumer group was answered. */
  readonly #seeks = new WeakMap<object, Set<string>>();
  /** The end of each queue in the last answer to a pull that told how many messages it knew. */
  readonly #toldEnds = new WeakMap<object, Map<string, number>>();
  readonly #pulledAtMs = new WeakMap<object, Map<string, number>>();
  readonly #shares: Shares;
  readonly #counted = new WeakMap<object, { readonly lease: Lease; count: number }>();

  constructor(clock: Clock, bound: Bound = CLASSIC_SHARES.queues) {
    this.#shares = new Shares(bound);
    this.#clock = clock;
  }

  /**
   * Call before any other note about the pull: it charges the connection's share for all of them.
   * @throws BrokerError
   */
  note(connection: Peer, { group, topic, queueId }: GroupQueue): void {
    checkNameSizes({ group, topic });
    const key = `${queueId} ${group} ${topic}`;
    const queues = this.#pulledAtMs.get(connection) ?? new Map<string, number>();
    if (!queues.has(key)) this.#countOneMore(connection);
    if (queues.size >= LIMITS.commitsRememberedMax) queues.clear();
    this.#pulledAtMs.set(connection, queues.set(key, this.#clock.monotonicMs()));
  }

  /** Charges the connection's share for a queue that it has only asked about, and not pulled. @throws BrokerError */
  noteQuestion(connection: Peer, { topic, queueId }: Omit<GroupQueue, 'group'>): void {
    this.note(connection, { group: NO_GROUP, topic, queueId });
  }

  /** Java's lite pull consumer asks for the first offset of a queue in `seek`, and at no other time. */
  noteSeek(connection: Peer, { topic, queueId }: Omit<GroupQueue, 'group'>): void {
    this.noteQuestion(connection, { topic, queueId });
    this.#addSeek(connection, `${queueId} ${topic}`);
  }

  noteLiteAnswer(connection: object, { group, topic, queueId }: GroupQueue): void {
    this.#addSeek(connection, `${queueId} ${group} ${topic}`);
  }

  /** Whether a lite pull consumer begins the queue on this connection, after a seek. */
  isSeeking(connection: object, { group, topic, queueId }: GroupQueue): boolean {
    const seeks = this.#seeks.get(connection);
    return seeks?.has(`${queueId} ${topic}`) === true && !seeks.has(`${queueId} ${group} ${topic}`);
  }

  #addSeek(connection: object, key: string): void {
    const seeks = this.#seeks.get(connection) ?? new Set<string>();
    if (seeks.size >= LIMITS.commitsRememberedMax) seeks.clear();
    this.#seeks.set(connection, seeks.add(key));
  }

  #countOneMore({ seat, signal }: Peer): void {
    const own = this.#counted.get(seat) ?? { lease: this.#shares.lease(seat.holder), count: 0 };
    if (signal.aborted || own.count >= LIMITS.commitsRememberedMax) return;
    const refusal = own.lease.resize(own.count + 1);
    if (refusal !== null) throw new BrokerError('busy', refusal);
    if (own.count++ > 0) return;
    this.#counted.set(seat, own);
    signal.addEventListener('abort', () => own.lease.resize(0));
  }

  /**
   * The incarnation of the topic and the span from which a broadcasting member has its offset. They are unknown for an
   * offset beyond the last answer's: the member has taken the queue anew, and read its file.
   */
  originOf(connection: object, { group, topic, queueId }: GroupQueue, offset: number): Origin {
    const last = this.#answers.get(connection)?.get(`${queueId} ${group} ${topic}`);
    if (last === undefined || offset > last.nextOffset) return {};
    return { topicNumber: last.topicNumber, answeredEpoch: last.answeredEpoch };
  }

  /** The messages from the offset on that existed before the client made this pull: the previous answer has told of them. */
  knownCountOf(connection: object, { group, topic, queueId }: GroupQueue, offset: number): number {
    const end = this.#toldEnds.get(connection)?.get(`${queueId} ${group} ${topic}`) ?? 0;
    return Math.max(0, Math.min(end - offset, 0xffff_ffff));
  }

  /** An offset refers to a re-created topic only once the member has pulled from that topic's beginning. */
  answered(connection: object, request: PullRequest, pulled: AnswerTo<PullRequest>): void {
    const { group, topic, queueId, queueOffset } = request;
    const key = `${queueId} ${group} ${topic}`;
    if (request.knownCount !== undefined)
      remember(this.#toldEnds, connection, key, pulled.queueEnd);
    const { epoch: answeredEpoch, nextOffset, topicNumber } = pulled;
    if (topicNumber === undefined) return;
    const isOfFormerTopic = (request.topicNumber ?? topicNumber) !== topicNumber;
    if (isOfFormerTopic && queueOffset > pulled.queueMin) return;
    remember(this.#answers, connection, key, { answeredEpoch, nextOffset, topicNumber });
  }

  /**
   * Whether the answer names a follower for the next pull. A node cannot see under which id the client knows it, so
   * `same` repeats what the previous answer said.
   */
  suggestsFollower(
    connection: object,
    { group, topic, queueId, queueOffset }: PullRequest,
    { nextOffset, nextPullAt }: AnswerTo<PullRequest>,
  ): boolean {
    const key = `${queueId} ${group} ${topic}`;
    const known = this.#atFollower.get(connection);
    const stays = nextPullAt === 'same' && known?.get(key) === queueOffset;
    known?.delete(key);
    if (nextPullAt !== 'follower' && !stays) return false;
    remember(this.#atFollower, connection, key, nextOffset);
    return true;
  }

  queuesOf(connection: object, wanted: string): ConnectedConsumer['queues'] {
    const nowMs = this.#clock.monotonicMs();
    return [...(this.#pulledAtMs.get(connection) ?? [])].flatMap(([key, atMs]) => {
      const [queueId, group, topic = ''] = key.split(' ');
      if (group !== wanted || Number(queueId) < 0 || Number(queueId) > QUEUE_ID_MAX) return [];
      return { topic, queueId: Number(queueId), idleMs: Math.round(nowMs - atMs) };
    });
  }
}

function remember<Value>(
  table: WeakMap<object, Map<string, Value>>,
  connection: object,
  key: string,
  value: Value,
): void {
  const values = table.get(connection) ?? new Map<string, Value>();
  if (values.size >= LIMITS.commitsRememberedMax && !values.has(key)) values.clear();
  table.set(connection, values.set(key, value));
}
