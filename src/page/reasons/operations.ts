/** Chinese for failures of changes of a broker group. wordings.ts explains the form. */
import type { OPERATIONS } from '../../protocol/failures/operations.ts';

export const operationsZh: Readonly<Record<keyof typeof OPERATIONS, string>> = {
  sitePolicy: '无法设置该策略：<problem>。',
  siteName: '请给出地域或可用区，名称由 1 至 64 个 A-Z a-z 0-9 _ - 组成。',
  restartByClient: '滚动重启由客户端逐个节点执行：请用 dryRun 获取计划。',
  noOtherLeader: '目前没有其他投票成员可以担任 Leader。请重试。',
  restartPlanOnly: '滚动重启只提供计划。',
  actorLength: '操作者名称有 {length} 个字符，允许 1 至 {lengthMax} 个。它会记入审计记录。',
  nodeNameReserved: '{nodeId} 是保留名称。',
  nodeCount: '{change} 指定了 {count} 个节点，须为 1 至 {countMax} 个。',
  notMember: '{nodeId} 不是该组的成员。',
  otherAnswer: '{nodeId} 的应答不符合预期。',
  workUnknown: '<why>。无法确定是否已开始。',
  siteChangeUncommitted: '配置 #{index} 未在 {timeoutMs} 毫秒内提交，结果未知：请重新发起请求。',
  membershipUncommitted:
    '配置 #{index} 未在 {timeoutMs} 毫秒内提交，结果未知：请检查成员，然后重新发起请求。',
  transferTimedOut: '{nodeId} 未在一个选举超时内接任，本节点仍是 Leader。请重试，或选择其他节点。',
  transferRefused: '目前无法将 Leader 移交给 {nodeId}：{why}。请重试。',
  unexpectedAnswer: '该组对 {request} 的应答是 {answer}',
  regionName: '地域名称须为 1 至 64 个字母、数字、“_”或“-”。',
  noLeaderInTerm: '任期 {term} 没有 Leader。',
  joinByProcess: '新进程须自行请求加入。',
  snapshotsOff: '该节点保留完整日志，不生成快照。',
  snapshotFailed: '未能生成快照：{why}。',
  scrubbingOff: '该节点的设置已关闭日志校验。',
  notAmongMembers: '{nodeId} 不是该组的成员：成员为 {members}。',
  adminCallsBusy: '已有 {count} 个管理请求正在处理。请重试。',
  changeInterrupted:
    '请求被中断，且成员已发生变化。无法确定是否由该请求引起：请用 `mq-raft status` 查看。',
  noMajority: '该组没有 Leader：多数派没有应答。',
  leaderSilent: '{leader} 没有应答。',
  questionTimedOut: '<why>可以用过期读查看单个节点所知的状态。',
  changeTimedOut: '<why>无法确定是否已有变更：请重新发起请求以继续。',
  noCatalogueToServe:
    'Broker 组 {brokerGroup} <cause>，执行以下命令之前不提供目录：{command} --broker-group {brokerGroup}',
  twoCatalogues:
    '集群有两个目录，分别位于 {kept} 和 {other}，因此不接受变更。要保留前者，请执行 `mq-raft catalogue rejoin {other}`，再对跟随它的每个组执行同样的命令。',
  awaitsCatalogue:
    'Broker 组 {brokerGroup} <cause>，获得当前目录之前不存储任何内容。请执行：{command}',
  noOtherBrokerGroup: '不存在其他名为 {brokerGroup} 的 Broker 组。',
  catalogueIncomplete: 'Broker 组 {brokerGroup} 是新组，从 {home} 获得目录后才提供服务。',
  catalogueCopyFailing: 'Broker 组 {brokerGroup} 是新组，从 {home} 获得目录后才提供服务。<why>',
  noCatalogueYet: '集群还没有目录：<why>。',
  awaitsRejoin: '该 Broker 组<cause>，正在等待 `{command}`。',
  catalogueNotJoined: 'Broker 组 {brokerGroup} 尚未加入任何目录。',
  catalogueLost:
    '目录已随 {home} 丢失，尚无其他 Broker 组接管。请再次执行：mq-raft cluster declare-lost {home}',
  formerNodeAnswered: '应答的是 {brokerGroup} 的原有节点。',
  catalogueParted:
    '{home} 中的目录缺少 {brokerGroup} 已复制的变更：它已被恢复或替换。执行以下命令之前，{brokerGroup} 保留现有内容且不再复制：mq-raft catalogue rejoin {brokerGroup}',
  deletionNotCopied:
    '主题“{topic}”的删除尚未完成：Broker 组 {brokerGroup} 还没有确认，它在确认之前以该名称存储的消息也会被删除。<why>',
  settingNotScoped:
    '该请求只针对一个 Broker 组，而 {key} 在所有组中只有一个取值。要在所有组中修改，请执行：mq-raft cluster settings set {key} {value}',
  noSuchSetting: '“{key}”不是集群设置。',
  settingNotPerTopic: '{key} 对所有主题只有一个取值。',
  settingValue: '“{value}”无效，{key} <problem>。',
};
