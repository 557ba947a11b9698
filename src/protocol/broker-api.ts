/**
 * What a broker can be asked, independent of protocol: every endpoint translates to these and back, and a node
 * that does not lead forwards them. Each request is declared once, in requests/; this file has the types for
 * callers and handlers.
 *
 * Names of topics and groups are storage names: namespace already folded in (`ns%name`).
 */
export * from './broker-error.ts';
export type {
  AccessExplainRequest,
  AccessMode,
  AccessPutRequest,
  AccessRefusal,
  AccessRuleDescription,
  AccessTakeRequest,
  UserChangeRequest,
  UserDescription,
} from './requests/access.ts';
export {
  type AnswerTo,
  type AuthorizedUser,
  type BrokerCall,
  type BrokerForms,
  type BrokerReply,
  type BrokerRequest,
  type BrokerResponse,
  isAnswerTo,
} from './requests/broker-requests.ts';
export type {
  AckOutcome,
  AckRequest,
  ChangeInvisibleRequest,
  DeadLetterRequest,
  DeliveredMessage,
  MessageFilter,
  QueueReset,
  ReceiveRequest,
  ResetOffsetRequest,
  ResetTarget,
  SqlFilter,
  TagFilter,
} from './requests/consume.ts';
export type {
  GroupChangeRequest,
  GroupDeleteRequest,
  GroupDescription,
} from './requests/consumer-groups.ts';
export type { MessageContents, OutgoingMessage } from './requests/contents.ts';
export {
  DEATH_REASONS,
  type DeadLetter,
  type DeadLetterListRequest,
  type DeadLetterReplayRequest,
  type Death,
  type DeathReason,
  REPLAY_OUTCOMES,
  type ReplayOutcome,
} from './requests/dead-letters.ts';
export type { FindByKeyRequest, QueueStats } from './requests/find.ts';
export type {
  ImportMessagesRequest,
  ImportOffsetsRequest,
  ImportProgress,
} from './requests/imports.ts';
export type { GroupLag } from './requests/lag.ts';
export type { LiteLostRequest, LitePlace, LiteSyncRequest } from './requests/lite.ts';
export type { MessageTraceRequest, TraceCursor, TraceEvent } from './requests/message-trace.ts';
export type {
  FoundMessage,
  MessageBrowseRequest,
  MessageFindRequest,
  MessageInGroup,
} from './requests/message-views.ts';
export type {
  DraftedSend,
  Send,
  SendDraftsRequest,
  SendOutcome,
  SendReceipt,
  SendRequest,
} from './requests/produce.ts';
export type {
  GroupMembers,
  OffsetPutRequest,
  PopModeRequest,
  PullOutcome,
  PullRequest,
  QueueLockRequest,
  SendBackRequest,
} from './requests/pull.ts';
export type { PurgePlan, TopicPurgePlanRequest, TopicPurgeRequest } from './requests/purge.ts';
export type { QuotaDescription, QuotaPutRequest } from './requests/quotas.ts';
export type { ReplyRequest } from './requests/reply.ts';
export type { LiveNode, TopicRoute } from './requests/routing.ts';
export {
  type CertificateReport,
  type CheckpointReport,
  type DiskReport,
  INSTALL_PHASES,
  type InstallPhase,
  type InstallReport,
  type LogReport,
  type NodeReport,
  type PeerReport,
  type RepairReport,
  ROOM_LEVELS,
  type RoomLevel,
  type RoomReport,
  type ScrubReport,
} from './requests/status.ts';
export type { TopicChangeRequest, TopicDescription } from './requests/topics.ts';
export {
  DECISIONS,
  type Decision,
  type OpenTransaction,
  type ProducersOfTopic,
  type TransactionCheckRequest,
  type TransactionEndRequest,
  type TransactionListRequest,
} from './requests/transactions.ts';
