/** Keeps the set of imported queues equal to what RocketMQ has now. */
import { mapBounded } from '../../base/map-bounded.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { Copier, Follower } from './copier.ts';
import { type Destination, type PlacedTopic, REQUESTS_AT_ONCE_MAX } from './destination.ts';
import {
  type ImportPlan,
  type PlannedQueue,
  type PlannedTopic,
  planImport,
  progressOf,
  type Selection,
  type SourceBroker,
} from './plan.ts';
import { blockerError, configFindings, findingText } from './readiness.ts';
import { survey, surveyBroker } from './source.ts';

interface FollowersOptions {
  readonly source: SourceCluster;
  readonly selection: Selection;
  readonly note: (text: string) => void;
}

interface FollowedTopic {
  /** A value that changes when the topic has to be placed again. */
  readonly form: string;
  readonly placed: PlacedTopic;
  readonly followers: Map<string, Follower>;
}

export class ImportedQueues {
  /** The RocketMQ brokers, in order of their names. An unreachable broker stays as it was last seen. */
  brokers: readonly SourceBroker[] = [];
  plan: ImportPlan = { topics: [], groups: [], omitted: [], doubts: new Map() };
  /** The parts of RocketMQ that the last refresh could not read, in words. */
  unseen: readonly string[] = [];
  readonly #options: FollowersOptions;
  readonly #destination: Destination;
  readonly #copier: Copier;
  readonly #topics = new Map<string, FollowedTopic>();
  readonly #reported = new Set<string>();
  #hasBegun = false;

  constructor(options: FollowersOptions, destination: Destination, copier: Copier) {
    this.#options = options;
    this.#destination = destination;
    this.#copier = copier;
  }

  get all(): readonly Follower[] {
    return [...this.#topics.values()].flatMap(({ followers }) => [...followers.values()]);
  }

  of(topic: string): readonly Follower[] {
    return [...(this.#topics.get(topic)?.followers.values() ?? [])];
  }

  has(follower: Follower): boolean {
    return this.#topics.get(follower.topic)?.followers.get(keyOf(follower.queue)) === follower;
  }

  get rekeyedTopics(): readonly string[] {
    const placed = [...this.#topics.values()].map((each) => each.placed);
    return placed.filter(isRekeyed).map(({ topic }) => topic);
  }

  /** Brokers from which an earlier run has imported, and which the name servers do not list. */
  get absentBrokers(): readonly string[] {
    const rows = [...this.#topics.values()].flatMap(({ placed }) => placed.progress);
    const names = new Set(rows.map(({ source }) => source.replace(/ %RETRY%.*/, '')));
    return [...names].filter((name) => this.brokers.every(({ broker }) => broker !== name));
  }

  /** Reads the topics, groups and offsets of RocketMQ, and takes up whatever is new. */
  async refresh(): Promise<void> {
    const { selection, source } = this.#options;
    // An empty spare queue has no destination yet, because RocketMQ may soon open it to producers. That is checked
    // after the queue's first message was seen.
    const filled = await this.#filledSpares();
    await this.#survey();
    // All messages of a topic or queue that appears later are new.
    const isLate = this.#hasBegun && selection.beginning === 'latest';
    const beginning = isLate ? 'unconsumed' : selection.beginning;
    const plan = planImport(
      this.brokers,
      source.clusterNames,
      { ...selection, beginning },
      this.plan.topics,
    );
    this.#report(plan);
    await this.#destination.followGroups(plan.groups);
    await this.#place(plan.topics);
    const missing = plan.topics.flatMap(({ topic }) => this.#unbegun(topic));
    const due = missing.filter(
      ({ placed, queue }) =>
        !queue.isSpare || filled.has(keyOf(queue)) || progressOf(placed.progress, queue) !== null,
    );
    await mapBounded(due, REQUESTS_AT_ONCE_MAX, async ({ placed, queue, followers }) => {
      followers.set(keyOf(queue), await this.#copier.begin(placed, queue, placed.progress));
    });
    this.plan = plan;
    if ((await this.#filledSpares()).size > 0) await this.refresh();
    this.#hasBegun = true;
  }

  async #survey(): Promise<void> {
    const { source } = this.#options;
    if (!this.#hasBegun) {
      this.brokers = await survey(source);
      return;
    }
    const unseen: string[] = [];
    const orUnseen = async <T>(what: string, read: () => Promise<T>, otherwise: T): Promise<T> => {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof SourceError) || error.remedy !== null) throw error;
        unseen.push(`${what} (${error.message})`);
        return otherwise;
      }
    };
    const listed = await orUnseen('the list of brokers', () => source.findBrokers(), []);
    const known = new Map(this.brokers.map((each) => [each.broker, each]));
    const names = [...new Set([...listed, ...source.masterless, ...known.keys()])].sort();
    const found = names.map((name) =>
      orUnseen(`the topics of ${name}`, () => surveyBroker(source, name), known.get(name)),
    );
    this.brokers = (await Promise.all(found)).filter((each) => each !== undefined);
    this.unseen = unseen;
  }

  /** Reports once what will differ here. A topic that is fenced after its import has begun stops nothing. */
  #report(plan: ImportPlan): void {
    const fresh = configFindings(this.brokers, plan).filter(
      (each) => !this.#reported.has(findingText(each)),
    );
    const blocker = fresh.find(
      ({ isBlocking, topic = '' }) => isBlocking && !this.#topics.has(topic),
    );
    if (blocker !== undefined) throw blockerError(blocker);
    for (const finding of fresh) {
      this.#reported.add(findingText(finding));
      this.#options.note(findingText(finding));
    }
  }

  async #place(topics: readonly PlannedTopic[]): Promise<void> {
    const forms = new Map(topics.map((each) => [each.topic, formOf(each)]));
    for (const [topic, { followers }] of this.#topics)
      if (!forms.has(topic)) this.#drop(topic, followers.values());
    await this.#destination.requireSameTopics(
      [...this.#topics.values()].map((each) => each.placed),
    );
    const changed = topics.filter(
      ({ topic }) => this.#topics.get(topic)?.form !== forms.get(topic),
    );
    for (const placed of await this.#destination.placeTopics(changed)) {
      const { topic, queues } = placed;
      const before = this.#topics.get(topic);
      const keys = new Set(queues.map(keyOf));
      const old = [...(before?.followers ?? [])];
      this.#drop(
        topic,
        old.filter(([key]) => !keys.has(key)).map(([, follower]) => follower),
      );
      const followers = new Map(old.filter(([key]) => keys.has(key)));
      this.#topics.set(topic, { form: formOf(placed), placed, followers });
      if (isRekeyed(placed) && (before === undefined || !isRekeyed(before.placed))) {
        this.#options.note(
          `${topic}: a producer that selects queues finds another queue for a key here than at RocketMQ. To keep the order, stop such producers, and start them here when the consumers have no lag`,
        );
      }
    }
  }

  #drop(topic: string, followers: Iterable<Follower>): void {
    this.#topics.delete(topic);
    for (const { queue, next, end } of followers) {
      if (next >= end) continue;
      this.#options.note(
        `${queue.topic}/${queue.queueId} of ${queue.broker} was removed with ${end - next} messages that were not imported, from ${next} on`,
      );
    }
  }

  #unbegun(topic: string) {
    const followed = this.#topics.get(topic);
    if (followed === undefined) return [];
    const { placed, followers } = followed;
    // A queue that was added to an imported topic has only new messages.
    const isAdded = (queue: PlannedQueue) =>
      queue.begins === 'latest' && placed.progress.length > 0;
    return placed.queues
      .filter((queue) => !followers.has(keyOf(queue)))
      .map((queue) => (isAdded(queue) ? { ...queue, begins: 'unconsumed' as const } : queue))
      .map((queue) => ({ placed, queue, followers }));
  }

  async #filledSpares(): Promise<ReadonlySet<string>> {
    const spares = [...this.#topics.keys()]
      .flatMap((topic) => this.#unbegun(topic))
      .map(({ queue }) => queue)
      .filter(({ isSpare }) => isSpare && this.unseen.length === 0);
    const ends = await mapBounded(spares, REQUESTS_AT_ONCE_MAX, (queue) =>
      this.#options.source.end(queue).catch((error: unknown) => {
        // The survey reports the broker that does not answer.
        if (error instanceof SourceError && error.code === null) return 0;
        throw error;
      }),
    );
    return new Set(spares.filter((_, i) => ends[i] !== 0).map(keyOf));
  }
}

const keyOf = ({ broker, topic, queueId }: PlannedQueue): string => `${queueId} ${topic} ${broker}`;

const formOf = ({ queues, isReadOnly }: PlannedTopic): string =>
  `${isReadOnly} ${queues.map((queue) => `${keyOf(queue)} ${queue.isSpare}`).join()}`;

const isRekeyed = ({ topic, keepsKeys, isReadOnly }: PlacedTopic): boolean =>
  !keepsKeys && !isReadOnly && !topic.startsWith('%');
