/**
 * Commands of mqadmin, in the order in which they run, and what RocketMQ prints for each. mq-raft must print the same,
 * unless a third column says otherwise; docs/protocol/mqadmin.md explains those rows.
 *
 * `$name` is replaced by the named group of an earlier match. `start` and `stop` are commands of java/AdminShell.java.
 */
export type AdminRow = readonly [command: string, rocketMq: RegExp, mqRaft?: RegExp];

export const ADMIN_FILES = {
  'topics.json': [{ topicName: 'listed', readQueueNums: 3, writeQueueNums: 3, perm: 6 }],
  'groups.json': [{ groupName: 'audit', retryMaxTimes: 7 }],
};

const POLICY =
  '{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":2000,"max":60000,"multiplier":2}}';
const CLEANUP = /deletes old messages and their indexes by itself/;

// biome-ignore format: a table
export const ADMIN_ROWS: readonly AdminRow[] = [
  ['clusterList', /^(?<cluster>\w+) +(?<broker>\S+) +0 +(?<address>127\.0\.0\.1:\d+) /m],
  ['updateTopic -c $cluster -t orders -r 4 -w 4', /create topic to \S+ success/],
  ['updateTopic -c $cluster -t orders -r 4 -w 4 -o true', /orderConf=\[\S+:4\]/],
  ['updateTopicList -c $cluster -f $folder/topics.json', /success/],
  ['topicRoute -t listed', /"readQueueNums":3/],
  ['topicRoute -t orders', /"perm":6,\s+"readQueueNums":4/],
  ['updateTopicPerm -c $cluster -t orders -p 4', /update topic perm from \d to 4/],
  ['topicRoute -t orders', /"perm":4/],
  ['updateTopicPerm -c $cluster -t orders -p 6', /update topic perm from \d to 6/],
  ['topicRoute -t orders', /"perm":6/],
  ['topicList', /^orders$/m],
  ['topicClusterList -t orders', /^\w+$/m],
  ['updateOrderConf -m get -t orders', /orderConf=\[\S+:4\]/],
  ['updateOrderConf -m put -t orders -v $broker:2', /update orderConf success/, /follows its queues, which are: broker-a:4/],
  ['updateOrderConf -m delete -t orders', /delete orderConf success/],
  ['allocateMQ -t orders -i a,b', /"a":\[\{[^\]]*\},\{[^\]]*\}\]/],
  ['updateSubGroup -c $cluster -g billing -r 5', /create subscription group to \S+ success/],
  ['getConsumerConfig -g billing', /retryMaxTimes += +5\b/],
  [`updateSubGroup -c $cluster -g audit -p ${POLICY}`, /create subscription group to \S+ success/],
  ['getConsumerConfig -g audit', /initial=2000, max=60000/],
  ['updateSubGroupList -c $cluster -f $folder/groups.json', /success/],
  ['getConsumerConfig -g audit', /retryMaxTimes += +7\b/],
  ['updateSubGroup -c $cluster -g paused -s false', /success/],
  ['getConsumerConfig -g paused', /consumeEnable += +false/],
  ['setConsumeMode -c $cluster -t listed -g audit -m POP', /success/],

  ['start', /ids (?<id>\w+) (?<offsetId>\w+)\s+client (?<client>\S+)/],
  ['topicStatus -t orders', /^\S+ +0 +0 +3 +20\d\d-/m],
  ['topicStatus -t orders -c $cluster', /^\S+ +0 +0 +3 +20\d\d-/m],
  ['consumerProgress -g billing', /^orders +\S+ +0 +3 +3 +0 /m],
  ['consumerProgress -g billing -s true', /^orders +\S+ +0 +3 +3 +\d+\.\d+\.\d+\.\d+ /m],
  ['consumerProgress', /^billing +1 +V\S+ +PUSH +CLUSTERING /m],
  ['consumerConnection -g billing', /JAVA +V[\s\S]*ConsumeType: CONSUME_PASSIVELY/],
  ['consumerStatus -g billing -i $client', /#Consumer Offset#[\s\S]*^orders +\S+ +0 +3\b/m],
  ['producerConnection -g shop -t orders', /JAVA +V/],
  ['producer -b $address', /producer group \(shop\) instance : clientId=/],
  ['topicList -c', /^\w+ +orders +billing/m],
  ['statsAll -t orders', /^orders +billing +0 /m],
  ['brokerConsumeStats -b $address', /^orders +billing +\S+ +0 +3 +3 +0 [\s\S]*Diff Total: 0/m],

  ['queryMsgById -t orders -i $offsetId', /Keys: +\[order-0\][\s\S]*billing, trackType=CONSUMED/],
  ['queryMsgById -t orders -i $offsetId -g billing -d $client', /consumeResult=CR_SUCCESS/],
  ['queryMsgByUniqueKey -t orders -i $id', /Keys: +\[order-0\]/],
  ['queryMsgByKey -t orders -k order-1', /^[0-9A-F]{32,} +0 +1\b/m],
  ['queryMsgByOffset -t orders -b $broker -i 0 -o 2', /Keys: +\[order-2\]/],
  ['printMsg -t orders', /BODY: payment 0[\s\S]*BODY: payment 2/],
  ['printMsgByQueue -t orders -a $broker -i 0 -p true -d true', /BODY: payment 0[\s\S]*BODY: payment 2/],
  ['consumeMessage -t orders -b $broker -i 0 -o 1 -c 1', /BODY: payment 1/],
  ['queryCq -t orders -q 0 -i 0', /tagsCode/, /mqadmin printMsgByQueue/],
  ['sendMessage -t listed -p hello -k greeting', /SEND_OK/],
  ['checkMsgSendRT -t listed -a 2', /true[\s\S]*true[\s\S]*Avg RT/],
  ['sendMsgStatus -b $broker -c 1', /SEND_OK/],

  ['brokerStatus -b $address', /^msgPutTotalTodayNow *: [1-9]/m],
  ['brokerStatus -c $cluster', /commitLogMaxOffset *: [1-9]/],
  ['clusterList -m', /^\w+ +\S+ +\d+ +\d+ +[1-9]\d* +[1-9]/m],
  ['getBrokerConfig -b $address', /^flushDiskType += +A?SYNC_FLUSH/m],
  ['updateBrokerConfig -b $address -k fileReservedTime -v 48', /success/],
  ['getBrokerConfig -b $address', /^fileReservedTime += +48$/m],
  ['updateBrokerConfig -c $cluster -k deleteWhen -v 05', /success/, /cannot be set here/],
  ['exportMetadata -c $cluster -f $folder', /metadata\.json success/],
  ['exportConfigs -c $cluster -f $folder', /configs\.json success/],
  ['exportMetrics -c $cluster -f $folder', /metrics\.json success/],
  ['cleanExpiredCQ -b $address', /success/, CLEANUP],
  ['cleanUnusedTopic -b $address', /success/, CLEANUP],
  ['deleteExpiredCommitLog -b $address', /success/, CLEANUP],
  ['haStatus -b $address', /#MasterAddr/, /mq-raft status/],
  ['getNamesrvConfig', /^listenPort/m, /mq-raft-namesrv --help/],
  ['updateNamesrvConfig -k clusterTest -v false', /success/, /mq-raft-namesrv --help/],
  ['updateKvConfig -s team -k owner -v shop', /success/, /store no keys and values/],
  ['deleteKvConfig -s team -k owner', /success/],
  ['wipeWritePerm -b $broker', / OK, \d+/, /mq-raft drain/],
  ['addWritePerm -b $broker', / OK, \d+/, /mq-raft drain/],

  ['stop', /^$/],
  ['cloneGroupOffset -s billing -d audit -t orders', /clone group offset success/],
  ['consumerProgress -g audit -t orders', /^orders +\S+ +0 +3 +3 +0 /m],
  ['resetOffsetByTime -g billing -t orders -s 0', /^\S+ +0 +0\b/m],
  ['consumerProgress -g billing', /Diff Total: 3$/m],
  ['skipAccumulatedMessage -g billing -t orders', /^\S+ +0 +3\b/m],
  ['consumerProgress -g billing', /Diff Total: 0$/m],
  ['deleteSubGroup -c $cluster -g billing -r true', /delete subscription group \[billing\] .* success/],
  ['deleteTopic -c $cluster -t orders', /delete topic \[orders\] from NameServer success/],
  ['topicRoute -t orders', /CODE: 17 /],
];

/** One fixed queue, with offsets 0 to 2 in its home, broker-a, and 3 in broker-b, whose number is 2. */
// biome-ignore format: a table
export const MOVED_ROWS: readonly AdminRow[] = [
  ['mq-raft topic create orders --fixed --queues 1', /^/],
  ['topicRoute -t orders', /"brokerName":"broker-a"/],
  ['start', /ids (?<id>\w+) (?<offsetId>\w+)\s+client (?<client>\S+)/],
  ['mq-raft topic move orders --to broker-b', /^/],
  ['sendMessage -t orders -p fourth -k order-3', /^broker-a(\.broker-b-relay)? +0 +SEND_OK +(?<laterId>\w+)/m],
  ['topicStatus -t orders', /^broker-a +0 +0 +4 +20\d\d-/m],
  ['consumerProgress -g billing', /^orders +broker-a +0 +4 +4 +0 /m],
  ['queryMsgById -t orders -i $offsetId', /Keys: +\[order-0\][\s\S]*Queue Offset: +0\b[\s\S]*trackType=CONSUMED/],
  ['queryMsgByKey -t orders -k order-3', /^[0-9A-F]{32,} +0 +3\b/m],
  ['queryMsgByUniqueKey -t orders -i $laterId', /Keys: +\[order-3\][\s\S]*Queue Offset: +3\b[\s\S]*trackType=CONSUMED/],
  ['queryMsgByOffset -t orders -b broker-a -i 0 -o 3', /OffsetID: +(?<laterOffsetId>\w+)[\s\S]*Keys: +\[order-3\]/],
  ['queryMsgById -t orders -i $laterOffsetId', /OffsetID: +\w{16}0040[\s\S]*Keys: +\[order-3\][\s\S]*Queue Offset: +3\b/],
  ['queryMsgById -t orders -i $laterOffsetId -g billing -d $client', /consumeResult=CR_SUCCESS/],
  ['printMsg -t orders', /BODY: payment 0[\s\S]*BODY: fourth/],
  ['stop', /^$/],
  ['resetOffsetByTime -g billing -t orders -s 0', /^broker-a +0 +0\b/m],
  ['consumerProgress -g billing', /Diff Total: 4$/m],
  ['skipAccumulatedMessage -g billing -t orders', /^broker-a +0 +4\b/m],
  ['consumerProgress -g billing', /Diff Total: 0$/m],
  ['clusterList', /^(?<cluster>\w+) +broker-b +0 +(?<address>\S+) /m],
  ['deleteSubGroup -b $address -g billing -r true', /from broker \[\S+\] success/],
  ['mq-raft group describe billing --group broker-a', /^/],
  ['updateTopic -c $cluster -t spread -r 2 -w 2', /(create topic to \S+ success[\s\S]*){2}/],
  ['updateSubGroup -c $cluster -g billing -r 5', /(create subscription group to \S+ success[\s\S]*){2}/],
  ['deleteSubGroup -c $cluster -g billing -r true', /(in cluster \[\w+\] success[\s\S]*){2}/],
  ['deleteTopic -c $cluster -t spread', /from NameServer success/],
  ['deleteTopic -c $cluster -t orders', /from NameServer success/],
  // These are refused while the topics exist.
  ['mq-raft topic create spread --queues 1', /^/],
  ['mq-raft topic create orders --fixed --queues 2', /^/],
];
