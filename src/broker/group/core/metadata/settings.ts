/** The settings in force on this node. Services ask at each use, so a change needs no restart. */

import {
  CLUSTER_SETTINGS,
  type OwnSettings,
  rowsOfValues,
  SETTING_KEYS,
  type SettingKey,
  type SettingValues,
  unrecordedDefault,
  valuesOfRows,
  withDefaults,
} from '../../../../protocol/cluster-settings.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { SettingRow } from '../../../../protocol/requests/settings.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { catalogueHead } from '../../../../store/state/features/catalogue/tables.ts';
import { wasKeptByDefault } from '../../../../store/state/features/keeping/tables.ts';
import { OF_CLUSTER, settingRows } from '../../../../store/state/features/settings/settings.ts';
import type { Tables } from '../../../../store/state/tables/tables.ts';

interface Known {
  readonly tables: Tables;
  readonly version: number;
  readonly ofCluster: OwnSettings;
  /** Settings by topic number, only for topics that have a value of their own. */
  readonly ofTopics: ReadonlyMap<number, OwnSettings>;
}

/** Invariant: `#known` is used only while the tables and the version of the settings table are unchanged. */
export class Settings {
  readonly own: OwnSettings;
  /** This process founded its broker group, so the group was not upgraded from an earlier version. */
  readonly isFounder: boolean;
  /** For keys that the log lacks: the most generous value of the members, once this leader has heard them. */
  gathered: readonly SettingRow[] = [];
  readonly #state: DerivedState;
  #known: Known | null = null;

  constructor(state: DerivedState, own: OwnSettings = {}, isFounder = false) {
    this.#state = state;
    this.own = own;
    this.isFounder = isFounder;
  }

  /** The topic's value, or the cluster's, or this node's own, or the default. Cheap enough for each send. */
  get<Key extends SettingKey>(key: Key, topic?: string): SettingValues[Key] {
    const { ofCluster, ofTopics } = this.#read();
    const isAsked = topic !== undefined && ofTopics.size > 0;
    const ofTopic = isAsked ? ofTopics.get(this.#state.topicNumber(topic))?.[key] : undefined;
    // Each source has values of the key's form.
    return (ofTopic ?? ofCluster[key] ?? this.own[key] ?? this.#default(key)) as SettingValues[Key];
  }

  /** What the log says for the whole cluster. */
  get recorded(): OwnSettings {
    return this.#read().ofCluster;
  }

  /** This node's values for the keys that the log lacks. They apply while this node leads. */
  unrecorded(): readonly (SettingRow & { readonly key: SettingKey })[] {
    return rowsOfValues(this.all()).filter(({ key }) => this.recorded[key] === undefined);
  }

  all(topic?: string): SettingValues {
    const entries = SETTING_KEYS.map((key) => [key, this.get(key, topic)]);
    return withDefaults(Object.fromEntries(entries));
  }

  #default(key: SettingKey) {
    if (key === 'keep-unconsumed' && this.#state.featureLevel < LEVEL_OF.keepOwed)
      return wasKeptByDefault(this.#state.tables);
    // A new broker group may have joined an upgraded cluster.
    const isNew = this.isFounder && this.#state.rows(catalogueHead).get({}) === null;
    return isNew ? CLUSTER_SETTINGS[key].standard : unrecordedDefault(key);
  }

  #read(): Known {
    const { tables } = this.#state;
    const table = tables.of(settingRows);
    if (this.#known?.tables === tables && this.#known.version === table.version) return this.#known;
    const ofTopics = new Map<number, OwnSettings>();
    for (const row of table.rows()) {
      ofTopics.set(row.topicNumber, { ...ofTopics.get(row.topicNumber), ...valuesOfRows([row]) });
    }
    const ofCluster = ofTopics.get(OF_CLUSTER.topicNumber) ?? {};
    ofTopics.delete(OF_CLUSTER.topicNumber);
    this.#known = { tables, version: table.version, ofCluster, ofTopics };
    return this.#known;
  }
}
