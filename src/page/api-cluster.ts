/** The part of the page's API (api.ts) that is about clients, the last hour, placement, topics, users, quotas and settings. */

import type { PurgePlan, QuotaDescription, UserDescription } from '../protocol/broker-api.ts';
import type { SilentGroup } from '../protocol/failure-reason.ts';
import type { Quota } from '../protocol/quota.ts';
import type { AccessRuleDescription } from '../protocol/requests/access.ts';
import type { DiscardPlan, Expiry } from '../protocol/requests/discards.ts';
import type { WithIds } from '../protocol/requests/item-ids.ts';
import type { ListedClient } from '../protocol/requests/page-activity.ts';
import type { SettingDescription, SettingPlan } from '../protocol/requests/settings.ts';
import type {
  GroupUnsubscribeRequest,
  UnsubscribedPart,
} from '../protocol/requests/unsubscribe.ts';
import type { TopicSettings } from '../protocol/topic-settings.ts';

/** Numbers are strings, because they are URL parameters. */
export interface ListQuery {
  /** A substring of the name to search for. */
  readonly find?: string;
  readonly sort?: string;
  readonly from?: string;
}

export type { SilentGroup };

/** A part of the cluster may not have answered. */
export interface Incomplete {
  readonly silent: readonly SilentGroup[];
}

export interface Paged<Row> extends Incomplete {
  readonly rows: readonly Row[];
  /** Number of matches. */
  readonly count: number;
  readonly from: number;
}

/** A topic or a consumer group. If neither is given, the subject is the whole cluster. */
export interface Subject {
  readonly topic?: string;
  readonly group?: string;
}

export interface ClusterQuestions {
  clients: { asks: ListQuery & Subject & { readonly role?: string }; answer: ClientPage };
  history: { asks: Subject; answer: History };
  placement: { asks: ListQuery & { readonly brokerGroup?: string }; answer: PlacementPage };
  users: { asks: ListQuery & { readonly name?: string }; answer: Paged<UserDescription> };
  quotas: { asks: ListQuery; answer: Paged<QuotaRow> };
  settings: {
    asks: Subject;
    answer: Incomplete & { readonly settings: readonly SettingDescription[] };
  };
  /** These two fail if a broker group does not answer. */
  discardPlan: {
    asks: { readonly topic: string } & { readonly [Name in keyof Expiry]?: string };
    answer: DiscardPlan;
  };
  purgePlan: {
    asks: { readonly topic: string };
    answer: WithIds & { readonly plans: readonly GroupPurgePlan[] };
  };
}

interface WithPlan {
  readonly confirmed?: DiscardPlan | undefined;
}

interface OfUser {
  readonly user: string;
}

/** The server generates the secret, and no later answer contains it. */
export interface Confirmed {
  /** The broker groups that have not confirmed the change. They copy it from the catalogue. */
  readonly lacking: readonly SilentGroup[];
}

export interface Secret extends Confirmed {
  readonly secret: string;
}

export interface ClusterChanges {
  topicCreate: { asks: NewTopic; answer: Confirmed };
  topicKeep: {
    asks: WithPlan & { readonly topic: string; readonly keepsUnconsumed: boolean };
    answer: Confirmed;
  };
  topicEdit: { asks: TopicEdit & WithPlan; answer: Confirmed };
  /** The offsets come from a plan, so that messages stored since then are kept. */
  topicPurge: {
    asks: WithIds & {
      readonly topic: string;
      readonly withDelayed: boolean;
      readonly plans: readonly (WithPlan & {
        readonly brokerGroup: string;
        readonly beforeOffset: number;
      })[];
    };
    answer: object;
  };
  topicDelete: { asks: WithIds & WithPlan & { readonly topic: string }; answer: object };
  settingSet: {
    asks: WithPlan & { readonly key: string; readonly value: string; readonly isDryRun: boolean };
    answer: Confirmed & { readonly plans: readonly SettingPlan[] };
  };
  groupUnsubscribe: {
    asks: Omit<GroupUnsubscribeRequest, 'kind' | 'actor'>;
    answer: Pick<GroupUnsubscribeRequest, 'ids'> & { readonly parts: readonly UnsubscribedPart[] };
  };
  groupPause: { asks: { readonly group: string; readonly isPaused: boolean }; answer: Confirmed };
  userAdd: { asks: OfUser & { readonly isSuper: boolean }; answer: Secret };
  userRotate: { asks: OfUser & { readonly keepOldMs: number }; answer: Secret };
  userSet: {
    asks: OfUser & { readonly isSuper?: boolean; readonly isEnabled?: boolean };
    answer: Confirmed;
  };
  userDelete: { asks: OfUser; answer: Confirmed };
  ruleAdd: { asks: OfUser & AccessRuleDescription; answer: Confirmed };
  /** Takes the actions out of all the user's rules for the resource. */
  ruleRemove: {
    asks: OfUser & Omit<AccessRuleDescription, 'isDenied' | 'sources'>;
    answer: Confirmed;
  };
  /** A limit of 0 removes the quota. */
  quotaSet: { asks: { readonly quotas: readonly Quota[] }; answer: Confirmed };
}

export type GroupPurgePlan = PurgePlan & { readonly brokerGroup: string };

/** Omitted fields stay as they are, and so do the types if none is given. */
export interface TopicEdit extends TopicSettings {
  readonly topic: string;
  readonly messageTypes: readonly number[];
  readonly queueCount?: number;
  readonly permission?: number;
  readonly minRetentionMs?: number;
  readonly maxRetentionMs?: number;
}

export interface NewTopic extends TopicSettings {
  readonly topic: string;
  /** Absent: as many as `topic create` chooses. */
  readonly queueCount?: number;
  /** Empty: every type. */
  readonly messageTypes: readonly number[];
  readonly isFixed: boolean;
}

export interface ClientRow extends Omit<ListedClient, 'node'> {
  readonly nodes: readonly string[];
}

export interface ClientPage extends Paged<ClientRow> {
  readonly producerCount: number;
  readonly consumerCount: number;
  /** There are more clients than are listed and counted. */
  readonly isCut: boolean;
  readonly silentNodes: readonly string[];
}

/** Rates are in messages per second; null if unknown. */
export interface HistoryPoint {
  readonly atMs: number;
  readonly stored: number | null;
  readonly delivered: number | null;
  readonly lag: number | null;
}

export interface History extends Incomplete {
  readonly points: readonly HistoryPoint[];
}

/** What one broker group has of a topic. */
export interface TopicPart {
  readonly brokerGroup: string;
  /** The queues that take new messages. */
  readonly queueCount: number;
  /** null: the topic is spread. */
  readonly queueIds: readonly number[] | null;
  readonly messageCount: number;
  readonly hasOrder: boolean;
}

export interface PlacementRow {
  readonly topic: string;
  readonly isFixed: boolean;
  readonly parts: readonly TopicPart[];
}

export interface PlacementPage extends Paged<PlacementRow> {
  readonly totals: readonly {
    readonly brokerGroup: string;
    readonly topicCount: number;
    readonly queueCount: number;
    readonly messageCount: number;
  }[];
}

export type QuotaRow = QuotaDescription;
