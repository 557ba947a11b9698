/**
 * What the page asks its broker: `GET /api/NAME?...` for each question, `POST /api/NAME` with JSON for each change. The
 * broker has a handler for each of them (src/broker/front/http/api/); both sides are checked against this one declaration.
 *
 * It belongs to the page of the same version and changes with it. Programs use `-o json` of the command line.
 */

import type { ClusterAudit } from '../client/cluster-audit.ts';
import type { ClusterStatus } from '../client/cluster-status.ts';
import type { Located } from '../client/every-group.ts';
import type { NodeState } from '../client/node-state.ts';
import type { MessageTrace } from '../client/read-trace.ts';
import type { AdminChange, AdminResponse } from '../protocol/admin/admin.ts';
import type { Allowance } from '../protocol/admin/admin-plan.ts';
import type { AdminEvent, CheckReport, MembersReport } from '../protocol/admin/admin-report.ts';
import type {
  Death,
  Decision,
  FoundMessage,
  GroupDescription,
  GroupLag,
  QueueReset,
  ReplayOutcome,
  RoomReport,
  TopicDescription,
} from '../protocol/broker-api.ts';

/** By name: what is asked with, as it stands in the address, and the answer. */
export interface Questions {
  /** First of all: who is asked, and what this browser may do. */
  session: { asks: Nothing; answer: Session };
  overview: { asks: Nothing; answer: Overview };
  topics: { asks: ListQuery & { readonly system?: string }; answer: TopicPage };
  topic: { asks: { readonly name: string }; answer: TopicView };
  groups: { asks: ListQuery; answer: GroupPage };
  group: { asks: { readonly name: string }; answer: GroupView };
  find: { asks: { readonly id: string; readonly topic?: string }; answer: MessagePage };
  trace: { asks: TraceQuery; answer: MessageTrace };
  browse: { asks: BrowseQuery; answer: MessagePage };
  letters: { asks: LetterQuery; answer: LetterPage };
  waiting: { asks: Nothing; answer: Waiting };
  operations: { asks: { readonly group: string }; answer: Operations };
  audit: { asks: { readonly find?: string; readonly only?: string }; answer: ClusterAudit };
}

export interface Changes {
  /** First with `dryRun`: the plan, and what speaks against it. Then with the hash of that plan. */
  operate: { asks: Operation; answer: AdminResponse };
  replay: { asks: ReplayOrder; answer: { readonly outcomes: readonly ReplayOutcome[] } };
  /** Changes nothing: where each queue would go on. */
  planReset: { asks: ResetWish; answer: { readonly queues: readonly Located<QueueReset>[] } };
  reset: { asks: ResetOrder; answer: { readonly queues: readonly Located<QueueReset>[] } };
  decide: { asks: DecisionOrder; answer: { readonly repeated: boolean } };
}

type Nothing = Readonly<Record<string, never>>;

/** Numbers as texts: they stand in an address. */
interface ListQuery {
  /** Part of the name. */
  readonly find?: string;
  readonly sort?: string;
  readonly from?: string;
}

export interface Session {
  readonly nodeId: string;
  readonly groupId: string;
  readonly clusterId: string;
  readonly version: string;
  /** With each change, in the header `x-mq-raft-token`; null: this browser may look only. */
  readonly token: string | null;
  /** null: anonymous. */
  readonly user: string | null;
  readonly hasAccessControl: boolean;
  readonly mustSignIn: boolean;
  /** False for a user identified by a client certificate or an Authorization header. */
  readonly maySignOut: boolean;
}

export interface SilentGroup {
  readonly group: string;
  readonly why: string;
}

/** A part of the cluster may not have answered. */
interface Partial {
  readonly silent: readonly SilentGroup[];
}

export interface Overview {
  readonly groups: readonly BrokerGroupView[];
  readonly nameServers: ClusterStatus['nameServers'];
  readonly atMs: number;
  /** null: nobody could tell. */
  readonly messaging: {
    readonly topicCount: number;
    readonly messageCount: number;
    /** Ever: two looks give a rate. */
    readonly storedCount: number;
    readonly delayedCount: number;
    readonly parkedCount: number;
    readonly groupCount: number;
    readonly lag: number;
    readonly deadLetterCount: number;
    /** With the largest lag. */
    readonly behind: readonly GroupRow[];
  } | null;
}

export interface BrokerGroupView {
  readonly group: string;
  readonly cluster: string;
  readonly leader: string | null;
  readonly term: number | null;
  /** Failures that the group survives now; null: nobody leads, and so nobody knows. */
  readonly survives: number | null;
  readonly voters: readonly string[];
  /** Of the voters, how many decide together. */
  readonly needed: number;
  readonly liveVoterCount: number;
  /** What an operator has begun, and when. */
  readonly underWay: { readonly action: string; readonly owner: string } | null;
  readonly nodes: readonly NodeRow[];
}

export interface NodeRow {
  readonly nodeId: string;
  readonly role: string;
  readonly state: NodeState;
  /** Why it does not answer, or what is wrong with it; empty: nothing. */
  readonly why: string;
  /** What other machines can do there without credentials; null if nothing. */
  readonly exposure: string | null;
  /** Set only when its TLS certificate expires soon. */
  readonly certificateEndsAtMs: number | null;
  readonly isDrained: boolean;
  readonly zone: string;
  /** Entries that the leader has and the disk of this node has not; null: unknown. */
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
  /** Of the delayed ones; null: there is none. */
  readonly nextDeliveryAtMs: number | null;
  readonly messageTypes: readonly number[];
  readonly permission: number;
  /** All messages that ever were in its queues: two looks give a rate. */
  readonly storedCount: number;
}

export interface TopicPage extends Partial {
  readonly rows: readonly TopicRow[];
  /** That fit. */
  readonly count: number;
  readonly from: number;
  readonly atMs: number;
}

export interface TopicView extends Partial {
  readonly topic: TopicDescription;
  /** Those with the largest lag. */
  readonly groups: readonly GroupLag[];
  /** All that there are. */
  readonly groupCount: number;
}

export interface GroupRow extends GroupLag {
  readonly maxAttempts: number;
  readonly deadLetters: GroupDescription['deadLetters'];
}

export interface GroupPage extends Partial {
  readonly rows: readonly GroupRow[];
  readonly count: number;
  readonly from: number;
  readonly atMs: number;
}

export interface LagSample {
  readonly atMs: number;
  readonly lag: number;
}

export interface GroupView extends Partial {
  readonly group: GroupDescription;
  readonly history: readonly LagSample[];
}

/** Text as its producer wrote it, cut where it is long; null: it is no text. */
export interface BodyView {
  readonly text: string | null;
  readonly hex: string | null;
  readonly sizeBytes: number;
  readonly isCut: boolean;
}

export type MessageView = Omit<FoundMessage['message'], 'body' | 'bodyEncoding' | 'handle'> & {
  readonly body: BodyView;
};

export type FoundView = Located<Omit<FoundMessage, 'message'>> & { readonly message: MessageView };

export interface MessagePage extends Partial {
  readonly messages: readonly FoundView[];
}

/** Host and time of birth distinguish messages with the same id. */
export interface TraceQuery {
  readonly topic: string;
  readonly messageId: string;
  readonly bornHost: string;
  readonly bornAtMs: string;
  readonly brokerGroup?: string;
}

export interface BrowseQuery {
  readonly topic: string;
  /** ms since 1970; left out: the latest messages. */
  readonly atMs?: string;
}

export interface LetterQuery {
  readonly group: string;
  readonly brokerGroup?: string;
  readonly before?: string;
}

export interface LetterView {
  readonly letterOffset: number;
  readonly topic: string;
  readonly messageId: string;
  readonly keys: readonly string[];
  readonly tag: string | null;
  readonly diedAtMs: number;
  readonly replayedAtMs: number | null;
  readonly death: Death | null;
  readonly body: BodyView;
}

export interface LetterPage {
  readonly brokerGroup: string;
  /** All that there are. */
  readonly brokerGroups: readonly string[];
  readonly letters: readonly LetterView[];
  /** For the page before; null: this is the first. */
  readonly before: number | null;
}

export interface Waiting extends Partial {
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
  readonly check: CheckReport;
  readonly events: readonly AdminEvent[];
}

export interface Operation {
  readonly group: string;
  readonly change: AdminChange;
  readonly dryRun: boolean;
  /** Hash of the plan that was shown; null: any, to go on with what has begun. */
  readonly ifPlan: string | null;
  readonly allow: readonly Allowance[];
}

export interface ReplayOrder {
  readonly group: string;
  readonly brokerGroup: string;
  readonly offsets: readonly number[];
  /** One for each run, so that a repeated request replays nothing twice. */
  readonly runId: string;
}

export interface ResetWish {
  readonly group: string;
  readonly topic: string;
  readonly to: 'earliest' | 'latest' | { readonly atMs: number };
}

/** What a plan has named: asked again, it means the same places. */
export interface ResetOrder {
  readonly group: string;
  readonly topic: string;
  readonly queues: readonly Located<{ readonly queueId: number; readonly to: number }>[];
}

export interface DecisionOrder {
  readonly topic: string;
  readonly transactionId: string;
  readonly decision: Decision;
}

/** Of an answer other than 200. */
export interface Trouble {
  readonly error: string;
}
