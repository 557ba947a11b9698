/** Operators list and change the settings of the cluster (../cluster-settings.ts). */
import { LEVEL_OF } from '../level-of.ts';
import { onCluster } from '../security/access.ts';
import { field, flag, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { confirmedPlan, planField } from './discards.ts';

/** Topics and consumer groups that the plan of one broker group names. */
export const PLAN_LISTED_MAX = 20;

export const settingRow = { key: field(1, text), value: field(2, text) };

const deletion = {
  topic: field(1, text),
  /** If empty, the count covers all messages; otherwise those that this consumer group has not finished. */
  group: field(2, text),
  messageCount: field(3, u64),
};

/** What the change means for one broker group. */
const plan = {
  brokerGroup: field(1, text),
  /** The value in force before the change. */
  before: field(2, text),
  /** The value before was recorded for the cluster, and was not the leader's own. */
  wasRecorded: field(3, flag),
  /** What retention deletes at once under the new value. Only in a dry run. */
  deletedBytes: field(4, u64),
  deletedCount: field(5, u64),
  /** The largest first, and those of consumer groups before the others. */
  deletions: field(6, list(deletion)),
  /** Includes the deletions that are not listed. */
  deletionCount: field(7, u32),
  /** What consumer groups lose, for the change to carry. Only in a dry run of a retention. */
  planned: planField(8),
};

export const settingPut = defineRequest('settingPut', 2000, {
  needs: 'operator',
  since: LEVEL_OF.settings,
  fields: {
    ...settingRow,
    /** The value is for this topic alone. An empty value then returns the topic to the cluster's. */
    topic: field(3, optional(text)),
    isDryRun: field(4, flag),
    actor: actorOfRequest(5),
    /** A tool addresses only the asked broker group. The change is then refused if the cluster has others. */
    isForThisGroup: field(6, optional(flag)),
    /** A value that is recorded already stays. */
    isIfUnrecorded: field(7, optional(flag)),
    /** A dry run judges ages at the time of this plan. */
    confirmed: confirmedPlan(8),
  },
  answer: answer('settingPut', 2000, { plans: field(1, list(plan)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, plans: [...a.plans, ...b.plans] }),
  catalogueItems: ({ topic, key }) => [topic === undefined ? ['setting', key] : ['topic', topic]],
});

const described = {
  ...settingRow,
  brokerGroup: field(3, text),
  /** false: the value is from the present leader's own settings. */
  isRecorded: field(4, flag),
  /** Empty: the value is the cluster's. */
  topic: field(5, text),
  /** If not recorded: the most generous value of the members, once the leader has heard them. */
  gathered: field(6, optional(text)),
};

export const settingList = defineRequest('settingList', 2001, {
  needs: [onCluster('get')],
  since: LEVEL_OF.settings,
  fields: {},
  answer: answer('settings', 2001, { settings: field(1, list(described)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, settings: [...a.settings, ...b.settings] }),
});

export type SettingRow = ValueOf<typeof settingRow>;
export type SettingPutRequest = RequestOf<typeof settingPut>;
export type SettingPlan = ValueOf<typeof plan>;
export type SettingDescription = ValueOf<typeof described>;
