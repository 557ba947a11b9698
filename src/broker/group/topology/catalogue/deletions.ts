/**
 * Runs at the catalogue. A broker group that has not copied a topic's deletion still acknowledges sends to that name,
 * and deletes them when it catches up. So the deletion is unfinished, and the name is not free, until every member has
 * copied it. The caller's list of groups does not suffice: it can lack one that has just joined, or name only one.
 */
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  catalogueItems,
  catalogueJournal,
  itemKey,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { Head, Surroundings } from './head.ts';
import { activeMembers } from './topic-shares.ts';

/**
 * Invariant: a deletion leaves `#unconfirmed` only after every member has caught up past it, or when the catalogue is
 * replaced.
 */
export class Deletions {
  readonly #context: Surroundings;
  readonly #head: Head;
  /**
   * The version of each deletion that a member may not have copied, by item key. A new leader starts with all deletions
   * in the journal.
   */
  readonly #unconfirmed = new Map<string, number>();
  #read = { catalogueId: '', version: 0 };

  constructor(context: Surroundings, head: Head) {
    this.#context = context;
    this.#head = head;
  }

  /** Resolves once no broker group has a deleted topic of this name. @throws BrokerError timeout */
  async requireCopied(topic: string, timeoutMs: number): Promise<void> {
    this.#readJournal();
    if (!this.#unconfirmed.has(itemKey('topic', topic))) return;
    const askedAt = this.#read.version;
    const { brokerGroups, groupId } = this.#context;
    const others = activeMembers(this.#context).filter((each) => each !== groupId);
    await mapBounded(others, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
      try {
        await brokerGroups().ask(brokerGroup, { kind: 'catalogueCatchUp' }, timeoutMs);
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        throw brokerError('deletionNotCopied', { topic, brokerGroup, why: error });
      }
    });
    for (const [key, version] of this.#unconfirmed) {
      if (version <= askedAt) this.#unconfirmed.delete(key);
    }
  }

  /** Reads each line once, so that thousands of creations do not each read the whole journal. */
  #readJournal(): void {
    const { state } = this.#context;
    const head = this.#head.row;
    const isSame = head.catalogueId === this.#read.catalogueId;
    if (!isSame) this.#unconfirmed.clear();
    const from = { version: isSame ? this.#read.version + 1 : 0 };
    for (const { key, version } of state.rows(catalogueJournal).rows({}, from)) {
      // An item's id is the version at which it entered, so an earlier line is about a deleted topic of its name.
      const { id = Number.POSITIVE_INFINITY } = state.rows(catalogueItems).get({ key }) ?? {};
      if (splitKey(key).kind === 'topic' && version < id) this.#unconfirmed.set(key, version);
    }
    this.#read = head;
  }
}
