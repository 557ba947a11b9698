/** The `mq-raft` command line: requests at the port for administration, and the views that the model is told of. */

import { QueueOffset } from '../../../src/base/units.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type DeadLetter,
} from '../../../src/broker/common/broker-api.ts';
import { askEvery } from '../../../src/client/every-group.ts';
import type { MqClient } from '../../../src/client/mq-client.ts';
import { NoNodesKnown } from '../../../src/client/node-directory.ts';
import { withIds } from '../../../src/client/with-ids.ts';
import { compressionOf } from '../../../src/protocol/compression/compressed-body.ts';
import { routeOf } from '../../../src/protocol/requests/broker-requests.ts';
import { isUnconfirmed } from '../../../src/protocol/requests/follower-reads.ts';
import { LETTER_HOLDS, type Letter, type Send } from '../model/facts.ts';
import type { Caller, Cluster } from '../world/cluster.ts';
import { patience } from '../world/patience.ts';
import { TOPICS, type World } from '../world/world.ts';
import { tokenOf } from './bodies.ts';
import type { ConsumerGroup } from './consumer-group.ts';

const CALL_MS = 10_000;
const PAUSE_MS = 500;

export interface KnownLetter {
  readonly brokerGroup: string;
  readonly letter: DeadLetter;
  readonly send: Send;
  readonly seen: Letter;
}

export interface SentRequest {
  readonly request: BrokerRequest;
  /** Absent: to every broker group. */
  readonly brokerGroup?: string | undefined;
}

export class Operator {
  /** The deletions, purges and resets so far, with their ids. */
  readonly sent: SentRequest[] = [];
  /** Those of them whose topic or consumer group has been deleted and created again. */
  readonly outdated = new Set<SentRequest>();
  /** When a request last had to be repeated. */
  repeatedMs = -1;
  repeatCount = 0;
  /** Topics between their deletion and their creation. */
  readonly remade = new Set<string>();
  readonly #world: World;
  readonly #cluster: Pick<Cluster, 'home' | 'names'>;
  readonly #client: MqClient;
  /** By broker group and consumer group: the letters of the last listing, and all since while the group is made anew. */
  readonly listed = new Map<string, readonly KnownLetter[]>();
  readonly #queueCounts = new Map<string, number>();

  constructor(world: World, cluster: Pick<Cluster, 'client' | 'home' | 'names'>) {
    this.#cluster = cluster;
    this.#world = world;
    const { timeline: clock } = world;
    const onCall: Caller['onCall'] = ({ retried }) => {
      if (retried) this.#noteRepeat();
    };
    this.#client = cluster.client({ brokerGroup: '', clock, isAlive: () => true, onCall }, CALL_MS);
  }

  /**
   * Asks until the outcome is known.
   *
   * @param brokerGroup left out: as the request declares
   * @returns null: it is refused
   */
  async ask<Request extends BrokerRequest>(
    request: Request,
    brokerGroup?: string,
  ): Promise<AnswerTo<Request> | null> {
    const { ledger, timeline } = this.#world;
    const goOn = patience(timeline);
    for (;;) {
      if (brokerGroup !== undefined && !this.#cluster.names.includes(brokerGroup)) return null;
      try {
        const answer = await this.#askCluster(request, brokerGroup);
        if (!isUnconfirmed(answer)) return answer;
        goOn(`${request.kind} still has an unconfirmed answer`);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        const code = error instanceof BrokerError ? error.code : null;
        if (!code?.endsWith('NotFound') && code !== 'timeout')
          ledger.tell(null, `${request.kind} fails: ${error.message}`);
        if (code !== null && !['timeout', 'busy', 'diskFull'].includes(code)) return null;
        goOn(`${request.kind} still fails: ${error.message}`);
      }
      this.#noteRepeat();
      await timeline.sleep(PAUSE_MS);
    }
  }

  #noteRepeat(): void {
    this.repeatedMs = this.#world.timeline.monotonicMs();
    this.repeatCount++;
  }

  /** @returns null: it is refused, or its outcome is not known */
  async askOnce<Request extends BrokerRequest>(request: Request, brokerGroup: string) {
    try {
      return await this.#askCluster(request, brokerGroup);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      this.#world.ledger.tell(null, `${request.kind} fails: ${error.message}`);
      return null;
    }
  }

  /** As the command line does: looks up the ids once, and repeats the request with them. */
  async askById<Request extends BrokerRequest>(named: Request, brokerGroup?: string) {
    const request = await withIds(named, async (question) => {
      const answer = await this.ask(question, brokerGroup);
      return answer ?? { ids: [] };
    });
    const answer = await this.ask(request, brokerGroup);
    if (answer !== null) this.sent.push({ request, brokerGroup });
    return answer;
  }

  /** Asks the broker group that has the catalogue, or its heir. */
  async askHome<Request extends BrokerRequest>(
    request: Request,
  ): Promise<AnswerTo<Request> | null> {
    for (;;) {
      const { home } = this.#cluster;
      const answer = await this.ask(request, home);
      if (answer !== null || this.#cluster.names.includes(home)) return answer;
      await this.#world.timeline.sleep(PAUSE_MS);
    }
  }

  #askCluster<Request extends BrokerRequest>(
    request: Request,
    brokerGroup?: string,
  ): Promise<AnswerTo<Request>> {
    // Each command is a new process, which asks the name server.
    this.#client.directory.forget();
    const ask = (name: string) => this.#client.askGroup(name, request);
    if (brokerGroup !== undefined) return ask(brokerGroup);
    const { names } = this.#cluster;
    if (routeOf(request).to === 'everyGroup') return askEvery(names, request, ask);
    return ask(this.#world.random.pick(names));
  }

  async createTopic(topic: string): Promise<void> {
    const { has, isSmall, ledger, onlooker, random, saw } = this.#world;
    const [queueCount, fromMs] = [
      isSmall ? random.pick([1, 1, 1, 1, 2]) : 1 + random.below(4),
      ledger.nowMs(),
    ];
    this.#queueCounts.set(topic, queueCount);
    // Priorities, lite topics and spread moves need a spread topic.
    const mayBeFixed =
      has('fixed topics') || (isSmall && ledger.hasSeveral && this.remade.has(topic));
    if (
      !mayBeFixed ||
      (this.remade.has(topic) ? random.chance(1, isSmall ? 2 : 3) : topic !== TOPICS[0])
    )
      return this.extendTopic(topic);
    const change = { topic, queueCount, messageTypes: [], mayCreate: true, isFixed: true };
    const answer = await this.ask({ kind: 'topicChange', ...change });
    if (answer === null) return;
    onlooker.createdFixed(topic);
    // Producers may have created the topic first, and a move may have converted it.
    ledger.fixings.push({ topic, isNew: answer.created, fromMs, untilMs: ledger.nowMs() });
    saw('fixed topics');
  }

  /** After a command that may have converted topics. */
  async noteFixings(fromMs: number): Promise<void> {
    const { ledger } = this.#world;
    for (const topic of this.#world.topics) {
      const askedMs = ledger.nowMs();
      if (this.remade.has(topic) || ledger.fixingOf(topic, askedMs, askedMs)) continue;
      const answer = await this.ask({ kind: 'topicDescribe', topic });
      const untilMs = ledger.nowMs();
      if (answer?.topic.isFixed !== true || ledger.isDeleted(topic, askedMs, untilMs)) continue;
      if (ledger.fixingOf(topic, untilMs, untilMs) === undefined)
        ledger.fixings.push({ topic, isNew: false, fromMs, untilMs });
    }
  }

  /** `topic create` again opens a spread topic in the broker groups that have come since. */
  async extendTopic(topic: string, queueCount = this.#queueCounts.get(topic) ?? 1): Promise<void> {
    const { ledger } = this.#world;
    const opening = { topic, fromMs: ledger.nowMs(), untilMs: Infinity };
    if (ledger.hasSeveral) ledger.openings.push(opening);
    await this.ask({ kind: 'topicPut', topic, queueCount });
    opening.untilMs = ledger.nowMs();
  }

  async createGroup({
    name: group,
    maxAttempts,
    deadLetterTopic,
    reader,
  }: ConsumerGroup): Promise<void> {
    const list = maxAttempts % 2 === 1 && { delaysMs: [1_000, 2_000, 4_000] };
    const policy = {
      maxAttempts,
      deadLetterTopic,
      firstDelayMs: 1_000,
      lastDelayMs: 4_000,
      ...list,
      ...(this.#world.has(LETTER_HOLDS) && reader.acknowledgesEach && { holdsOrder: true }),
    };
    const answer = await this.ask({ kind: 'groupChange', group, mayCreate: true, ...policy });
    if (answer !== null || deadLetterTopic === '') return;
    for (const name of this.#cluster.names)
      for (const { seen } of this.listed.get(`${name} ${group}`) ?? []) seen.isUnlisted = true;
  }

  async listLetters(group: ConsumerGroup): Promise<readonly KnownLetter[]> {
    const known: KnownLetter[] = [];
    for (const name of this.#cluster.names) known.push(...(await this.lettersIn(name, group)));
    return known;
  }

  async lettersIn(brokerGroup: string, group: ConsumerGroup) {
    const [key, wasClosed] = [`${brokerGroup} ${group.name}`, group.isClosed];
    const letters = await this.#readLetters(brokerGroup, group);
    const hidden = wasClosed || group.isClosed ? (this.listed.get(key) ?? []) : [];
    this.listed.set(key, [...hidden, ...letters]);
    return letters;
  }

  async #readLetters(brokerGroup: string, { name: group, reader }: ConsumerGroup) {
    const { has, ledger, timeline } = this.#world;
    const asked = { group, countMax: 256, ...(has('follower reads') && { allowsFollower: true }) };
    const known: KnownLetter[] = [];
    for (let from = QueueOffset(0); ;) {
      const page = await this.ask({ kind: 'deadLetterList', ...asked, from }, brokerGroup);
      for (const letter of page?.letters ?? []) {
        const isCompressed = letter.bodyEncoding === 'gzip';
        const token = tokenOf(letter.body, (isCompressed && compressionOf(letter.body)) || 'none');
        // Lite topics are stored beside the topic that clients name.
        const topic = letter.topic.replace('%LITE%', '');
        const send = ledger.find({ topic, token, bornMs: letter.bornTimestampMs });
        if (send === null) {
          ledger.violate(
            'unknown',
            `${group} has a letter of ${token} in ${letter.topic}`,
            null,
            reader,
          );
          continue;
        }
        const diedMs = letter.diedAtMs - timeline.wallMs() + ledger.nowMs();
        const { letterOffset } = letter;
        const seen = ledger.letterSeen(reader, send, { brokerGroup, letterOffset, diedMs });
        known.push({ brokerGroup, letter, send, seen });
      }
      if (page === null || page.next >= page.end) return known;
      from = page.next;
    }
  }

  /** @returns the lag of the group in all topics */
  async reportLag({ name: group }: ConsumerGroup): Promise<number> {
    const { ledger } = this.#world;
    const fromMs = ledger.nowMs();
    const queues = (await this.ask({ kind: 'groupDescribe', group }))?.group.queues ?? [];
    const lags = new Map<string, number>();
    for (const { topic, lag } of queues) lags.set(topic, (lags.get(topic) ?? 0) + lag);
    ledger.lagReports.push({ group, lags, fromMs, untilMs: ledger.nowMs() });
    return queues.reduce((sum, { lag }) => sum + lag, 0);
  }
}

/** Any other error is a bug. */
function isRefusal(error: unknown): error is BrokerError | NoNodesKnown {
  return error instanceof BrokerError ? error.code !== 'internal' : error instanceof NoNodesKnown;
}
