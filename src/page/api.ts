/**
 * The page's HTTP API: `GET /api/NAME?...` for queries, `POST /api/NAME` with JSON for changes. The page and the
 * broker's handlers (src/broker/front/http/api/) are both type-checked against this declaration.
 *
 * The API is private to the page of the same version. Programs should use `-o json` of the command line.
 */

import type { TaskReport } from '../base/task-progress.ts';
import type { ClusterAccount, ClusterLosses } from '../client/cluster-account.ts';
import type { ClusterAudit } from '../client/cluster-audit.ts';
import type { ClusterStatus } from '../client/cluster-status.ts';
import type { Located } from '../client/every-group.ts';
import type { MachineStatus } from '../client/machines.ts';
import type { NodeState } from '../client/node-state.ts';
import type { MessageTrace } from '../client/read-trace.ts';
import type { ResetPlan } from '../client/removal-calls.ts';
import type { AdminChange, AdminResponse } from '../protocol/admin/admin.ts';
import type { Allowance, Finding } from '../protocol/admin/admin-plan.ts';
import type { AdminEvent, MembersReport } from '../protocol/admin/admin-report.ts';
import type { Survival } from '../protocol/admin/survival.ts';
import type {
  Death,
  Decision,
  FoundMessage,
  GroupDescription,
  GroupLag,
  ReplayOutcome,
  RoomReport,
  TopicDescription,
} from '../protocol/broker-api.ts';
import type { FailureReason } from '../protocol/failure-reason.ts';
import type { Worded } from '../protocol/failures/reasons.ts';
import type { QueueHead } from '../protocol/requests/activity.ts';
import type { DelayedMessage } from '../protocol/requests/delayed.ts';
import type { Outlook } from '../protocol/requests/outlook.ts';
import type { FailureDomain, Lift, SitesReport } from '../protocol/requests/sites.ts';
import type { StandbyReport } from '../protocol/requests/standby.ts';
import type {
  ClusterChanges,
  ClusterQuestions,
  Incomplete,
  ListQuery,
  Paged,
} from './api-cluster.ts';
import type {
  BodyView,
  MessageQuery,
  QueuedQuery,
  RowQuery,
  SearchQuery,
  SearchStep,
  WholeMessage,
} from './api-messages.ts';

/** The URL parameters and the answer of each query, by name. */
export interface Questions extends ClusterQuestions {
  /** Requested first: identifies the node and the session's permissions. */
  session: { asks: Nothing; answer: Session };
  overview: { asks: Nothing; answer: Overview };
  checks: { asks: Nothing; answer: Checks };
  totals: { asks: Nothing; answer: Totals };
  topics: { asks: ListQuery & { readonly system?: string }; answer: TopicPage };
  topic: { asks: { readonly name: string }; answer: TopicView };
  groups: { asks: ListQuery & { readonly withLetters?: string }; answer: GroupPage };
  group: { asks: { readonly name: string }; answer: GroupView };
  /** The oldest unconsumed message of each queue, oldest first. */
  heads: {
    asks: { readonly name: string };
    answer: Incomplete & { readonly heads: readonly Head[] };
  };
  queued: { asks: QueuedQuery; answer: { readonly messageId: string } };
  find: { asks: { readonly id: string; readonly topic?: string }; answer: MessagePage };
  message: { asks: MessageQuery; answer: WholeMessage };
  trace: { asks: TraceQuery; answer: MessageTrace };
  row: { asks: RowQuery; answer: FoundView };
  rows: { asks: SearchQuery; answer: SearchStep };
  letters: { asks: LetterQuery; answer: LetterPage };
  waiting: { asks: Nothing; answer: Waiting };
  delayed: {
    asks: Readonly<Record<'topic' | 'key', string>>;
    answer: Incomplete & {
      readonly messages: readonly DelayedMessage[];
      readonly hasMore: boolean;
    };
  };
  account: {
    asks: AccountAsked & { readonly after?: string };
    answer: ClusterAccount & Incomplete;
  };
  losses: { asks: AccountAsked; answer: ClusterLosses & Incomplete };
  /** The account as `mq-raft account -o csv` prints it. */
  accountFile: {
    asks: AccountAsked & { readonly losses?: string };
    answer: { readonly csv: string };
  };
  outlook: { asks: { readonly topic?: string }; answer: Outlook & Incomplete };
  operations: { asks: { readonly group: string }; answer: Operations };
  audit: { asks: { readonly find?: string; readonly only?: string }; answer: ClusterAudit };
}

export interface Changes extends ClusterChanges {
  send: { asks: TestMessage; answer: { readonly messageId: string } };
  /** Called with `dryRun` for the plan and its checks, then with the hash of that plan. */
  operate: { asks: Operation; answer: AdminResponse };
  replay: { asks: ReplayOrder; answer: { readonly outcomes: readonly ReplayOutcome[] } };
  planReset: { asks: ResetRequest; answer: ResetPlan };
  reset: { asks: ResetRequest & ResetPlan; answer: ResetPlan };
  recall: {
    asks: Readonly<Record<'topic' | 'handle', string>>;
    answer: { readonly messageId: string };
  };
  decide: { asks: DecisionOrder; answer: { readonly repeated: boolean } };
}

export interface AccountAsked {
  readonly topic: string;
  readonly group?: string;
  /** `2026-11-20`, in UTC. */
  readonly day?: string;
}

type Nothing = Readonly<Record<string, never>>;

export interface Session {
  readonly nodeId: string;
  readonly groupId: string;
  readonly clusterId: string;
  readonly version: string;
  /** Sent with each change in the header `x-mq-raft-token`; null for a read-only session. */
  readonly token: string | null;
  /** null: anonymous. */
  readonly user: string | null;
  /** The name of a person who signed in through the identity provider, and has the rights of `user`. */
  readonly person: string | null;
  readonly hasProvider: boolean;
  readonly hasAccessControl: boolean;
  readonly mustSignIn: boolean;
  /** False for a user identified by a client certificate or an Authorization header. */
  readonly maySignOut: boolean;
}

export type { MachineStatus };

/** Where a browser goes to sign in, and what it must bring back. */
export interface SignInLink {
  readonly url: string;
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

export interface Overview {
  /** Empty if machines would add nothing to the nodes. */
  readonly machines: readonly MachineStatus[];
  readonly groups: readonly BrokerGroupView[];
  readonly nameServers: ClusterStatus['nameServers'];
}

/** What `mq-raft check` says. */
export interface Checks {
  readonly count: number;
  /** Those that did not pass, the failed ones first. */
  readonly open: readonly Finding[];
}

export type Head = QueueHead & { readonly brokerGroup: string };

export interface Totals extends Incomplete {
  /** null if unknown. */
  readonly messaging:
    | (LagAge & {
        readonly atMs: number;
        readonly topicCount: number;
        readonly messageCount: number;
        readonly delayedCount: number;
        /** Undecided transactions. */
        readonly openCount: number;
        /** Undecided transactions about which no producer is asked any more. */
        readonly parkedCount: number;
        /** At least this many transactions have no producer to ask. */
        readonly strandedCount: number;
        readonly groupCount: number;
        readonly lag: number;
        /** Dead letters that were not replayed. */
        readonly deadLetterCount: number;
        /** The consumer groups with the largest lag. */
        readonly behind: readonly GroupRow[];
        /** The consumer groups with the newest dead letters that were not replayed. */
        readonly failing: readonly GroupRow[];
        readonly failingCount: number;
      })
    | null;
}

export interface BrokerGroupView {
  readonly group: string;
  readonly cluster: string;
  readonly leader: string | null;
  readonly term: number | null;
  /** Failures that the group survives now; null without a leader. */
  readonly survives: number | null;
  readonly voters: readonly string[];
  /** The quorum size. */
  readonly needed: number;
  readonly liveVoterCount: number;
  /** The operation in progress, and who started it. */
  readonly underWay: { readonly action: string; readonly owner: string } | null;
  /** null if the group has no locations. */
  readonly sites: SitesView | null;
  /** null without standbys, or without a leader. */
  readonly standby: StandbyReport | null;
  /** What waits for `mq-raft resume`, in words. */
  readonly paused: string | null;
  readonly pausedReason?: FailureReason | undefined;
  readonly archive?: (Worded & { readonly isBehind: boolean }) | undefined;
  readonly nameConflict: string | null;
  readonly nodes: readonly NodeRow[];
}

export interface SitesView {
  readonly survival: Survival;
  /** The failure domain whose loss the group is declared to survive but would not; otherwise null. */
  readonly unmet: FailureDomain | null;
  /** The rule of two sites stops writes. */
  readonly isStalled: boolean;
  readonly lifted: Lift | null;
  readonly policy: SitesReport['policy'];
  /** null until the first failover. */
  readonly incarnation: number | null;
}

export interface NodeRow {
  readonly nodeId: string;
  readonly role: string;
  readonly state: NodeState;
  /** Why the node does not answer or is unhealthy; empty if it is fine. */
  readonly why: string;
  readonly reason?: FailureReason | undefined;
  readonly tasks: readonly TaskReport[];
  readonly isDrained: boolean;
  /** Region and zone are empty if unknown. */
  readonly region: string;
  readonly zone: string;
  /** Entries of the leader that are not on this node's disk; null if unknown. */
  readonly lag: number | null;
  readonly syncMsP99: number | null;
  readonly disk: RoomReport | null;
  readonly logBytes: number | null;
  readonly raft: string;
  readonly grpc: string | null;
  readonly http: string | null;
}

export interface TopicRow {
  readonly topic: string;
  readonly queueCount: number;
  readonly messageCount: number;
  readonly delayedCount: number;
  /** When the next delayed message is due; null if there is none. */
  readonly nextDeliveryAtMs: number | null;
  readonly messageTypes: readonly number[];
  readonly permission: number;
  /** A moving average; null if unknown. */
  readonly storedPerMinute: number | null;
}

export interface TopicPage extends Paged<TopicRow> {
  readonly atMs: number;
}

export interface TopicView extends Incomplete, LagAge {
  readonly topic: TopicDescription;
  /** The consumer groups with the largest lag. */
  readonly groups: readonly GroupRow[];
  /** Total, including the groups not listed. */
  readonly groupCount: number;
}

export interface GroupRow extends GroupLag, Pick<GroupDescription, 'isPaused' | 'isPartlyPaused'> {
  readonly maxAttempts: number;
  readonly deadLetters: GroupDescription['deadLetters'];
  readonly deadLetterTopic: string | null;
}

export interface LagAge {
  /** How long ago the lag of the listed consumer groups was computed; null: a moment ago. */
  readonly lagAgeMs: number | null;
}

export interface GroupPage extends Paged<GroupRow>, LagAge {
  readonly atMs: number;
}

export interface GroupView extends Incomplete {
  readonly group: GroupDescription;
}

export type MessageView = Omit<FoundMessage['message'], 'body' | 'bodyEncoding' | 'handle'> & {
  readonly body: BodyView;
};

export type FoundView = Located<Omit<FoundMessage, 'message'>> & { readonly message: MessageView };

export interface MessagePage extends Incomplete {
  readonly messages: readonly FoundView[];
  /** The look-up stopped at a limit. */
  readonly mayHaveMore: boolean;
}

/** The browser chooses id and time, so that a repeated request is recognised as a retry. */
export interface TestMessage {
  readonly topic: string;
  readonly onceKey?: string;
  readonly messageId: string;
  readonly bornAtMs: number;
  readonly body: string;
  /** An empty tag or message group means none. */
  readonly tag: string;
  readonly keys: readonly string[];
  readonly messageGroup: string;
}

/** Host and time of birth distinguish messages with the same id. */
export interface TraceQuery {
  readonly topic: string;
  readonly messageId: string;
  readonly bornHost: string;
  readonly bornAtMs: string;
  readonly brokerGroup?: string;
}

export interface LetterQuery {
  readonly group: string;
  readonly brokerGroup?: string;
  readonly before?: string;
}

export interface LetterView {
  /** Each broker group numbers its own dead letters. */
  readonly brokerGroup: string;
  readonly letterOffset: number;
  readonly topic: string;
  readonly messageId: string;
  readonly keys: readonly string[];
  readonly tag: string | null;
  readonly diedAtMs: number;
  readonly replayedAtMs: number | null;
  readonly isDiscarded: boolean;
  readonly isHolding: boolean;
  readonly death: Death | null;
  readonly body: BodyView;
}

export interface LetterPage extends Incomplete {
  /** Empty: the page covers all of several broker groups. */
  readonly brokerGroup: string;
  /** All broker groups of the cluster. */
  readonly brokerGroups: readonly string[];
  readonly letters: readonly LetterView[];
  /** Cursor of the previous page; null on the first page. */
  readonly before: number | string | null;
}

export interface Waiting extends Incomplete {
  /** Topics with delayed messages; only those that are delivered next are listed. */
  readonly delayedTopicCount: number;
  readonly delayed: readonly {
    readonly topic: string;
    readonly count: number;
    readonly nextMs: number | null;
  }[];
  readonly transactions: readonly {
    readonly transactionId: string;
    readonly checkCount: number;
    readonly nextCheckMs: number | null;
    readonly message: MessageView;
  }[];
  readonly openCount: number;
  readonly parkedCount: number;
}

export interface Operations {
  readonly group: string;
  readonly members: MembersReport;
  readonly events: readonly AdminEvent[];
}

export interface Operation {
  readonly group: string;
  readonly change: AdminChange;
  readonly dryRun: boolean;
  /** Hash of the plan that was shown; null to resume an operation in progress. */
  readonly ifPlan: string | null;
  readonly allow: readonly Allowance[];
}

export interface ReplayOrder {
  readonly group: string;
  readonly brokerGroup: string;
  readonly offsets: readonly number[];
  /** Each run has its own id, so that a repeated request replays nothing twice. */
  readonly runId: string;
  readonly isDiscard?: boolean;
}

export interface ResetRequest {
  readonly group: string;
  readonly topic: string;
  readonly to: 'earliest' | 'latest' | { readonly atMs: number };
}

export interface DecisionOrder {
  readonly topic: string;
  readonly transactionId: string;
  readonly decision: Decision;
}

/** Body of a response with a status other than 200. */
export interface ErrorBody {
  readonly error: string;
  /** The code of a BrokerError or an AdminError. */
  readonly code?: string;
  readonly reason?: FailureReason;
}
