/** The front's copy of topics, consumer groups, users, quotas, settings and the status of its node. cluster/front-link.ts fills it. */
import { valuesOfRows, withDefaults } from '../../protocol/cluster-settings.ts';
import { type QuotaKey, quotaId } from '../../protocol/quota.ts';
import type { LocalView } from '../common/broker-api.ts';
import type * as views from '../common/views.ts';

/** Invariant: only `take` changes the copy, in one synchronous step, and listeners run after the change. */
export class StateCopy implements LocalView {
  readonly #topics = new Map<string, views.TopicView>();
  readonly #consumerGroups = new Map<string, views.ConsumerGroupView>();
  readonly #users = new Map<string, views.User>();
  /** Limits by `quotaId`. */
  readonly #limits = new Map<string, number>();
  /** The measures that have ever had a quota. Lets each send skip building the ids of the other measures. */
  readonly #measures = new Set<QuotaKey['measure']>();
  #settings = withDefaults({});
  readonly #userListeners: (() => void)[] = [];
  #last: views.StateUpdate | null = null;

  readonly access: views.UsersView = {
    user: (name) => this.#users.get(name) ?? null,
    all: () => this.#users.values(),
    isEmpty: () => this.#users.size === 0,
    watch: (listener) => void this.#userListeners.push(listener),
  };
  readonly topic = (name: string) => this.#topics.get(name) ?? null;
  readonly group = (name: string) => this.#consumerGroups.get(name) ?? null;
  readonly quotas = {
    count: 0,
    limitOf: (key: QuotaKey) =>
      this.#measures.has(key.measure) ? this.#limits.get(quotaId(key)) : undefined,
  };
  readonly settings = () => this.#settings;
  readonly liveNodes = () => this.#last?.liveNodes ?? [];
  readonly isLeaving = () => this.#last?.isLeaving === true;
  readonly hasLeader = () => this.#last?.hasLeader === true;

  readonly take = (update: views.StateUpdate): void => {
    const limits = update.quotas.map((row) => ({ name: quotaId(row), value: row.limit || null }));
    change(this.#topics, update.topics, update.isWhole);
    change(this.#consumerGroups, update.consumerGroups, update.isWhole);
    change(this.#users, update.users, update.isWhole);
    change(this.#limits, limits, update.isWhole);
    for (const { measure } of update.quotas) this.#measures.add(measure);
    this.quotas.count = this.#limits.size;
    if (update.settings.length > 0) this.#settings = withDefaults(valuesOfRows(update.settings));
    this.#last = update;
    if (update.isWhole || update.users.length > 0)
      for (const listener of this.#userListeners) listener();
  };
}

function change<T>(map: Map<string, T>, rows: views.Rows<T>, isWhole: boolean): void {
  if (isWhole) map.clear();
  for (const { name, value } of rows) {
    if (value === null) map.delete(name);
    else map.set(name, value);
  }
}
