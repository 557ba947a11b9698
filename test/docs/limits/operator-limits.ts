/** The limits that operators meet. */

import { PROBLEM_LENGTH_MAX, PROBLEMS_SHOWN_MAX } from '../../../src/base/excerpt.ts';
import {
  SMALL_FILE_SIZE_BYTES_MAX,
  TEXT_FILE_SIZE_BYTES_MAX,
} from '../../../src/base/text-file.ts';
import { PEM_FILE_SIZE_BYTES_MAX } from '../../../src/io/node/tls/certificate-pair.ts';
import { CRL_FILE_SIZE_BYTES_MAX } from '../../../src/io/node/tls/crl.ts';
import { BROKER_GROUP_COUNT_MAX } from '../../../src/protocol/broker-group-count.ts';
import { NAME_SERVER_COUNT_MAX } from '../../../src/protocol/name-server-list.ts';
import { DELAYED_LIST } from '../../../src/protocol/requests/delayed.ts';
import { OUTLOOK_LISTED_MAX } from '../../../src/protocol/requests/outlook.ts';
import {
  access,
  account,
  admin,
  audit,
  backup,
  call,
  certificates,
  classic,
  common,
  exporting,
  fork,
  grpc,
  http,
  membership,
  monitoring,
  moves,
  namesrv,
  putBack,
  quota,
  raft,
  reconcile,
  replica,
  settings,
  signature,
  state,
  token,
  trace,
  transaction,
  unused,
} from './constants.ts';
import { count, inner, type Section, size, time } from './page.ts';

const {
  DEAD_LETTERS,
  LETTER_HOLDS,
  FOUND,
  SEARCH_LIMITS: SEARCH,
  IMPORT_LIMITS: IMPORT,
  LAG_WATCH,
  USER_LIMITS: USER,
} = common;
const { ACCESS_LIMITS: ACCESS } = access;
const { ACCOUNT_LIMITS: ACCOUNT } = account;
const { API_LIMITS: API, SESSION_LIMITS: SESSION } = http;
const { AUDIT_LIMITS: AUDIT } = audit;
const { EXPORT_LIMITS: EXPORT } = exporting;
const { PUT_BACK_LIMITS: PUT_BACK } = putBack;
const { QUOTA_LIMITS: QUOTA } = quota;
const { RECONCILE_LIMITS: RECONCILE } = reconcile;
const { TRACE_LIMITS: TRACE } = trace;

export const OPERATOR_SECTIONS: readonly Section[] = [
  {
    title: 'Users and quotas',
    rows: [
      ['Users', count(USER.userCountMax), 'refused'],
      ['Name of a user', `${count(USER.userLengthMax)} characters`, 'refused'],
      [
        'Secret',
        `${count(USER.secretLengthMin)} to ${count(USER.secretLengthMax)} characters`,
        'refused',
      ],
      [
        'Old secrets of a user that are still valid',
        count(USER.oldSecretsPerUserMax),
        'keeping another is refused',
      ],
      ['Validity of a token or an old secret', time(token.TOKEN_VALIDITY_MS_MAX), 'refused'],
      ['Revoked certificates', count(certificates.REVOKED_CERTIFICATES_MAX), 'refused'],
      ['Rules of a user', count(USER.rulesPerUserMax), 'refused'],
      ['Sources of a rule', count(USER.sourcesPerRuleMax), 'refused'],
      [
        'Cluster key',
        `at least ${count(signature.CLUSTER_KEY_LENGTH_MIN)} characters`,
        'the server does not start',
      ],
      [
        'Failed authentications',
        `${count(ACCESS.promptRefusalsPerConnection)} on a connection, ${count(ACCESS.promptRefusalsPerSecond)} a second on a node`,
        `refusals are delayed by ${time(ACCESS.refusalDelayMsMin)} to ${time(ACCESS.refusalDelayMsMax)}`,
      ],
      [
        'Refusals in the audit trail',
        `${count(ACCESS.refusalsLoggedMax)} in ${time(ACCESS.refusalLogPeriodMs)}`,
        'only counted',
      ],
      inner([
        'Refusals, and uses of old secrets, that a node reports',
        `${count(ACCESS.refusalsKeptMax)} and ${count(ACCESS.oldSecretUsesMax)}`,
        'the oldest is dropped',
      ]),
      inner(['Field of an audit record', `${count(ACCESS.auditTextLengthMax)} characters`, 'cut']),
      [
        'Audit trail of a node',
        size(AUDIT.fileCountMax * AUDIT.fileSizeBytesMax),
        'the oldest file is deleted',
      ],
      [
        'Session on the page',
        `${time(SESSION.ageMsMax)}, or ${time(SESSION.idleMsMax)} idle`,
        'it ends',
      ],
      [
        'Sessions of a user or person',
        `${count(SESSION.perUserMax)}; ${count(SESSION.ofAllPeopleMax)} for all people of one user`,
        'the oldest ends',
      ],
      inner(['Name of a person', `${count(token.PERSON_LENGTH_MAX)} characters`, 'it is cut']),
      [
        'Quotas',
        `${count(QUOTA.countMax)}, and ${count(QUOTA.perRequestMax)} in one request`,
        'refused',
      ],
      inner([
        'Names that default quotas meter',
        count(QUOTA.metersMax),
        'the oldest meter starts again',
      ]),
    ],
  },
  {
    title: 'Nodes and the log',
    rows: [
      ['Founding members', count(settings.FOUNDER_COUNT_MAX), 'the broker does not start'],
      ['Members, with learners', count(membership.MEMBER_COUNT_MAX), 'the change is refused'],
      [
        'Removed nodes in the life of a group',
        count(membership.NODE_IDS_REMOVED_MAX),
        'the change is refused',
      ],
      inner(['Address of a member', `${count(admin.ADDRESS_LENGTH_MAX)} characters`, 'refused']),
      ['Lifetime of a join token', time(admin.TOKEN_LIFETIME_MS), 'repeat `mq-raft add`'],
      [
        'Wait for clients to leave a drained node',
        time(grpc.LEAVE_LIMITS.leaveMsMax),
        'those that remain are reported',
      ],
      inner(['Administrative calls at once', count(admin.ADMIN_CALLS_MAX), 'busy']),
      ["Changes in the group's history", count(state.AUDIT_LINES_MAX), 'the oldest is dropped'],
      ['Name servers of a broker', count(NAME_SERVER_COUNT_MAX), 'the broker does not start'],
      inner([
        'Nodes at a name server',
        count(namesrv.NODE_COUNT_MAX),
        'the registration is refused',
      ]),
      inner([
        'One registration',
        `${count(namesrv.TOPIC_COUNT_MAX)} topics, ${size(namesrv.REQUEST_SIZE_BYTES_MAX)}`,
        'refused; the settings of a broker cannot reach this',
      ]),
      [
        'Silence of a node towards a name server',
        time(namesrv.SILENCE_MS_MAX),
        'it leaves the routes',
      ],
      inner([
        'Classic connection to a name server',
        `${count(namesrv.CLASSIC_OPEN_MAX)} open requests; ${time(namesrv.CLASSIC_SILENCE_MS_MAX)} of silence`,
        'reading pauses; it is closed',
      ]),
      ['Free disk space', 'see the setting', 'new messages are refused', 'disk-reserve-bytes'],
      inner([
        'One request in the log',
        `${size(replica.PROPOSAL_SIZE_BYTES_MAX)}, and less than a segment`,
        'refused',
      ]),
      inner([
        'Requests that wait for the log',
        `${count(replica.QUEUED_COUNT_MAX)} or ${size(replica.QUEUED_SIZE_BYTES_MAX)}, and ${size(raft.UNCOMMITTED_SIZE_BYTES_MAX)} uncommitted`,
        'busy',
      ]),
      [
        'Duration of a write to the log',
        `${time(replica.DISK_STALLED_MS)}; ${time(replica.DISK_FAILED_MS)} without progress`,
        'a leader steps down; the process exits',
      ],
      inner([
        'Older rows of the database that get checksums in one commit',
        `${count(state.ROW_CHECKSUMS.stepRowsMax)}, together ${size(state.ROW_CHECKSUMS.stepSizeBytesMax)}; a commit reuses up to ${size(state.ROW_CHECKSUMS.reusedSizeBytesMax)} of memory`,
        'the next commit goes on',
      ]),
      inner([
        'Rows of the database that the scrubber verifies',
        `${count(state.ROW_SCRUB.stepRowsMax)} or ${size(state.ROW_SCRUB.stepSizeBytesMax)} every ${time(state.ROW_SCRUB.stepPauseMs)}, with ${time(state.ROW_SCRUB.passPauseMs)} between passes`,
        'the next step goes on',
      ]),
      inner([
        'Lookups without a row that are remembered until the next commit',
        count(state.ROW_SCRUB.absentKeysMax),
        'each is verified again',
      ]),
      inner([
        'Life of a reader of the database',
        `${time(state.READER_LIFE.baseMs)}, and ${time(state.READER_LIFE.perMibMs)} for each MiB of the database`,
        'the snapshot is taken again later; `verify` skips the state',
      ]),
      [
        'Backups from one node at once',
        `${count(backup.BACKUP_HOLDERS_MAX)}, together ${size(backup.BACKUP_BYTES_PER_SECOND_MAX)} a second`,
        'refused; slowed',
      ],
      [
        'Duration of a backup',
        time(backup.BACKUP_HELD_MS_MAX),
        'it no longer holds back retention',
      ],
    ],
  },
  {
    title: 'Tools, the page and metrics',
    rows: [
      ['Answer to `mq-raft`, such as a list', size(call.REPLY_SIZE_BYTES_MAX), 'the command fails'],
      inner([
        'Topics, groups or rules in one request of mqadmin',
        count(classic.REMOTING_LIMITS.listLengthMax),
        'refused',
      ]),
      inner([
        'Properties in one `updateBrokerConfig`',
        size(classic.REMOTING_LIMITS.configSizeBytesMax),
        'refused',
      ]),
      [
        'Messages from one search or page of a queue',
        `${count(FOUND.countMax)} or ${size(FOUND.sizeBytesMax)}; ${count(classic.REMOTING_LIMITS.idQueryCountMax)} by id for mqadmin`,
        'the rest is left out',
      ],
      inner([
        'Dead letters in one request',
        `${count(DEAD_LETTERS.perPageMax)} or ${size(DEAD_LETTERS.pageSizeBytesMax)} to list, ${count(DEAD_LETTERS.perReplayMax)} to replay`,
        '`mq-raft` makes several requests',
      ]),
      [
        'Replayed dead letters that are counted for a topic',
        count(DEAD_LETTERS.countedReplaysMax),
        'the others count as not replayed',
      ],
      inner([
        'Held message groups that `group describe` names, in each broker group',
        count(LETTER_HOLDS.describedMax),
        'the rest is counted',
      ]),
      [
        'Unfinished message groups or messages in flight before the move of a held queue',
        count(LETTER_HOLDS.openKeysMax),
        'all its ordered messages wait',
      ],
      ['Delayed messages in a list', count(DELAYED_LIST.countMax), 'the latest are left out'],
      ['Transactions in a list', count(transaction.TRANSACTIONS.listedMax), 'the rest is left out'],
      inner(['Message traces at once', count(TRACE.concurrentMax), 'busy']),
      inner([
        'Retries and dead letters in one trace',
        count(TRACE.copiesMax),
        'the oldest are left out',
      ]),
      inner([
        'One import request',
        `${count(IMPORT.messagesMax)} messages; a source name of ${count(IMPORT.sourceLengthMax)} characters`,
        'refused',
      ]),
      inner([
        'One request of `export` or `import --verify`',
        `a survey of ${count(EXPORT.surveyRowsMax)} queues and positions; a read of ${count(EXPORT.readCountMax)} messages, ${size(EXPORT.readSizeBytesMax)}; a save of ${count(EXPORT.savedRowsMax)} rows with notes of ${count(EXPORT.noteLengthMax)} characters`,
        'the command makes several',
      ]),
      inner([
        'One request of `site reconcile`',
        `${count(RECONCILE.messagesMax)} messages, ${size(RECONCILE.sizeBytesMax)}`,
        'the command makes several',
      ]),
      inner([
        'Terms before a site failover that `site reconcile` can tell apart',
        count(RECONCILE.termsMax),
        'entries of earlier terms count as kept',
      ]),
      inner([
        'Messages with its id that a lost one is compared with',
        count(RECONCILE.sameIdMax),
        'it is stored again',
      ]),
      inner([
        'Wait for another broker group that may have a lost message',
        time(RECONCILE.callMs),
        'that message is refused',
      ]),
      inner([
        'One request of `archive replay`',
        `${count(PUT_BACK.messagesMax)} messages, ${size(PUT_BACK.sizeBytesMax)}`,
        'the command makes several',
      ]),
      inner([
        'Wait for another broker group that has to store a replayed message',
        time(PUT_BACK.passMs),
        'the request is repeated',
      ]),
      inner([
        'Wait for another broker group that may have the messages of a repeated `archive replay`',
        time(PUT_BACK.questionMs),
        'they may be stored twice',
      ]),
      ['`--unused-for`', `at least ${time(unused.UNUSED_MS_MIN)}`, 'refused'],
      [
        'Time as leader before `group prune`',
        `at least ${time(common.GROUP_USE.leadingMsMin)}`,
        'refused',
      ],
      inner([
        'Lists on the page',
        `${count(API.rowsMax)} rows, ${count(API.messagesMax)} messages, ${count(API.lettersMax)} dead letters (of ${count(API.lettersReadMax)} read in a shared topic), ${count(API.transactionsMax)} transactions, ${count(API.lossesMax)} losses, ${count(API.eventsMax)} changes`,
        'the rest is on the next page or left out',
      ]),
      inner([
        'Body shown on the page',
        `${size(API.shownBodyBytesMax)} of text, ${size(API.shownHexBytesMax)} of binary data, ${size(API.rowBodyBytesMax)} in a table row`,
        'cut',
      ]),
      inner([
        'Log that the page reads for a trace',
        size(API.tracedBytesMax),
        '`mq-raft message trace` reads further',
      ]),
      [
        'Days of the account',
        count(ACCOUNT.keptDayCount),
        'older ones are refused; the totals stay',
      ],
      [
        'Recorded losses of a broker group',
        count(ACCOUNT.keptLossCount),
        'the oldest are dropped, and stay counted',
      ],
      inner([
        'Consumer groups or losses in one answer',
        count(ACCOUNT.pageCountMax),
        'the rest follows in pages',
      ]),
      inner([
        'Runs of purged messages in one page of losses',
        count(ACCOUNT.pageRunsMax),
        'the next page follows',
      ]),
      inner(['Actor of a loss', `${count(ACCOUNT.actorLengthMax)} characters`, 'shortened']),
      inner([
        'Backlogs that expire soon or hold the log, in one answer',
        `${count(OUTLOOK_LISTED_MAX)} of each, from each broker group`,
        'the most urgent are listed, and the rest is counted',
      ]),
      [
        'History of rates and lag',
        `${time(LAG_WATCH.samplesMax * LAG_WATCH.samplePeriodMs)}, for the ${count(LAG_WATCH.sampledNamesMax)} topics and groups with the largest`,
        'shown as a gap',
      ],
      inner([
        'Clients listed on the page',
        `${count(common.CLIENT_LIST.perNodeMax)} of a node, ${count(common.CLIENT_LIST.perBrokerGroupMax)} of a broker group`,
        'the filter finds the rest',
      ]),
      inner([
        "gRPC clients listed by RocketMQ's tools",
        `as on the page, each with ${common.CLIENT_LIST.topicsForToolsMax} topics`,
        'the rest is left out',
      ]),
      [
        'One step of a search on the page',
        `${count(API.matchesMax)} matches; in each broker group ${count(SEARCH.readCountMax)} messages, ${size(SEARCH.readBytesMax)} or ${time(SEARCH.stepMsMax)}; ${count(API.tableStepsMax)} steps at once on a node`,
        'it says how far it got, and goes on when asked',
      ],
      inner([
        'Test message from the page',
        `${count(API.sentBodyLengthMax)} characters`,
        'refused',
      ]),
      inner([
        'Topics, and pairs of group and topic, whose traffic is counted',
        count(common.TRAFFIC.countedMax),
        'the oldest starts again from zero',
      ]),
      [
        'Series in a family of metrics',
        `${count(monitoring.METRICS_SERIES_MAX)}; ${count(monitoring.DETAILED_SERIES_MAX)} at \`/metrics/detailed\``,
        'the smallest are left out',
      ],
      ['HTTP connections', count(monitoring.CONNECTION_COUNT_MAX), 'closed'],
      inner([
        'HTTP request',
        `a header of ${size(monitoring.HEADER_SIZE_BYTES_MAX)}, a body of ${size(API.bodySizeBytesMax)}, ${time(monitoring.REQUEST_MS_MAX)} to arrive`,
        'refused',
      ]),
    ],
  },
  {
    title: 'Moves',
    rows: [
      inner([
        'Moves in one plan or rebalance',
        count(moves.MOVES.movesMax),
        'the plan has no more',
      ]),
      inner([
        'Unexpired spans of a fixed topic',
        count(moves.MOVES.spansPerTopicMax),
        'a move is refused',
      ]),
    ],
  },
  {
    title: 'Site failover',
    rows: [
      inner([
        'Incarnation number; each site failover or interrupted attempt adds 1 to 32',
        count(fork.FAIL_OVERS_MAX),
        'refused',
      ]),
      inner([
        'Messages that one queue ever gets, if its group has had a site failover',
        count(fork.QUEUE_OFFSETS_PER_INCARNATION),
        'its offsets are misread',
      ]),
    ],
  },
  {
    title: 'Files that you write',
    text: 'They are UTF-8, with or without a byte order mark, or UTF-16 with one. Lines end in LF or CRLF. A file with a zero byte counts as binary, and is refused.',
    rows: [
      [
        "Configuration, cluster file, `prove`'s commands, a file of RocketMQ, a secret or a key",
        size(SMALL_FILE_SIZE_BYTES_MAX),
        'refused',
      ],
      [
        'Definitions, contexts, a report or a progress file',
        size(TEXT_FILE_SIZE_BYTES_MAX),
        'refused',
      ],
      [
        '`tls-cert`, `tls-key` or `tls-ca`',
        size(PEM_FILE_SIZE_BYTES_MAX),
        'the server does not start, or keeps the previous file',
      ],
      [
        '`tls-crl`, which may also be DER',
        size(CRL_FILE_SIZE_BYTES_MAX),
        'the server does not start, or keeps the previous file',
      ],
      [
        'Broker groups of a cluster, including retired ones',
        count(BROKER_GROUP_COUNT_MAX),
        'refused',
      ],
      inner([
        'Problems that an error lists',
        `${PROBLEMS_SHOWN_MAX}, of ${PROBLEM_LENGTH_MAX} characters each`,
        'the others are counted, and a longer one loses its middle',
      ]),
    ],
  },
  {
    title: 'What `mq-raft check` expects',
    rows: [
      [
        'Topics and consumer groups',
        `below ${100 * common.CAPACITY.warningShare} % of their settings`,
        'a warning',
      ],
      ['Answer of a member', time(admin.HEALTH_ASK_MS_MAX), 'it counts as silent'],
      ['Lag of a member', size(admin.WELL_LAG_SIZE_BYTES_MAX), 'it does not count as live'],
      [
        'Lag of a standby',
        time(admin.STANDBY_LAG_MS_MAX),
        'a warning; the check fails if none keeps up',
      ],
      ['Sync of the log, p99', time(admin.SYNC_MS_P99_MAX), 'the check fails'],
      ['Delay of the event loop, p99', time(admin.LOOP_DELAY_MS_P99_MAX), 'the check fails'],
      [
        'Free disk space',
        `at least ${size(admin.DISK_FREE_SIZE_BYTES_MIN)}, or ${100 * admin.DISK_FREE_SHARE_MIN} % of a small disk`,
        'the check fails',
      ],
      ['Difference of a clock', time(admin.CLOCK_SKEW_MS_MAX), 'a warning'],
      ['Swapped memory', size(admin.SWAP_SIZE_BYTES_MAX), 'a warning'],
      ['Time since the last scrub', time(admin.SCRUB_AGE_MS_MAX), 'a warning'],
    ],
  },
];
