/**
 * Bounds that are on neither page: batches, caches, timers and formats that no request can exceed, or whose effect a user
 * cannot see. By file in src/. The name of an object covers all its members.
 */
export const INTERNAL: Readonly<Record<string, string>> = {
  'broker/common/limits/': `CLASSIC_REPEATS CLOCKS HOLDS JOINT_CALLS LAG_WATCH LOST_ANSWERS MATCHERS ORDER_GATE OTHER_GROUPS
    MOVED_SENDS SUBSCRIPTION_SYNC CLIENT_LIST.textLengthMax CLIENT_LIST.topicsMax
    RECENT_SENDS RESET RETENTION RETRY_HAND_OVER SCAN SEARCH_LIMITS SEND_BACK STANDBYS
    COLD_READS.behindBytesMin COLD_READS.inFlightBytesMax FOLLOWER_READS
    STEPS APPENDS.jointSizeBytesMax APPENDS.openCountMax APPENDS.openSizeBytesMax
    AUTO_RENEW.renewalsPerProposalMax CONSUME_LIMITS.scannedUnitsMax CONSUME_LIMITS.untypedPauseMs
    DEAD_LETTERS.readPerPageMax STOPPED.lookAheadMax STOPPED.loopsMax STOPPED.waitMsMax SUSPECTS.claimMs SUSPECTS.doubtsMax SUSPECTS.recessMs SUSPECTS.recheckMs SUSPECTS.rememberedMax SUSPECTS.timeSliceMs
    EXPANDING.answerMsMax FOUND.ownerMs FOUND.roundsMax FOUND.sameQuestionsMax GATEWAY_LIMITS.callMsMax LITE_LIMITS.clientsKnownMax
    LETTER_HOLDS.sweptMax
    LITE_LIMITS.lookedAtPerSweepMax LITE_LIMITS.movesPerEntryMax LITE_LIMITS.numbersLeftMin
    METADATA_LIMITS.sizeSamplesMax METADATA_LIMITS.sliceMsMax PULL_LIMITS.rememberedMax
    PULL_LIMITS.newGroupsPerReportMax PULL_LIMITS.recheckMs PULL_LIMITS.rewindsAtOnce PULL_LIMITS.reportSilenceMsMax SUBSCRIPTIONS.pollGapMsMax TRAFFIC.flowsMax
    MEMBER_FILTERS.callMs MEMBER_FILTERS.givingWayMs MEMBER_FILTERS.perCallMax MEMBER_FILTERS.pollersMax
    MEMBER_FILTERS.recordedLengthMax MEMBER_FILTERS.takeoverMsMax MEMBER_FILTERS.tellPeriodMs
    USER_LIMITS.usersPerResealMax`,
  'broker/group/messaging/once/limits.ts': 'ONCE',
  'namesrv/limits.ts': 'DISMISS_MS_MAX PROBE_SILENCE_MS_MAX PUNCTUAL_SILENCE_MS_MAX',
  'cli/user/login.ts': 'SIGN_IN_MS_MAX',
  'io/node/oidc/oidc-client.ts':
    'ID_TOKEN_AGE_MS_MAX PROVIDER_REQUEST_MS_MAX PROVIDER_SKEW_MS_MAX PROVIDER_TEXT_LENGTH_MAX',
  'io/node/oidc/provider-fetch.ts': 'PROVIDER_ANSWER_SIZE_BYTES_MAX',
  'protocol/security/oidc-settings.ts': 'OIDC_SETTING_LENGTH_MAX',
  'broker/group/admin/users/certificates.ts': 'CERTIFICATE_TEXT_LENGTH_MAX',
  'io/node/tls/crl.ts': 'SIGNED_FIELDS_MAX SLICE_MS_MAX',
  'broker/common/names.ts': 'QUOTED_LENGTH_MAX',
  'broker/common/quota-meters.ts': 'QUOTA_LIMITS.repeatDebtMsMax',
  'broker/front/access/limits.ts': `ACCESS_LIMITS.brokerAddressAgeMsMax ACCESS_LIMITS.brokerLookupMsMax
    ACCESS_LIMITS.delayedRefusalsBytesMax ACCESS_LIMITS.failingConnectionsMax ACCESS_LIMITS.verdictsPerUserMax
    ACCESS_LIMITS.pollersMax ACCESS_LIMITS.pollPauseMsMax`,
  'broker/front/admission/limits.ts': 'SEND_WINDOW SEND_LINES.waitMsMin',
  'broker/front/classic/limits.ts': `REMOTING_LIMITS.closedCountMax REMOTING_LIMITS.closedPerHostMax REMOTING_LIMITS.closedLengthMax
    MEMBER_NOTICES REMOTING_LIMITS.commitsRememberedMax REMOTING_LIMITS.failedPullMsMin REMOTING_LIMITS.loggedLengthMax`,
  'broker/front/grpc/limits.ts': `BACKGROUND_CALLS
    CLIENT_REPORT_INTERVAL_MS_MAX CLIENT_REPORT_INTERVAL_MS_MIN FAILED_POLLS TOPIC_ROTATION GRANT_MS_MAX LISTED_CLIENTS_MAX LEAVE_LIMITS.activeClientCountMax
    LEAVE_LIMITS.namedCountMax`,
  'broker/front/http/limits.ts':
    'API_LIMITS.sharedMax API_LIMITS.sharedMsMax API_LIMITS.sharedMsMin API_LIMITS.staleMsMax',
  'broker/group/admin/limits.ts': `ACTOR_LENGTH_MAX ADMIN_CALL_MS_MAX BACKLOGS_TOLD_MAX CATCHUP_SAMPLES_MAX CATCHUP_SAMPLE_MS_MIN
    DRAIN_HEARD_MS_MAX EVENTS_PER_ANSWER_MAX MIXED_SUBSCRIPTIONS_TOLD_MAX STEP_MS_MAX STORE_UUID_LENGTH_MAX
    UNDER_WAY_MS_MAX MIGRATION_STRAGGLER_MS_MAX LEADER_ZONES`,
  'broker/group/admin/plan/voters-checks.ts': 'VOTERS_MIN',
  'broker/group/topology/catalogue/limits.ts': 'CATALOGUE',
  'broker/group/recovery/lost/limits.ts': 'LOST_GROUPS',
  'broker/group/topology/moves/limits.ts': `MOVES.busyShareMax MOVES.countedReplaysMax MOVES.loadQueuesMax MOVES.textLengthMax
    MOVES.topicsPerPageMax MOVES.waitsMax`,
  'broker/group/admin/message-trace/limits.ts': `TRACE_LIMITS.eventsMax TRACE_LIMITS.pageMsMax TRACE_LIMITS.scannedBytesMax
    TRACE_LIMITS.sliceMsMax`,
  'broker/group/core/messages/transaction-limits.ts': `TRANSACTIONS.checksOpenMax TRANSACTIONS.checksPerScanMax
    TRANSACTIONS.passedPerScanMax TRANSACTIONS.readPerStepMax`,
  'broker/group/messaging/pull/retry-limits.ts': 'FOREIGN_COPIES UNREAD_RETRIES',
  'protocol/log/membership-codec.ts': 'MEMBERSHIP_SIZE_BYTES_MAX',
  'protocol/message/message-record.ts': 'MESSAGE_RECORD_LIMITS',
  'protocol/nodes/name-server.ts': 'NAME_LENGTH_MAX ROSTER_LENGTH_MAX',
  'protocol/security/key-file.ts': 'KEYS_PER_FILE_MAX KEY_GENERATION_MAX',
  'protocol/proxy-header.ts': 'V1_SIZE_BYTES_MAX',
  'protocol/wire/protobuf-bytes.ts': 'RECORD_TEXT_SIZE_BYTES_MAX',
};
