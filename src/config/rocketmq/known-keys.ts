/**
 * Every key of a `broker.conf` or `namesrv.conf` of RocketMQ 4.9 and 5.5, and what it means in mq-raft. The lists come
 * from the setters of BrokerConfig, MessageStoreConfig, NettyServerConfig, NettyClientConfig, AuthConfig, NamesrvConfig
 * and ControllerConfig, and from the example files of older versions.
 *
 * Keys that become settings are in import.ts.
 */

/** elsewhere: there is an equivalent outside this file. pointless: there is nothing to configure. */
export type WordVerdict = 'elsewhere' | 'pointless';

export interface WordMeaning {
  readonly verdict: WordVerdict;
  readonly says: string;
}

const ELSEWHERE: readonly (readonly [says: string, words: string])[] = [
  [
    'set `disk-reserve-bytes`: messages are refused when less is free; nothing is deleted before its retention ends',
    'diskMaxUsedSpaceRatio diskSpaceCleanForciblyRatio diskSpaceWarningLevelRatio logicalDiskSpaceCleanForciblyThreshold',
  ],
  ["set `dir` to a new directory: RocketMQ's directory is not changed", 'storePathRootDir'],
  ['set it for each topic: `mq-raft topic create TOPIC --queues 8`', 'defaultTopicQueueNums'],
  [
    'set `stop-grace-seconds`: a stopping node waits for its clients to move',
    'enableShutdownGracefully shutdownWaitTimeSeconds',
  ],
  [
    'Prometheus reads /metrics on the port of `http`; nothing has to be switched on',
    `metricsExporterType metricsPromExporterHost metricsPromExporterPort metricsGrpcExporterTarget
    metricsGrpcExporterHeader metricGrpcExporterTimeOutInMills metricGrpcExporterIntervalInMills
    metricLoggingExporterIntervalInMills metricsInDelta metricsLabel metricsOtelCardinalityLimit
    metricsExportBatchMaxDataPoints enableConnectionMetrics enableLagAndDlqMetrics enableMessageStoreMetrics
    enablePopMetrics enableRemotingMetrics enableRequestMetrics enableStatsMetrics enableTransactionMetrics`,
  ],
  [
    'transfer leadership with `mq-raft transfer`; elections are automatic',
    'preferredLeaderId brokerElectionPriority',
  ],
  [
    'members are added and removed online: `mq-raft member add`',
    'totalReplicas inSyncReplicas minInSyncReplicas enableAutoInSyncReplicas allAckInSyncStateSet',
  ],
  ['create the first user with `mq-raft user add NAME --super`', 'initAuthenticationUser'],
  ['convert the users with `mq-raft config import plain_acl.yml`', 'migrateAuthFromV1Enabled'],
  [
    'no request is exempt from access control; allow it with `mq-raft acl allow`',
    'authenticationWhitelist authorizationWhitelist',
  ],
  ['drain the node: `mq-raft drain`', 'brokerPermission'],
  ['set `log-level`', 'enablePopLog enableLitePopLog popConsumerKVServiceLog isolateLogEnable'],
  [
    'tls-mode required makes nodes speak TLS to each other; see docs/tls.md',
    `useTLS tls.client.authServer tls.client.certPath tls.client.keyPath tls.client.keyPassword tls.client.trustCertPath
    tls.test.mode.enable`,
  ],
];

const POINTLESS: readonly (readonly [says: string, words: string])[] = [
  [
    'fixed: an acknowledged message is on the disks of a majority of the broker group',
    `brokerRole flushDiskType syncFlushTimeout slaveTimeout haSlaveFallbehindMax haMaxGapNotInSync
    haMaxTimeSlaveNotCatchup enableDLegerCommitLog duplicationEnable asyncLearner`,
  ],
  [
    'the nodes of a broker group elect their leader and replicate the log automatically',
    `dLegerGroup brokerIP2 haMasterAddress haSendHeartbeatInterval haHousekeepingInterval haTransferBatchSize
    haFlowControlEnable maxHaTransferByteInSecond maxSlaveResendLength enableBatchPush syncFromLastFile
    offsetCheckInSlave storePathDLedgerCommitLog enableControllerMode controllerAddr controllerType controllerStorePath
    controllerDLegerGroup controllerDLegerPeers controllerDLegerSelfId controllerHeartBeatTimeoutMills jraftConfig
    checkSyncStateSetPeriod syncControllerMetadataPeriod syncBrokerMetadataPeriod syncBrokerMemberGroupPeriod
    fetchControllerAddrByDnsLookup electMasterMaxRetryCount enableElectUncleanMaster enableControllerInNamesrv
    scanInactiveMasterInterval notifyBrokerRoleChanged notifyMinBrokerIdChanged supportActingMaster
    enableSlaveActingMaster enableRemoteEscape skipPreOnline sendHeartbeatTimeoutMillis brokerHeartbeatInterval
    brokerNotActiveTimeoutMillis cleanOfflineBrokerInterval storePathBrokerIdentity storePathEpochFile
    syncMasterFlushOffsetWhenStartup inBrokerContainer`,
  ],
  [
    'every node serves every request, and a follower serves consumers that are far behind: `follower-read-bytes`',
    `slaveReadEnable forwardTimeout accessMessageInMemoryMaxRatio accessMessageInMemoryHotRatio`,
  ],
  [
    'a log file is deleted whenever all its messages are past their retention',
    `deleteWhen cleanFileForciblyEnable cleanResourceInterval deleteCommitLogFilesInterval
    deleteConsumeQueueFilesInterval deleteFileBatchMax maxBatchDeleteFilesNum destroyMapedFileIntervalForcibly
    redeleteHangedFileInterval`,
  ],
  [
    'the log is in `dir`; `derived-dir` puts queues and indexes on another disk',
    `storePathCommitLog storePathConsumeQueue storePathIndex storeCheckpoint abortFile readOnlyCommitLogStorePaths
    rocketmqHome brokerConfigPath configStorePath kvConfigPath configName configManagerVersion replicasPerDiskPartition`,
  ],
  [
    'there are no mapped files and no threads that flush them: one write and one sync cover each batch',
    `flushIntervalCommitLog flushCommitLogTimed flushCommitLogLeastPages flushCommitLogThoroughInterval
    flushIntervalConsumeQueue flushConsumeQueueLeastPages flushConsumeQueueThoroughInterval commitIntervalCommitLog
    commitCommitLogLeastPages commitCommitLogThoroughInterval wakeCommitWhenPutMessage wakeFlushWhenPutMessage
    transientStorePoolEnable transientStorePoolSize fastFailIfNoBufferInStorePool warmMapedFileEnable
    flushLeastPagesWhenWarmMapedFile mappedFileSwapEnable commitLogSwapMapInterval commitLogForceSwapMapInterval
    commitLogSwapMapReserveFileNum logicQueueSwapMapInterval logicQueueForceSwapMapInterval
    logicQueueSwapMapReserveFileNum cleanSwapedMapInterval writeWithoutMmap sharedByteBufferNum dataReadAheadEnable
    putConsumeQueueDataByFileChannel transferMsgByHeap enableRunningFlagsInFlush`,
  ],
  [
    'queues, keys and offsets are in one database, derived from the log',
    `mappedFileSize mapedFileSizeConsumeQueue mappedFileSizeConsumeQueue mappedFileSizeConsumeQueueExt
    mapperFileSizeBatchConsumeQueue maxHashSlotNum maxIndexNum messageIndexEnable messageIndexSafe indexFileReadEnable
    indexFileWriteEnable putMsgIndexHightWater enableConsumeQueueExt enableCalcFilterBitMap bitMapLengthConsumeQueueExt
    maxErrorRateOfBloomFilter expectConsumerNumUseFilter maxConsumeQueueScan travelCqFileNumWhenGetMessage
    searchBcqByCacheEnable correctLogicMinOffsetSleepInterval correctLogicMinOffsetForceInterval storeType
    enableAsyncReput recheckReputOffsetFromCq dispatchFromSenderThread dispatchCqThreads dispatchCqCacheNum
    enableBuildConsumeQueueConcurrently batchDispatchRequestThreadPoolNums flushConsumerOffsetInterval
    flushConsumerOffsetHistoryInterval consumerOffsetUpdateVersionStep persistConsumerOffsetIncrementally
    delayOffsetUpdateVersionStep flushDelayOffsetInterval enableCleanExpiredOffset readUnCommitted messageStorePlugIn
    bottomMostCompressionTypeForConsumeQueueStore cleanRocksDBDirtyCQIntervalMin combineAssignOffsetCQType
    combineCQEnableCheckSelf combineCQLoadingCQTypes combineCQMaxExtraSearchCommitLogFiles combineCQPreferCQType
    combineCQUseRocksdbForLmq enableRocksDBLog indexRocksDBEnable iteratorWhenUseRocksdbConsumeQueue
    maxRocksDBIndexQueryDays memTableFlushIntervalMs realTimePersistRocksDBConfig rocksdbCompressionType
    rocksdbCQDoubleWriteEnable rocksdbFlushWalFrequency rocksdbWalFileRollingThreshold statRocksDBCQIntervalSec
    transRocksDBEnable useSeparateStorePathForRocksdbCQ useSingleRocksDBForAllConfigs`,
  ],
  [
    'startup checks the end of the log, and a scrubber checks the rest: `scrub-rate-bytes`',
    `checkCRCOnRecover forceVerifyPropCRC enabledAppendPropCRC maxChecksumRange maxRecoveryCommitlogFiles
    commitLogRecoverMaxNum recoverConcurrently recoverThreadPoolNums enableAcceleratedRecovery
    checkCommitLogOffsetOnRecover enableLogConsumeQueueRepeatedlyBuildWhenRecover`,
  ],
  [
    'there are no thread pools to size',
    `ackMessageThreadPoolNums ackThreadPoolQueueCapacity adminBrokerThreadPoolNums adminBrokerThreadPoolQueueCapacity
    clientAsyncSemaphoreValue clientCallbackExecutorThreads clientManageThreadPoolNums
    clientManagerThreadPoolQueueCapacity clientOnewaySemaphoreValue clientRequestThreadPoolNums
    clientRequestThreadPoolQueueCapacity clientWorkerThreads consumerManageThreadPoolNums
    consumerManagerThreadPoolQueueCapacity controllerRequestThreadPoolQueueCapacity controllerThreadPoolNums
    defaultThreadPoolNums defaultThreadPoolQueueCapacity disableCallbackExecutor disableNettyWorkerGroup
    endTransactionPoolQueueCapacity endTransactionThreadPoolNums filterServerNums heartbeatThreadPoolNums
    heartbeatThreadPoolQueueCapacity litePullMessageThreadPoolNums litePullThreadPoolQueueCapacity
    loadBalanceProcessorThreadPoolNums loadBalanceThreadPoolQueueCapacity processReplyMessageThreadPoolNums
    pullMessageThreadPoolNums pullThreadPoolQueueCapacity putMessageFutureThreadPoolNums putThreadPoolQueueCapacity
    queryMessageThreadPoolNums queryThreadPoolQueueCapacity replyThreadPoolQueueCapacity sendMessageThreadPoolNums
    sendThreadPoolQueueCapacity serverAsyncSemaphoreValue serverCallbackExecutorThreads serverNettyWorkerGroupEnable
    serverOnewaySemaphoreValue serverSelectorThreads serverWorkerThreads spinLockCollisionRetreatOptimalDegree
    topicQueueLockNum unRegisterBrokerQueueCapacity useABSLock useEpollNativeSelector useReentrantLockWhenPutMessage
    processReadEvent`,
  ],
  [
    'a request waits as long as its client does; above a limit, new requests are refused as busy',
    `brokerFastFailureEnable maxAsyncPutMessageRequests osPageCacheBusyTimeOutMills putMessageTimeout
    waitTimeMillsInAckQueue waitTimeMillsInAdminBrokerQueue waitTimeMillsInHeartbeatQueue waitTimeMillsInLitePullQueue
    waitTimeMillsInPullQueue waitTimeMillsInSendQueue waitTimeMillsInTransactionQueue enableNetWorkFlowControl`,
  ],
  [
    'connections have fixed limits',
    `channelExpiredTimeout channelNotActiveInterval clientChannelMaxIdleTimeSeconds clientCloseSocketIfTimeout
    clientPooledByteBufAllocatorEnable clientSocketRcvBufSize clientSocketSndBufSize connectTimeoutMillis
    enableFastChannelEventProcess enableReconnectForGoAway maxClientEventCount maxReconnectIntervalTimeSeconds
    scanAvailableNameSrv serverChannelMaxIdleTimeSeconds serverPooledByteBufAllocatorEnable serverSocketBacklog
    serverSocketRcvBufSize serverSocketSndBufSize socksProxyConfig writeBufferHighWaterMark writeBufferLowWaterMark`,
  ],
  [
    'answers are bounded in bytes, wherever the messages are',
    `maxTransferBytesOnMessageInDisk maxTransferBytesOnMessageInMemory maxTransferCountOnMessageInDisk
    maxTransferCountOnMessageInMemory pullBatchMaxMessageCount defaultQueryMaxNum maxMsgsNumBatch
    cgColdReadThreshold coldCtrStrategyEnable coldDataFlowControlEnable coldDataScanEnable globalColdReadThreshold
    usePIDColdCtrStrategy disableConsumeIfConsumerReadSlowly consumerFallbehindThreshold`,
  ],
  [
    'brokers register every 30 s, and at once when something changes',
    `registerNameServerPeriod registerBrokerTimeoutMills forceRegister compressedRegister compatibleWithOldNameSrv
    enableRegisterProducer enableSingleTopicRegister enableSplitRegistration splitRegistrationSize enableSplitMetadata
    splitMetadataSize deleteTopicWithBrokerRegistration scanNotActiveBrokerInterval waitSecondsForService
    needWaitForService returnOrderTopicConfigToBroker orderMessageEnable clusterTest productEnvName enableAllTopicList
    enableTopicList loadBalancePollNameServerInterval updateNameServerAddrPeriod`,
  ],
  [
    'name servers are listed explicitly: `namesrv`',
    `fetchNamesrvAddrByAddressServer fetchNameSrvAddrByDnsLookup fetchNamesrvAddrInterval rmqAddressServerDomain
    rmqAddressServerSubGroup`,
  ],
  [
    'a delayed message waits in the log until its time, to the millisecond',
    `timerWheelEnable timerPrecisionMs timerRollWindowSlot timerFlushIntervalMs timerCongestNumEachSlot
    timerMetricSmallThreshold timerProgressLogIntervalMs timerInterceptDelayLevel timerStopEnqueue timerSkipUnknownError
    timerEnableCheckMetrics timerEnableRetryUntilSuccess timerColdDataCheckIntervalMs timerGetMessageThreadNum
    timerPutMessageThreadNum timerReputServiceCorePoolSize timerReputServiceMaxPoolSize timerReputServiceQueueCapacity
    timerRecallToTimelineEnable timerRecallToTimeWheelEnable timerWheelSnapshotFlush timerWheelSnapshotIntervalMs
    mappedFileSizeTimerLog appendTopicForTimerDeleteKey enableScheduleAsyncDeliver scheduleAsyncDeliverMaxPendingLimit
    scheduleAsyncDeliverMaxResendNum2Blocked enableScheduleMessageStats maxDelayTime timerRocksDBEnable
    timerRocksDBPrecisionMs timerRocksDBRollIntervalHours timerRocksDBRollMaxTps timerRocksDBRollRangeHours
    timerRocksDBStopScan timerRocksDBTimeExpiredMaxTps`,
  ],
  [
    'recalling a delayed message always works',
    'recallMessageEnable allowRecallWhenBrokerNotWriteable',
  ],
  [
    'transactions always work, and a decision is one entry of the log',
    `checkTransactionMessageEnable transactionOpBatchInterval transactionOpMsgMaxSize transactionMetricFlushInterval
    transWriteOriginTransHalfEnable transactionCheckRocksdbCoreThreads transactionCheckRocksdbMaxThreads
    transactionCheckRocksdbQueueCapacity`,
  ],
  [
    'deliveries and acknowledgements are in the log, for clients of RocketMQ 4 and 5 alike',
    `appendAckAsync appendCkAsync defaultMessageRequestMode defaultPopShareQueueNum enableNotifyAfterPopOrderLockRelease
    enableNotifyBeforePopCalculateLag enablePopBatchAck enablePopBufferMerge enablePopMessageThreshold
    enableRetryTopicV2 enableSkipLongAwaitingAck initPopOffsetByCheckMsgInMem maxPopPollingSize popCkMaxBufferSize
    popCkOffsetMaxQueueSize popCkStayBufferTime popCkStayBufferTimeOut popConsumerFSServiceInit
    popConsumerKVServiceEnable popConsumerKVServiceInit popFromRetryProbability popFromRetryProbabilityForPriority
    popInflightMessageThreshold popLongPollingForceNotifyInterval popPollingMapExpireTimeSeconds popPollingMapSize
    popPollingSize popResponseReturnActualRetryTopic popReviveConcurrency popReviveMaxAttemptTimes
    popReviveMaxReturnSizePerRead popReviveSkipIfGroupAbsent retrieveMessageFromPopRetryTopicV1 reviveAckWaitMs
    reviveInterval reviveMaxSlow reviveQueueNum reviveScanTime skipWhenCKRePutReachMaxTimes serverLoadBalancerEnable
    useSeparateRetryQueue useServerSideResetOffset useStaticSubscription`,
  ],
  [
    'a waiting consumer gets a message as soon as one arrives',
    `longPollingEnable shortPollingTimeMills notifyConsumerIdsChangedEnable realTimeNotifyConsumerChange
    maxMessageFilterNumForNotification useMessageFilterForNotification subscriptionExpiredTimeout lockInStrictMode`,
  ],
  [
    'filters by tag and in SQL always work, also for retries',
    `enablePropertyFilter filterSupportRetry filterDataCleanTimeSpan maxFilterMessageSize`,
  ],
  [
    'requests with a reply always work',
    'storeReplyMessageEnable asyncSendEnable litePullMessageEnable',
  ],
  [
    'broadcasting consumers keep their offsets themselves',
    'enableBroadcastOffsetStore broadcastOffsetExpireSecond broadcastOffsetExpireMaxSecond',
  ],
  [
    'there are no light topics and no topics that keep only the last message of a key',
    `enableLmq enableLmqQuota enableLmqStats enableMultiDispatch maxLmqConsumeQueueNum enableLiteEventMode
    liteEventCheckInterval liteEventFullDispatchDelayTime liteEventFullDispatchDelayTimeForWildcardGroup
    liteLagCountMetricsEnable liteLagLatencyCollectEnable liteLagLatencyMetricsEnable liteLagLatencyTopK
    liteSubscriptionCheckInterval liteSubscriptionCheckTimeoutMills liteTtlCheckInterval maxLiteSubscriptionCount
    minLiteTTl enableCompaction compactionCqMappedFileSize compactionMappedFileSize compactionScheduleInternal
    compactionThreadNum maxOffsetMapSize`,
  ],
  [
    'topics are named and checked as by RocketMQ, and there is none for the cluster or the broker',
    `brokerTopicEnable clusterTopicEnable enableCreateSysGroup validateSystemTopicWhenUpdateTopic maxTopicLength
    autoMessageVersionOnTopicLen clearRetryTopicWhenDeleteTopic enableMixedMessageType`,
  ],
  [
    'statistics are at /metrics',
    `accountStatsEnable accountStatsPrintZeroValues autoDeleteUnusedStats commercialBaseCount commercialBigCount
    commercialEnable commercialSizePerMsg commercialTimerCount commercialTransCount diskFallRecorded enableDetailStat
    estimateAccumulation maxStatsIdleTimeInMinutes printChannelGroups printChannelGroupsMinNum sampleCountThreshold
    sampleSteps`,
  ],
  [
    'mq-raft does not use it',
    `configBlackList clusterName debugLockEnable disappearTimeAfterStart highSpeedMode regionId
    startAcceptSendRequestTimeStamp`,
  ],
  [
    'users and rules are in the replicated log, and `access-mode` says whether they are checked',
    `authConfigPath authenticationMetadataProvider authenticationProvider authenticationStrategy
    authorizationMetadataProvider authorizationProvider authorizationStrategy
    innerClientAuthenticationCredentials userCacheExpiredSecond
    userCacheMaxNum userCacheRefreshSecond aclCacheExpiredSecond aclCacheMaxNum aclCacheRefreshSecond
    statefulAuthenticationCacheExpiredSecond statefulAuthenticationCacheMaxNum statefulAuthorizationCacheExpiredSecond
    statefulAuthorizationCacheMaxNum`,
  ],
];

export const ROCKETMQ_WORDS: ReadonlyMap<string, WordMeaning> = new Map([
  ...meaningsOf('elsewhere', ELSEWHERE),
  ...meaningsOf('pointless', POINTLESS),
]);

function meaningsOf(
  verdict: WordVerdict,
  lists: typeof POINTLESS,
): readonly (readonly [string, WordMeaning])[] {
  return lists.flatMap(([says, words]) =>
    words.split(/\s+/).map((word) => [word, { verdict, says }] as const),
  );
}
