/** The limits that applications meet. */

import { withDefaults } from '../../../src/protocol/cluster-settings.ts';
import { TURN_INPUT_BYTES } from '../../../src/rpc/http2-sockets.ts';
import {
  admission,
  bundle,
  capacity,
  classic,
  common,
  compressed,
  frames,
  grpc,
  http2,
  levels,
  once,
  policy,
  remoting,
  sql,
  state,
  tls,
  zstd,
} from './constants.ts';
import { count, inner, type Section, size, time } from './page.ts';
import { SHARE_SECTION } from './share-limits.ts';

const DEFAULTS = withDefaults({});
const HOUR_MS = 3_600_000;
const {
  AUTO_RENEW,
  CAPACITY,
  CONSUME_LIMITS: CONSUME,
  EXPANDING,
  SUSPECTS,
  GRPC_MESSAGE_LIMITS: GRPC,
  LITE_LIMITS: LITE,
  MESSAGE_LIMITS: MESSAGE,
  METADATA_LIMITS: METADATA,
  NAME_LIMITS: NAME,
  PULL_LIMITS: PULL,
  READERS,
  MEMBER_FILTERS,
  SUBSCRIPTIONS,
} = common;
const { REMOTING_LIMITS: CLASSIC } = classic;
const { FRAME_LIMITS: FRAME } = remoting;
const { AUTHENTICATED_LIMITS: USER, STRANGER_LIMITS: STRANGER } = http2;
const { SQL_FILTER_LIMITS: SQL } = sql;

export const CLIENT_SECTIONS: readonly Section[] = [
  {
    title: 'Topics and consumer groups',
    rows: [
      [
        'Topics, with retry and dead-letter topics and one more for each topic that has lite topics',
        count(capacity.DEFAULT_CAPACITIES['topics-max']),
        'a new one is [refused](operations/groups.md#many-topics-and-consumer-groups)',
        'topics-max',
      ],
      inner([
        'Dead-letter topics beyond `topics-max`',
        count(CAPACITY.deadLetterTopicsMax),
        'the failed message stays with its group',
      ]),
      [
        'Consumer groups',
        count(capacity.DEFAULT_CAPACITIES['consumer-groups-max']),
        'a new one is refused, and so are its polls',
        'consumer-groups-max',
      ],
      inner([
        '`topics-max` and `consumer-groups-max`',
        count(capacity.CAPACITY_MAX),
        'the broker does not start',
      ]),
      ['Name of a topic', `${count(NAME.topicLengthMax)} characters`, 'refused'],
      ['Name of a consumer group', `${count(NAME.groupLengthMax)} characters`, 'refused'],
      ['Queues of a topic', count(METADATA.queueCountMax), 'refused'],
      [
        'Different priorities in a topic',
        count(METADATA.prioritiesMax),
        'a message with a new one is refused',
      ],
      ['Attempts of a message', count(METADATA.maxAttemptsMax), 'the policy is refused'],
      [
        'Delay before a retry',
        `${time(policy.RETRY_LIMITS.delayMsMin)} to ${time(policy.RETRY_LIMITS.delayMsMax)}; ${policy.RETRY_LIMITS.listLengthMax} in a list`,
        'the policy is refused',
      ],
    ],
  },
  {
    title: 'Messages',
    rows: [
      ['Body', size(MESSAGE.bodySizeBytesMax), 'refused', 'body-size-bytes-max'],
      [
        'Bodies of one batch, and the highest value of that setting',
        size(MESSAGE.sendSizeBytesMax),
        'refused',
      ],
      [
        'Parts of a bundle',
        `${count(bundle.BUNDLE_LIMITS.partsMax)}, within the limit of one body`,
        'refused',
      ],
      [
        'Messages in a batch',
        `${count(GRPC.messagesPerSendMax)} over gRPC, otherwise ${count(MESSAGE.messagesPerSendMax)}`,
        'refused',
      ],
      [
        'Tag, keys and properties over gRPC',
        `${size(GRPC.propertiesSizeBytesMax)}, ${count(GRPC.propertyCountMax)} properties`,
        'refused',
      ],
      [
        'The same from classic producers and `mq-raft send`, with a byte for each separator',
        size(MESSAGE.separatedSizeBytesMax),
        'refused',
      ],
      inner([
        'Properties of an imported message',
        size(MESSAGE.storedPropertiesSizeBytesMax),
        'refused',
      ]),
      inner(['Trace context over gRPC', size(GRPC.traceContextSizeBytesMax), 'refused']),
      ['Message id', `${count(MESSAGE.messageIdLengthMax)} characters`, 'refused'],
      ['`ONCE_KEY`', size(once.ONCE_KEY_SIZE_BYTES_MAX), 'refused'],
      ['Name of a message group', size(MESSAGE.messageGroupSizeBytesMax), 'refused'],
      inner([
        'Producer group, or a part of a reply address',
        size(MESSAGE.clientTextSizeBytesMax),
        'refused',
      ]),
      [
        '[De-duplication window](messages.md#repeated-sends)',
        `${count(state.DEDUP_WINDOW_COUNT_MAX)} messages or ${time(state.DEDUP_WINDOW_MS)}, and always the last ${count(state.DEDUP_WINDOW_COUNT_MIN)}`,
        'a retry is stored again',
      ],
      [
        'Age',
        time(DEFAULTS['retention-hours'] * HOUR_MS),
        '[deleted](failure-modes.md#retention)',
        'retention-hours',
      ],
      ['Size of the log', 'none', 'the oldest consumed messages are deleted', 'retention-bytes'],
      ['Delay', time(DEFAULTS['delay-days-max'] * 24 * HOUR_MS), 'refused', 'delay-days-max'],
      [
        'Delay levels',
        `${levels.DELAY_LEVEL_LIMITS.countMax}, each up to ${time(levels.DELAY_LEVEL_LIMITS.delayMsMax)}`,
        'the setting is refused',
      ],
      [
        'Delayed messages that wait',
        String(DEFAULTS['delayed-messages-max'] || 'none'),
        'a new one is refused',
        'delayed-messages-max',
      ],
      ['Time until the first check of a transaction', time(MESSAGE.firstCheckMsMax), 'refused'],
      [
        'Checks of an undecided transaction',
        count(DEFAULTS['transaction-checks']),
        'it is parked for an operator',
        'transaction-checks',
      ],
    ],
  },
  {
    title: 'Compressed bodies',
    rows: [
      [
        'Expanded body for a gRPC consumer',
        size(EXPANDING.grpcBodySizeBytesMax),
        'it is sent as gzip where the client expands that, because several clients read no larger message',
      ],
      [
        'Expanded body',
        `${size(compressed.EXPANDED_SIZE_BYTES_MAX)}; ${count(frames.FRAME_COUNT_MAX)} frames, except in gzip; a ZSTD window of ${size(zstd.WINDOW_BYTES_MAX)}; ${time(EXPANDING.bodyCpuMsMax)} of CPU`,
        'it [cannot be expanded](protocol/compression.md#a-body-that-cannot-be-expanded)',
      ],
      [
        'Expanded ZLIB body in a classic pull',
        size(compressed.VERIFIED_SIZE_BYTES_MAX),
        'it becomes a dead letter',
      ],
      inner(['Bodies that wait to be expanded', size(EXPANDING.waitingSizeBytesMax), 'busy']),
    ],
  },
  {
    title: 'Consumers',
    rows: [
      [
        'Messages in one answer',
        `${count(CONSUME.batchSizeMax)} to a receive, ${count(PULL.countMax)} to a classic pull, ${count(CONSUME.usualBatchSize)} to a POP or gRPC pull`,
        'the rest comes with the next answer',
      ],
      [
        'Size of one answer, after expansion',
        `${size(CONSUME.batchSizeBytesMax)}, or one message`,
        'the same, and no attempt is lost',
      ],
      [
        'Wait of a long poll',
        `${time(grpc.LONG_POLL_MS_MAX)} over gRPC, ${time(CLASSIC.pullWaitMsMax)} for a classic pull, otherwise ${time(CONSUME.waitMsMax)}`,
        'an empty answer',
      ],
      [
        'Invisible time',
        `${time(CONSUME.invisibleMsMin)} to ${time(CONSUME.invisibleMsMax)}`,
        'refused',
      ],
      [
        'Time that a push consumer holds a message',
        time(AUTO_RENEW.totalMsMax),
        'it is delivered again',
      ],
      inner([
        'Silence of a push consumer',
        time(AUTO_RENEW.clientSilenceMsMax),
        'its messages are no longer renewed',
      ]),
      [
        'Suspects that a consumer holds of a topic',
        `${count(SUSPECTS.heldAfterTwoMax)} after two crashes, ${count(SUSPECTS.heldAfterThreeMax)} after three`,
        'further ones wait, and other messages do not',
      ],
      inner([
        'Time that a consumer has a suspect alone',
        time(SUSPECTS.aloneMsMax),
        'it gets other messages too',
      ]),
      inner([
        'Messages in one acknowledgement',
        `${count(CONSUME.handlesPerAckMax)}; classic bitmaps of ${count(CLASSIC.ackBitmapsLengthMax)} characters`,
        'refused',
      ]),
      [
        'Messages of a topic in flight or waiting for a retry, for one consumer group in one broker group',
        count(CONSUME.inFlightCountMax),
        'retries go on, new messages wait, and `check` warns',
      ],
      ['Client id', `${count(NAME.clientIdLengthMax)} characters`, 'refused'],
      [
        'Silence of a pulling member',
        `${time(PULL.silenceMsMax)}; ${time(PULL.leftMs)} if the last classic one has unregistered`,
        'receiving members take over its queues',
      ],
      [
        'Absence of the only member with a tag',
        time(SUBSCRIPTIONS.absenceMsMax),
        'unacknowledged messages with that tag become dead letters',
      ],
      [
        'Queue lock without renewal',
        time(common.QUEUE_LOCKS.lockMs),
        'another member can take the queue',
      ],
      inner(['Queues in one lock request', count(CLASSIC.queuesPerLockMax), 'refused']),
      [
        'Consumer groups, or producer groups, of one classic client',
        count(CLASSIC.groupsPerClientMax),
        'its heartbeat is refused',
      ],
      [
        'Topics that a classic client subscribes to in one group',
        count(CLASSIC.subscriptionsPerGroupMax),
        'its heartbeat is refused',
      ],
      inner([
        'Pairs of broadcasting member and queue',
        count(PULL.broadcastQueuesMax),
        'the progress of the least recent is not recorded, so retention keeps more for them',
      ]),
      [
        'Broadcasting members of one group, counted in each topic',
        count(READERS.perGroupMax),
        'the pulls of a new one are refused until stopped ones are forgotten',
      ],
    ],
  },
  {
    title: 'Filters',
    rows: [
      ['Tags in a filter', count(CONSUME.tagsPerFilterMax), 'refused'],
      [
        'SQL filter',
        `${count(SQL.lengthMax)} characters, ${count(SQL.depthMax)} levels of parentheses`,
        'refused',
      ],
      [
        'Comparisons in it; a list after IN is one',
        `${count(SQL.comparisonsMax)}, of which ${count(SQL.searchesMax)} with CONTAINS`,
        'refused',
      ],
      inner([
        'Characters of a number in SQL',
        count(SQL.numberLengthMax),
        'it does not count as a number',
      ]),
      inner([
        'Filters that the leader compares',
        `${count(SUBSCRIPTIONS.filtersMax)} for each of ${count(SUBSCRIPTIONS.watchesMax)} pairs of group and topic`,
        'the least recently used ones are forgotten',
      ]),
      [
        'Absence of the only member with a filter, beside others or after an election',
        time(MEMBER_FILTERS.presumedMs),
        'the filters of the present members decide',
      ],
      [
        'Messages of a queue that polls leave for other members',
        count(MEMBER_FILTERS.leftMax),
        'the queue waits for those members',
      ],
      inner([
        'Takeover of all queues by the members with one filter, after the last message for them',
        time(MEMBER_FILTERS.keptMs),
        'all members divide the queues again',
      ]),
    ],
  },
  {
    title: 'Lite topics',
    rows: [
      ['Name', size(LITE.nameSizeBytesMax), 'refused'],
      ['Lite topics of one topic', count(LITE.topicsMax), 'a new one is refused'],
      ['Subscriptions of one consumer', count(LITE.subscriptionsPerClientMax), 'refused'],
      ['Expiry', `${time(LITE.expiryMsMin)} to ${time(LITE.expiryMsMax)}`, 'refused'],
      [
        'Age of messages without a subscriber, if no expiry is set',
        time(LITE.unwantedMsMax),
        'they expire',
      ],
    ],
  },
  {
    title: 'Connections and load',
    rows: [
      inner([
        'Open requests on a classic connection',
        count(CLASSIC.openCallsMax),
        'the node stops reading from it',
      ]),
      [
        'Silence of a client',
        `${time(grpc.CLIENT_SILENCE_MS_MAX)} over gRPC, ${time(CLASSIC.silenceMsMax)} on a classic connection`,
        'it counts as gone',
      ],
      ['gRPC request', size(USER.requestSizeBytesMax), '`RESOURCE_EXHAUSTED`'],
      inner([
        'Protobuf tags, lengths and small numbers in a gRPC request',
        count(grpc.LARGE_REQUESTS.varintsMax),
        'it counts as malformed',
      ]),
      inner([
        `Decoded gRPC requests in progress, of more than ${size(grpc.LARGE_REQUESTS.freeBytes)} each`,
        `${size(grpc.LARGE_REQUESTS.sendsBytesMax)} of sends, ${size(grpc.LARGE_REQUESTS.othersBytesMax)} of others`,
        'busy',
      ]),
      [
        'Classic frame',
        `${size(FRAME.sizeBytesMax)}; a header of ${size(FRAME.headerSizeBytesMax)} with ${count(FRAME.fieldCountMax)} fields`,
        "a request closes the connection; an answer becomes an error. mqadmin's full lists fit up to the default numbers of topics and groups",
      ],
      inner([
        'Incomplete classic frames on one port',
        size(FRAME.unfinishedBytesMax),
        'the largest connections of the user that holds most are closed',
      ]),
      inner([
        'Objects, lists and commas in a classic JSON body',
        count(CLASSIC.jsonMarksMax),
        'refused',
      ]),
      inner(['Calls that wait for a leader', count(common.GATEWAY_LIMITS.waitingCallsMax), 'busy']),
      inner([
        'Wait of a gRPC call for a leader',
        `${time(grpc.WORK_MS_MAX)}, or its deadline`,
        'a timeout',
      ]),
      inner([
        'Pulls of old messages that wait for the disk',
        count(common.COLD_READS.waitingMax),
        'busy',
      ]),
      [
        'Sends that wait at an overloaded node',
        `${size(admission.SEND_LINES.heldBytesMax)}, and until ${time(admission.SEND_LINES.reserveMs)} before their deadline`,
        'busy',
      ],
      inner(['Bodies of all calls in progress', size(common.GATEWAY_LIMITS.heldBytesMax), 'busy']),
      inner(['Messages that wait for one queue', size(common.APPENDS.waitingSizeBytesMax), 'busy']),
    ],
  },
  SHARE_SECTION,
  {
    title: 'HTTP/2 on the gRPC port',
    rows: [
      inner([
        'Connections that have not authenticated',
        `${count(http2.STRANGERS_MAX)}, which hold ${size(http2.STRANGERS_HELD_BYTES_MAX)} together and ${size(STRANGER.heldBytesMax)} each`,
        'the oldest, or the one that holds most, is closed',
      ]),
      [
        'Request before authentication, also when decompressed',
        size(STRANGER.requestSizeBytesMax),
        '`RESOURCE_EXHAUSTED`',
      ],
      [
        'Open calls on a connection',
        `${count(USER.callsMax)}; ${count(STRANGER.callsMax)} before authentication`,
        'the client queues them, or gets `REFUSED_STREAM`',
      ],
      inner([
        'Cancelled, reset or malformed calls on a connection',
        `${count(USER.resetsMax)} at once, then ${count(USER.resetsPerSecond)} a second; ${count(STRANGER.resetsMax)} and ${count(STRANGER.resetsPerSecond)} before authentication`,
        'the connection is closed',
      ]),
      inner([
        `Frames beyond ${http2.FRAMES_PER_MESSAGE} for each message and one for every ${size(http2.BYTES_PER_FRAME)}`,
        `${count(USER.idleFramesMax)} at once, then ${count(USER.idleFramesPerSecond)} a second; ${count(STRANGER.idleFramesMax)} and ${count(STRANGER.idleFramesPerSecond)} before authentication`,
        'the connection is closed',
      ]),
      inner([
        'Headers of a call',
        `${size(http2.HEADERS_SIZE_BYTES_MAX)}, sent or expanded, and ${http2.CONTINUATIONS_MAX} \`CONTINUATION\` frames`,
        'the connection is closed',
      ]),
      inner([
        'Large requests that a connection uploads at once',
        size(http2.UPLOADS_BYTES_MAX),
        `the others wait for their window. If a proxy then sends nothing for ${http2.BLOCKED_PINGS} round trips, they are admitted, within the user's share; the rest get \`RESOURCE_EXHAUSTED\` within ${time(http2.BLOCKED_MS_MAX)}`,
      ]),
      [
        'Unread answers on a connection',
        size(http2.UNSENT_BYTES_MAX),
        'further polls end with `RESOURCE_EXHAUSTED`, and their messages lose no attempt',
      ],
      inner([
        'Incomplete requests and unread answers on the port',
        size(http2.PORT_HELD_BYTES_MAX),
        `the largest connections of the user that holds most are closed. From ${size(http2.PORT_CROWDED_BYTES)} on, a connection uploads one large request at a time, and may have ${size(http2.OUTPUT_BYTES_MAX)} unread`,
      ]),
      inner([
        'Compressed requests that expand at once',
        count(http2.INFLATIONS_MAX),
        'connections are served round-robin',
      ]),
      inner([
        'Connections that are silent or in their TLS handshake',
        count(tls.HANDSHAKES_MAX),
        'the oldest is closed',
      ]),
      inner([
        'Input of a connection in one turn of the event loop, without sends',
        size(TURN_INPUT_BYTES),
        'the other connections are served first',
      ]),
      inner(['Time for the preface', time(http2.PREFACE_MS_MAX), 'the connection is closed']),
      inner([
        'Plain text where TLS is required',
        `one refusal, or ${time(grpc.PLAIN_TEXT_MS_MAX)}; the limits before authentication apply, and are counted separately`,
        'the connection is closed',
      ]),
      inner([
        `Time to send ${size(http2.TRANSFER_BYTES_MIN)} of a request, or to read as much of an answer`,
        time(http2.TRANSFER_MS_MAX),
        'the call is ended',
      ]),
      inner([
        `Silence after a ping, which follows ${time(http2.KEEPALIVE_TIME_MS)} without a frame`,
        time(http2.KEEPALIVE_TIMEOUT_MS),
        'the connection is closed',
      ]),
    ],
  },
];
